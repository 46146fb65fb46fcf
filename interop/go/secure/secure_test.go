// Package secure tests a server over TLS with the official client, etcdctl and HTTP clients. SERVER
// is the server under test. The tests pass with etcd, too.
package secure

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"tenet.test/interop/certs"
	"tenet.test/interop/server"
)

const patience = 30 * time.Second

// start starts a server that requires client certificates, and returns its authority and a valid
// client certificate.
func start(t *testing.T, more ...string) (*server.Server, *certs.Authority, certs.Pair) {
	t.Helper()
	authority := certs.New(t)
	own := authority.Issue(t, "server", certs.Holder{CommonName: "server"})
	client := authority.Issue(t, "client", certs.Holder{CommonName: "client"})
	flags := append([]string{
		"--cert-file", own.Cert, "--key-file", own.Key,
		"--client-cert-auth", "--trusted-ca-file", authority.File,
	}, more...)
	s := server.With(t, server.Options{ClientTLS: flags, Trust: authority.Trust(t, client)})
	return s, authority, client
}

// write puts a key with a new client.
func write(t *testing.T, endpoint string, trust *tls.Config) error {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, TLS: trust, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	_, err = client.Put(ctx, "k", "v")
	return err
}

func TestClientsWriteWatchAndLeaseOverTLS(t *testing.T) {
	s, _, _ := start(t)
	client := server.ClientOf(t, s)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	watch := client.Watch(ctx, "w/", clientv3.WithPrefix())
	value := strings.Repeat("v", 100_000)
	lease, err := client.Grant(ctx, 60)
	if err != nil {
		t.Fatal(err)
	}
	const keys = 50
	for i := range keys {
		if _, err := client.Put(ctx, fmt.Sprintf("w/%02d", i), value, clientv3.WithLease(lease.ID)); err != nil {
			t.Fatal(err)
		}
	}
	got, err := client.Get(ctx, "w/", clientv3.WithPrefix())
	if err != nil || len(got.Kvs) != keys {
		t.Fatal(len(got.Kvs), err)
	}
	seen := 0
	for seen < keys {
		answer := <-watch
		if err := answer.Err(); err != nil {
			t.Fatal(err)
		}
		for _, event := range answer.Events {
			if len(event.Kv.Value) != len(value) {
				t.Fatalf("a value of %d bytes", len(event.Kv.Value))
			}
			seen++
		}
	}
}

func TestClientsWithoutAValidCertificateAreRejected(t *testing.T) {
	other := certs.New(t)
	s, authority, good := start(t)
	for _, caller := range []struct {
		name  string
		trust *tls.Config
	}{
		{"without a certificate", authority.Trust(t)},
		{"with a certificate of another authority", authority.Trust(t, other.Issue(t, "other", certs.Holder{CommonName: "client"}))},
		{"with an expired certificate", authority.Trust(t, authority.Issue(t, "old", certs.Holder{CommonName: "client", Expired: true}))},
		{"without TLS", nil},
	} {
		endpoint := s.Endpoint()
		if caller.trust == nil {
			endpoint = "http://" + s.Address()
		}
		if err := write(t, endpoint, caller.trust); err == nil {
			t.Errorf("a client %s was accepted", caller.name)
		}
	}
	if err := write(t, s.Endpoint(), authority.Trust(t, good)); err != nil {
		t.Error(err)
	}
	if err := write(t, s.Endpoint(), other.Trust(t, good)); err == nil {
		t.Error("a client accepted a server that it does not trust")
	}
}

func TestRevokedCertificatesAreRejected(t *testing.T) {
	authority := certs.New(t)
	own := authority.Issue(t, "server", certs.Holder{CommonName: "server"})
	good := authority.Issue(t, "good", certs.Holder{CommonName: "good"})
	bad := authority.Issue(t, "bad", certs.Holder{CommonName: "bad"})
	s := server.With(t, server.Options{Trust: authority.Trust(t, good), ClientTLS: []string{
		"--cert-file", own.Cert, "--key-file", own.Key, "--trusted-ca-file", authority.File,
		"--client-crl-file", authority.Revoke(t, bad),
	}})
	if err := write(t, s.Endpoint(), authority.Trust(t, bad)); err == nil {
		t.Error("a revoked certificate was accepted")
	}
	authority.Revoke(t, good)
	if err := write(t, s.Endpoint(), authority.Trust(t, bad)); err != nil {
		t.Error("the revocation list was not read again:", err)
	}
}

func TestHTTPIsServedBesideGRPC(t *testing.T) {
	s, authority, client := start(t)
	for _, two := range []bool{false, true} {
		transport := &http.Transport{TLSClientConfig: authority.Trust(t, client), ForceAttemptHTTP2: two}
		defer transport.CloseIdleConnections()
		for path, words := range map[string]string{
			"/health": `"health":"true"`, "/version": "etcdserver", "/metrics": "etcd_server_has_leader 1", "/nothing": "404",
		} {
			answer, err := (&http.Client{Transport: transport, Timeout: patience}).Get(s.Endpoint() + path)
			if err != nil {
				t.Fatal(err)
			}
			body, err := io.ReadAll(answer.Body)
			answer.Body.Close()
			if err != nil || !strings.Contains(string(body), words) {
				t.Errorf("%s over %s: %v %.200s", path, answer.Proto, err, body)
			}
			if (answer.ProtoMajor == 2) != two {
				t.Errorf("%s was served over %s", path, answer.Proto)
			}
		}
	}
}

func TestOnePortServesTLSAndPlainText(t *testing.T) {
	authority := certs.New(t)
	own := authority.Issue(t, "server", certs.Holder{})
	s := server.With(t, server.Options{
		ClientTLS: []string{"--cert-file", own.Cert, "--key-file", own.Key}, AlsoPlain: true,
		Trust: authority.Trust(t),
	})
	if err := write(t, s.Endpoint(), authority.Trust(t)); err != nil {
		t.Error(err)
	}
	if err := write(t, "http://"+s.Address(), nil); err != nil {
		t.Error(err)
	}
}

func TestAutoTLS(t *testing.T) {
	anyone := &tls.Config{InsecureSkipVerify: true}
	s := server.With(t, server.Options{ClientTLS: []string{"--auto-tls"}, Trust: anyone})
	if err := write(t, s.Endpoint(), anyone); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join(s.Folder(), "data", "fixtures", "client", "cert.pem")); err != nil {
		t.Error(err)
	}
}

// ctls returns the available command-line clients: etcdctl next to ETCD, and that of Tenet.
func ctls(t *testing.T) [][]string {
	t.Helper()
	var found [][]string
	if etcd := os.Getenv("ETCD"); etcd != "" {
		found = append(found, []string{filepath.Join(filepath.Dir(etcd), "etcdctl")})
	}
	if path := os.Getenv("SERVER"); filepath.Base(path) == "tenet" {
		found = append(found, []string{path, "ctl"})
	}
	return found
}

func call(t *testing.T, ctl []string, args ...string) (string, error) {
	t.Helper()
	words := append(append([]string{}, ctl[1:]...), args...)
	said, err := exec.CommandContext(t.Context(), ctl[0], words...).CombinedOutput()
	return string(said), err
}

func TestTheCommandLineOverTLS(t *testing.T) {
	s, authority, client := start(t)
	other := certs.New(t)
	// A client that writes before etcd's alert arrives sees a closed connection instead.
	required := "certificate required"
	if !isTenet() {
		required += "|broken pipe|connection reset"
	}
	for _, ctl := range ctls(t) {
		run := func(flags ...string) (string, error) {
			args := []string{"put", "k", "v", "--command-timeout", "2s", "--endpoints", s.Endpoint()}
			return call(t, ctl, append(args, flags...)...)
		}
		pair := []string{"--cert", client.Cert, "--key", client.Key}
		for _, good := range [][]string{
			append([]string{"--cacert", authority.File}, pair...),
			append([]string{"--insecure-skip-tls-verify"}, pair...),
		} {
			if said, err := run(good...); err != nil || said != "OK\n" {
				t.Errorf("%v %v: %v %s", ctl, good, err, said)
			}
		}
		for _, bad := range []struct {
			flags []string
			words string
		}{
			{append([]string{"--cacert", other.File}, pair...), "certificate signed by unknown authority"},
			{[]string{"--cacert", authority.File}, required},
			{[]string{"--cacert", authority.File, "--cert", client.Cert}, "KeyFile and CertFile must both be present"},
			{append([]string{"--cacert", "/nowhere/ca"}, pair...), "open /nowhere/ca: no such file or directory"},
		} {
			if said, err := run(bad.flags...); err == nil || !regexp.MustCompile(bad.words).MatchString(said) {
				t.Errorf("%v %v: %v %s", ctl, bad.flags, err, said)
			}
		}
	}
}
