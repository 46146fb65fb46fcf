// Package flags starts the server with command lines, files and signals that etcd takes.
package flags

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf16"

	"tenet.test/interop/server"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func freeAddress(t *testing.T) string {
	t.Helper()
	address, err := server.FreeAddress()
	check(t, err)
	return address
}

func page(address, path string) (string, error) {
	got, err := http.Get("http://" + address + path)
	if err != nil {
		return "", err
	}
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	return string(text), err
}

// serves runs the program under test with these arguments alone, until it answers at an address.
func serves(t *testing.T, address string, args ...string) {
	t.Helper()
	command := exec.Command(os.Getenv("SERVER"), args...)
	var said strings.Builder
	command.Stdout, command.Stderr = &said, &said
	check(t, command.Start())
	defer func() {
		command.Process.Kill()
		command.Wait()
		if t.Failed() {
			t.Log(said.String())
		}
	}()
	server.Eventually(t, "the version", func() error {
		_, err := page(address, "/version")
		return err
	})
}

func file(t *testing.T, text []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "etcd.yml")
	check(t, os.WriteFile(path, text, 0o600))
	return path
}

func TestAllGatesAreAccepted(t *testing.T) {
	server.For(t, "--feature-gates=AllAlpha=true,AllBeta=false")
}

func TestTheFlagsOfKubeadmSetTheirSuccessors(t *testing.T) {
	s := server.For(t, "--experimental-initial-corrupt-check=true", "--experimental-watch-progress-notify-interval=5s",
		"--experimental-corrupt-check-time", "7m", "--enable-v2=false", "--proxy=off")
	for _, words := range []string{`"initial-corrupt-check":true`, `"corrupt-check-time-interval":"7m0s"`, `"successor":"--watch-progress-notify-interval"`} {
		if !strings.Contains(s.Log(), words) {
			t.Errorf("the log lacks %s", words)
		}
	}
}

func TestALongerTimeoutBetweenMembersHolds(t *testing.T) {
	t.Parallel()
	s := server.For(t, "--raft-read-timeout=5m", "--raft-write-timeout=10s")
	connection, err := net.Dial("tcp", s.PeerAddress())
	check(t, err)
	defer connection.Close()
	// Longer than the default.
	time.Sleep(6 * time.Second)
	fmt.Fprint(connection, "GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
	got, err := http.ReadResponse(bufio.NewReader(connection), nil)
	if err != nil || got.StatusCode != http.StatusOK {
		t.Error(got, err)
	}
}

func TestFlagsMayComeBeforeTheCommand(t *testing.T) {
	s := server.For(t)
	for _, program := range []string{"gateway", "grpc-proxy"} {
		address := freeAddress(t)
		serves(t, address, program, "--endpoints="+s.Address(), "--listen-addr", address, "start")
	}
}

func TestSignalsThatGoIgnoresAreIgnored(t *testing.T) {
	s := server.For(t)
	proxy := server.FrontFor(t, s.Program(), "grpc-proxy", "--endpoints", s.Address())
	const realTime = syscall.Signal(40)
	for _, signal := range []syscall.Signal{syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGALRM, syscall.SIGXCPU, syscall.SIGPWR, realTime} {
		check(t, syscall.Kill(s.ProcessID(), signal))
		check(t, syscall.Kill(proxy.ProcessID(), signal))
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if _, err := proxy.ClientFor(t).Put(ctx, "k", "v"); err != nil {
			t.Fatalf("after %v: %v", signal, err)
		}
	}
}

func TestFilesThatAreNotStrictYAMLAreRead(t *testing.T) {
	asPowerShell := func(text string) []byte {
		units := utf16.Encode([]rune("\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")))
		encoded, err := binary.Append(nil, binary.LittleEndian, units)
		check(t, err)
		return encoded
	}
	plain := func(text string) []byte { return []byte(text) }
	for urls, encode := range map[string]func(string) []byte{
		"\"http://a:1,\nhttp://b:1\"": plain,
		"'http://a:1'# for clients":   plain,
		"http://a:1":                  asPowerShell,
	} {
		address := freeAddress(t)
		text := fmt.Sprintf("data-dir: %s\nlisten-client-urls: http://%s\nlisten-peer-urls: http://%s\nadvertise-client-urls: %s\n",
			filepath.Join(t.TempDir(), "data"), address, freeAddress(t), urls)
		serves(t, address, "--config-file", file(t, encode(text)))
	}
}

func TestAliasesCannotFillTheMemory(t *testing.T) {
	// Expanded it has 300 MB. The last line is an error, so that no server starts.
	text := "a: &a " + strings.Repeat("x", 1_000_000) + "\nb: [" + strings.Repeat("*a, ", 300) + "]\nname: [1]\n"
	command := exec.CommandContext(t.Context(), os.Getenv("SERVER"), "--config-file", file(t, []byte(text)))
	said, _ := command.CombinedOutput()
	peakKiB := command.ProcessState.SysUsage().(*syscall.Rusage).Maxrss
	if peakKiB > 150<<10 || !strings.Contains(string(said), "with its aliases expanded") {
		t.Errorf("%d KiB: %s", peakKiB, said)
	}
}
