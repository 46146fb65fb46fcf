// Package protocol tests the details of HTTP/1.1, HTTP/2 and gRPC on which single clients rely.
package protocol

import (
	"crypto/tls"
	"net"
	"net/http"
	"testing"
	"time"

	"tenet.test/interop/certs"
	"tenet.test/interop/server"
)

// patience is the time limit for everything that could hang.
const patience = 60 * time.Second

// withTLS returns the options of a server with TLS, and the configuration of its clients.
func withTLS(t *testing.T) (server.Options, *tls.Config) {
	t.Helper()
	authority := certs.New(t)
	pair := authority.Issue(t, "server", certs.Holder{})
	flags := []string{"--cert-file", pair.Cert, "--key-file", pair.Key}
	return server.Options{Trust: authority.Trust(t), ClientTLS: flags}, authority.Trust(t)
}

// secure starts such a server.
func secure(t *testing.T) (*server.Server, *tls.Config) {
	t.Helper()
	options, trust := withTLS(t)
	return server.With(t, options), trust
}

// overHTTP2 returns a client that speaks nothing else.
func overHTTP2(t *testing.T, trust *tls.Config) *http.Client {
	transport := &http.Transport{TLSClientConfig: trust.Clone(), Protocols: new(http.Protocols)}
	transport.Protocols.SetHTTP2(true)
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: patience}
}

// connect opens a connection for the duration of a test.
func connect(t *testing.T, address string) net.Conn {
	t.Helper()
	connection := must(net.Dial("tcp", address))(t)
	t.Cleanup(func() { connection.Close() })
	check(t, connection.SetDeadline(time.Now().Add(patience)))
	return connection
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// must returns the result of a call, and ends the test at its error.
func must[T any](result T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return result
	}
}
