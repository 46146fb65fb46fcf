package protocol

import (
	"cmp"
	"encoding/xml"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// leftOut has the cases of h2spec that may fail, with the reasons.
var leftOut = map[string]string{
	"http2/3.5 Sends invalid connection preface":                          "the port also serves HTTP/1.1, which answers this text with status 400",
	"http2/5.1 closed: Sends a DATA frame":                                closedStreams,
	"http2/5.1 closed: Sends a DATA frame after sending RST_STREAM frame": closedStreams,
	"http2/5.3.1 Sends HEADERS frame that depend on itself":               priorities,
	"http2/5.3.1 Sends PRIORITY frame that depend on itself":              priorities,

	// The tests of tenet-http2 send this frame while the stream is certain to be half closed.
	"http2/5.1 half closed (remote): Sends a DATA frame":                                              answeredFirst,
	`http2/6.1 Sends a DATA frame on the stream that is not in "open" or "half-closed (local)" state`: answeredFirst,
}

const (
	closedStreams = "RFC 9113 lets a server drop the frames of any closed stream, as grpc-go does; it need not remember who closed it"
	answeredFirst = "the server may respond before the frame arrives, and then the stream is closed"
	priorities    = "RFC 9113 has deprecated priorities, and the server does not read them"
)

// TestH2spec runs the conformance tests of HTTP/2 against the port for clients.
func TestH2spec(t *testing.T) {
	t.Parallel()
	s, _ := secure(t)
	host, port, err := net.SplitHostPort(s.Address())
	check(t, err)
	path := filepath.Join(t.TempDir(), "report.xml")
	run := exec.CommandContext(t.Context(), "go", "tool", "-C", "../../tools", "h2spec",
		"--tls", "--insecure", "--host", host, "--port", port, "--path", "/version", "--timeout", "5", "--junit-report", path)
	// The exit code says that a case has failed, which the report says too.
	said, _ := run.CombinedOutput()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	var report struct {
		Cases []struct {
			Section string  `xml:"package,attr"`
			Name    string  `xml:"classname,attr"`
			Failure *string `xml:"failure"`
			Error   *string `xml:"error"`
			Skipped *string `xml:"skipped"`
		} `xml:"testsuite>testcase"`
	}
	check(t, xml.Unmarshal(text, &report))
	if len(report.Cases) < 140 {
		t.Fatalf("only %d cases have run: %s", len(report.Cases), said)
	}
	for _, one := range report.Cases {
		name := one.Section + " " + one.Name
		_, isLeftOut := leftOut[name]
		switch why := cmp.Or(one.Failure, one.Error, one.Skipped); {
		case why != nil && !isLeftOut:
			t.Errorf("%s: %s", name, *why)
		case why == nil && isLeftOut:
			t.Logf("%s has passed this time", name)
		}
	}
}
