package defaults

import (
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/certs"
	"tenet.test/interop/server"
)

// withUsers starts a server with authentication. It returns the tokens of root, and of a user without
// rights.
func withUsers(t *testing.T) (s *server.Server, root, annabel string) {
	t.Helper()
	s = server.For(t, "--bcrypt-cost", "4")
	client := server.ClientOf(t, s)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(client.UserAdd(t.Context(), "annabel", "pass"))
	must(client.UserAdd(t.Context(), "root", "pass"))
	must(client.UserGrantRole(t.Context(), "root", "root"))
	must(client.AuthEnable(t.Context()))
	token := func(user string) string {
		got, err := client.Authenticate(t.Context(), user, "pass")
		must(got, err)
		return got.Token
	}
	return s, token("root"), token("annabel")
}

func TestMetricsNameNoUser(t *testing.T) {
	s, _, annabel := withUsers(t)
	if got := ask(t, nil, "POST", "http://"+s.Address()+"/v3/kv/put", put, "Authorization", annabel); got.status != http.StatusForbidden {
		t.Fatalf("%+v", got)
	}
	page := ask(t, nil, "GET", "http://"+s.Address()+"/metrics", "").body
	if strings.Contains(page, "annabel") || !strings.Contains(page, "\ntenet_auth_denied_total 1\n") {
		t.Error(regexp.MustCompile(`.*(annabel|denied).*`).FindAllString(page, -1))
	}
}

func TestOnlyRootChangesTheLevelOfTheLog(t *testing.T) {
	s, root, annabel := withUsers(t)
	address := "http://" + s.Address() + "/config/local/log"
	for _, headers := range [][]string{nil, {"Authorization", annabel}, {"Authorization", "x.1"}} {
		if got := ask(t, nil, "PUT", address, `{"Level":"fatal"}`, headers...); got.status != http.StatusForbidden {
			t.Errorf("%v: %+v", headers, got)
		}
	}
	if got := ask(t, nil, "GET", address, "", "Authorization", root); !strings.Contains(got.body, "INFO") {
		t.Errorf("%+v", got)
	}
	if got := ask(t, nil, "PUT", address, `{"Level":"debug"}`, "Authorization", root); got.status != http.StatusNoContent {
		t.Errorf("%+v", got)
	}
}

func TestCallersBehindAProxyAreNotLocal(t *testing.T) {
	s := server.For(t)
	for _, path := range []string{"/config/local/log", "/lab/api/limits"} {
		address := "http://" + s.Address() + path
		if got := ask(t, nil, "GET", address, ""); got.status != http.StatusOK {
			t.Errorf("%s: %+v", path, got)
		}
		for _, header := range []string{"Forwarded", "X-Forwarded-For", "X-Real-Ip", "Via"} {
			if got := ask(t, nil, "GET", address, "", header, "192.0.2.1"); got.status != http.StatusForbidden {
				t.Errorf("%s with %s: %d", path, header, got.status)
			}
		}
	}
}

func TestSecretsAreNeitherLoggedNorServed(t *testing.T) {
	for _, options := range []server.Options{
		{Wrap: []string{"env", "ETCD_DISCOVERY_PASSWORD=hunter2"}},
		{Wrap: []string{"env", "ETCD_ROOT_PASSWORD=hunter2"}},
		{Flags: []string{"--discovery-password=hunter2", "-discovery-password", "hunter2"}},
	} {
		s := server.With(t, options)
		shown := s.Log() + ask(t, nil, "GET", "http://"+s.Address()+"/debug/vars", "").body
		if strings.Contains(shown, "hunter2") || !strings.Contains(strings.ToLower(shown), "password") {
			t.Errorf("%+v: %q", options, regexp.MustCompile(`.*hunter2.*`).FindAllString(shown, -1))
		}
		ctl := exec.CommandContext(t.Context(), s.Program(), "ctl", "--endpoints", s.Endpoint(), "get", "k")
		ctl.Env = []string{"ETCDCTL_ROOT_PASSWORD=hunter2"}
		if said, err := ctl.CombinedOutput(); err != nil || strings.Contains(string(said), "hunter2") {
			t.Errorf("%v %s", err, said)
		}
	}
}

// fill makes writes with long keys, of which the audit log gets more than two megabytes.
func fill(t *testing.T, client *clientv3.Client) {
	t.Helper()
	var puts []clientv3.Op
	for i := range 100 {
		puts = append(puts, clientv3.OpPut(strings.Repeat("k", 200+i), ""))
	}
	for range 200 {
		if _, err := client.Txn(t.Context()).Then(puts...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOthersCannotReadLogs(t *testing.T) {
	folder := t.TempDir()
	audit := filepath.Join(folder, "audit.log")
	// As an earlier version has left it, and an operator has opened it to a group.
	if err := errors.Join(os.WriteFile(audit, nil, 0o600), os.Chmod(audit, 0o644)); err != nil {
		t.Fatal(err)
	}
	s := server.For(t, "--audit-log", audit, "--log-outputs", filepath.Join(folder, "server.log"),
		"--enable-log-rotation", "--log-rotation-config-json", `{"maxsize":1,"compress":true}`)
	fill(t, server.ClientOf(t, s))
	server.Eventually(t, "a compressed log", func() error {
		if packed, _ := filepath.Glob(filepath.Join(folder, "audit-*.gz")); len(packed) == 0 {
			return errors.New("there is none")
		}
		return nil
	})
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	for pattern, mode := range map[string]os.FileMode{"audit*.log": 0o640, "audit*.gz": 0o640, "server.log": 0o600} {
		paths, _ := filepath.Glob(filepath.Join(folder, pattern))
		for _, path := range paths {
			if info, err := os.Stat(path); err != nil || info.Mode() != mode {
				t.Errorf("%s: %v %v", path, info.Mode(), err)
			}
		}
	}
}

func TestLostAuditEntriesAreReported(t *testing.T) {
	// A link, so that nothing can happen to the device.
	full := filepath.Join(t.TempDir(), "audit.log")
	if err := os.Symlink("/dev/full", full); err != nil {
		t.Fatal(err)
	}
	s := server.For(t, "--audit-log", full, "--log-rotation-config-json", `{"maxsize":1}`)
	fill(t, server.ClientOf(t, s))
	server.Eventually(t, "the metric", func() error {
		if page := ask(t, nil, "GET", "http://"+s.Address()+"/metrics", "").body; !strings.Contains(page, "\ntenet_audit_entries_lost_total 200\n") {
			return errors.New(regexp.MustCompile(`\ntenet_audit.*`).FindString(page))
		}
		return nil
	})
	if count := strings.Count(s.Log(), "failed to write the audit log"); count != 1 {
		t.Errorf("the log reports it %d times", count)
	}
	if _, err := os.Readlink(full); err != nil {
		t.Errorf("the device was rotated: %v", err)
	}
}

func TestClientCertificatesNeedAnAuthority(t *testing.T) {
	authority := certs.New(t)
	pair := authority.Issue(t, "server", certs.Holder{})
	for _, options := range []server.Options{
		{ClientTLS: []string{"--client-cert-auth", "--cert-file", pair.Cert, "--key-file", pair.Key}},
		{ClientTLS: []string{"--client-cert-auth", "--auto-tls"}},
		{PeerTLS: []string{"--peer-client-cert-auth", "--peer-cert-file", pair.Cert, "--peer-key-file", pair.Key}},
		{PeerTLS: []string{"--peer-client-cert-auth", "--peer-auto-tls"}},
	} {
		options.Binary, options.Folder, options.Trust = os.Getenv("SERVER"), t.TempDir(), authority.Trust(t, pair)
		s, err := server.Start(options)
		if err == nil {
			s.Close()
		}
		if err == nil || !strings.Contains(err.Error(), "no authority is named") {
			t.Errorf("%v%v: %v", options.ClientTLS, options.PeerTLS, err)
		}
	}
}
