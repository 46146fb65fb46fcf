// Package defaults tests what Tenet keeps from strangers with its default flags: from the pages in
// an operator's browser, from readers of its metrics and logs, and from callers without a user.
// etcd passes none of these tests.
package defaults

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"tenet.test/interop/certs"
	"tenet.test/interop/server"
)

const (
	patience = 30 * time.Second
	put      = `{"key":"aw==","value":"dg=="}`
)

type answer struct {
	status int
	header http.Header
	body   string
}

// ask sends a request. Its headers are given as names and values in turn.
func ask(t *testing.T, trust *tls.Config, verb, address, body string, headers ...string) answer {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), verb, address, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	request.Host = request.Header.Get("Host")
	transport := &http.Transport{TLSClientConfig: trust, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	got, err := (&http.Client{Transport: transport, Timeout: patience}).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer{got.StatusCode, got.Header, string(text)}
}

// mayCall reports whether a page of an origin may write to the server that it calls `host`. A plain
// request and a WebSocket must agree.
func mayCall(t *testing.T, s *server.Server, origin, host string) bool {
	t.Helper()
	got := ask(t, nil, "POST", "http://"+s.Address()+"/v3/kv/put", put,
		"Origin", origin, "Host", host, "Content-Type", "text/plain")
	if got.status != http.StatusOK && (got.status != http.StatusForbidden || !strings.Contains(got.body, "--cors")) {
		t.Errorf("%s at %s: %+v", origin, host, got)
	}
	socket, _, err := websocket.DefaultDialer.Dial("ws://"+s.Address()+"/v3/watch", http.Header{"Origin": {origin}, "Host": {host}})
	if err == nil {
		socket.Close()
	}
	if (err == nil) != (got.status == http.StatusOK) {
		t.Errorf("%s at %s: the put got %d, and the WebSocket %v", origin, host, got.status, err)
	}
	return got.status == http.StatusOK
}

func TestPagesOfOtherOriginsAreRefused(t *testing.T) {
	s := server.For(t)
	own := s.Address()
	for _, page := range [][2]string{
		{"http://other.example", own}, {"null", own}, {"http://127.0.0.1:1", own},
		// DNS rebinding.
		{"http://other.example:2379", "other.example:2379"},
	} {
		if mayCall(t, s, page[0], page[1]) {
			t.Errorf("a page of %s may call %s", page[0], page[1])
		}
	}
	for _, address := range []string{own + "/metrics", own + "/config/local/log", own + "/lab/api/run", s.PeerAddress() + "/members"} {
		for _, verb := range []string{"GET", "OPTIONS"} {
			got := ask(t, nil, verb, "http://"+address, "", "Origin", "http://other.example")
			if got.status != http.StatusForbidden || got.header.Get("Access-Control-Allow-Origin") != "" {
				t.Errorf("%s %s: %d %v", verb, address, got.status, got.header)
			}
		}
	}
	if got, err := server.ClientOf(t, s).Get(t.Context(), "k"); err != nil || got.Count != 0 {
		t.Errorf("a refused put was applied: %v %v", got, err)
	}
	// Otherwise a page could read this response from the browser's cache.
	if got := ask(t, nil, "GET", "http://"+own+"/metrics", ""); got.header.Get("Vary") != "Origin" {
		t.Errorf("without an origin: %v", got.header)
	}
}

func TestOwnAndListedOriginsAreServed(t *testing.T) {
	s := server.For(t, "--cors", "https://app.example:443", "--advertise-client-urls", "http://etcd.lan:2379")
	own := s.Address()
	for _, page := range [][2]string{
		{"http://" + own, own}, {"http://localhost:5173", "localhost:5173"},
		{"http://etcd.lan:2379", "etcd.lan:2379"}, {"https://app.example", own},
	} {
		if !mayCall(t, s, page[0], page[1]) {
			t.Errorf("a page of %s may not call %s", page[0], page[1])
		}
	}
	if mayCall(t, s, "http://app.example", own) {
		t.Error("an origin that is not listed may call")
	}
	got := ask(t, nil, "OPTIONS", "http://"+own+"/v3/kv/put", "", "Origin", "https://app.example")
	if got.header.Get("Access-Control-Allow-Origin") != "https://app.example" {
		t.Errorf("the preflight request: %+v", got)
	}
	all := server.For(t, "--cors", "*")
	if !mayCall(t, all, "http://other.example", all.Address()) {
		t.Error("--cors '*' refuses an origin")
	}
}

func TestWithTLSEveryNameOfTheCertificateIsOwn(t *testing.T) {
	authority := certs.New(t)
	pair, trust := authority.Issue(t, "server", certs.Holder{}), authority.Trust(t)
	s := server.With(t, server.Options{Trust: trust, ClientTLS: []string{"--cert-file", pair.Cert, "--key-file", pair.Key}})
	for origin, status := range map[string]int{"https://etcd.example": 200, "https://other.example": 403, "http://etcd.example": 403} {
		got := ask(t, trust, "POST", "https://"+s.Address()+"/v3/kv/put", put, "Origin", origin, "Host", "etcd.example")
		if got.status != status {
			t.Errorf("%s: %+v", origin, got)
		}
	}
}

func TestTheProxyRefusesOtherOrigins(t *testing.T) {
	s := server.For(t)
	proxy := url.URL{Scheme: "http", Host: server.FrontFor(t, s.Program(), "grpc-proxy", "--endpoints", s.Address()).Address}
	for origin, status := range map[string]int{proxy.String(): 200, "http://other.example": 403} {
		if got := ask(t, nil, "GET", proxy.String()+"/metrics", "", "Origin", origin); got.status != status {
			t.Errorf("%s: %d", origin, got.status)
		}
	}
}
