package json

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"tenet.test/interop/server"
)

// request is an HTTP request with the same bytes for both servers.
type request struct {
	verb, path, headers, body string
	// The number of lines after which a stream is closed, if it does not end by itself.
	lines int
}

func post(path, body string) request { return request{verb: "POST", path: path, body: body} }

var fixed = []request{
	post("/v3/kv/put", `{"key":"Zm9v","value":"YmFy"}`),
	post("/v3/kv/range", `{"key":"Zm9v"} and more`),
	post("/v3beta/kv/range", `{"key":"Zm9v"}`),
	post("/v3alpha/kv/range", `{"key":"Zm9v"}`),
	post("/v3/kv/range/", `{}`),
	post("/v3/", `{}`),
	post("/v3/none", ``),
	{verb: "GET", path: "/v3/kv/range"},
	{verb: "GET", path: "/v3/none"},
	{verb: "PUT", path: "/v3/kv/range", body: "{x"},
	{verb: "OPTIONS", path: "/v3/kv/range"},
	{verb: "OPTIONS", path: "/v3/none"},
	{verb: "POST", path: "/v3/kv/range", headers: "Origin: http://page\r\n", body: `{}`},
	post("/v3/kv/put", ``),
	post("/v3/kv/put", ` `),
	post("/v3/kv/put", `null`),
	post("/v3/kv/put", `12`),
	post("/v3/kv/put", `"a`),
	post("/v3/kv/put", `{"key":"Zm9v"`),
	post("/v3/kv/put", `{"key":"\u00zz"}`),
	post("/v3/kv/put", `{"key":"Zm9v","lease":"1.5"}`),
	post("/v3/kv/put", `{"key":"Zm9v","lease":99999999999999999999}`),
	post("/v3/kv/put", `{"key":"Zm9v","lease":"5"}`),
	post("/v3/kv/put", `{"key":["Zm9v"]}`),
	post("/v3/kv/put", "{\"x\":\"\xff\"}"),
	post("/v3/kv/txn", `{"success":[{"request_put":{},"request_range":{}}]}`),
	post("/v3/kv/txn", `{"success":[{"request_put":{"key":"Zm9v"},"request_range":null}]}`),
	post("/v3/kv/txn", `{"compare":{}}`),
	post("/v3/kv/txn", `{"compare":[{"target":"NONE","result":7,"key":"Zm9v","version":"1"}]}`),
	post("/v3/kv/compaction", `{"revision":"100"}`),
	post("/v3/lease/revoke", `{"ID":"5"}`),
	post("/v3/kv/lease/revoke", `{"ID":"5"}`),
	post("/v3/lease/timetolive", `{"ID":"5"}`),
	post("/v3/auth/status", `{}`),
	post("/v3/auth/authenticate", `{"name":"a","password":"<b>"}`),
	post("/v3/maintenance/hash", `{}`),
	post("/v3/cluster/member/add", `{"peerURLs":["<&>"]}`),
	{verb: "POST", path: "/v3/kv/range", headers: "Grpc-Timeout: x\r\n", body: `{bad`},
	{verb: "POST", path: "/v3/none", headers: "Grpc-Timeout: x\r\n", body: `{bad`},
	{verb: "POST", path: "/v3/kv/range", headers: "Grpc-Timeout: 1n\r\n", body: `{"key":"Zm9v"}`},
	{verb: "POST", path: "/v3/kv/range", headers: "Grpc-Timeout: 0S\r\n", body: `{"key":"Zm9v"}`},
	{verb: "POST", path: "/v3/kv/range", headers: "Grpc-Metadata-Hasleader: true\r\nAuthorization: Bearer x\r\n", body: `{"key":"Zm9v"}`},
	{verb: "POST", path: "/v3/kv/range", headers: "Content-Type: text/plain\r\nAccept: text/html\r\n", body: `{"key":"Zm9v"}`},
	post("/v3/lease/keepalive", ``),
	post("/v3/lease/keepalive", `{"ID":5}{"ID":"6"} {}`),
	post("/v3/maintenance/snapshot", `{x`),
	post("/v3/maintenance/snapshot", `[]`),
	{verb: "POST", path: "/v3/watch", body: `{"create_request":{"key":"Zm9v","start_revision":1}}`, lines: 2},
	{verb: "POST", path: "/v3/watch", body: `{"create_request":{"key":"Zm9v"}} {"createRequest":{"key":"YQ=="}}`, lines: 2},
	{verb: "POST", path: "/v3/watch", body: `{"create_request":{"key":"Zm9v","watch_id":3}}{"create_request":{"key":"Zm9v","watch_id":3}}`, lines: 2},
	{verb: "POST", path: "/v3/watch", headers: "Grpc-Timeout: 3S\r\n", body: `{"create_request":{"key":"Zm9v"}}`},
	{verb: "POST", path: "/v3/watch", headers: "Grpc-Timeout: 3S\r\n"},
}

func (r request) head(length int) string {
	return fmt.Sprintf("%s %s HTTP/1.1\r\nHost: localhost\r\n%sContent-Length: %d\r\n\r\n", r.verb, r.path, r.headers, length)
}

// ask sends a request on a new connection, its body in parts with a pause between them.
func (r request) ask(t *testing.T, s *server.Server, parts int) string {
	t.Helper()
	connection := connect(t, s)
	defer connection.Close()
	if _, err := connection.Write([]byte(r.head(len(r.body)))); err != nil {
		t.Fatal(err)
	}
	for i := range parts {
		if i > 0 {
			time.Sleep(5 * time.Millisecond)
		}
		part := r.body[len(r.body)*i/parts : len(r.body)*(i+1)/parts]
		if _, err := connection.Write([]byte(part)); err != nil {
			t.Fatal(err)
		}
	}
	got, err := http.ReadResponse(bufio.NewReader(connection), &http.Request{Method: r.verb})
	if err != nil {
		t.Fatalf("%+v: %v", r, err)
	}
	return text(t, got, r.lines)
}

// asksMany reports whether a body may have several messages. etcd loses those that arrive after its first
// response.
func (r request) asksMany() bool { return r.path == "/v3/watch" || r.path == "/v3/lease/keepalive" }

// TestSlowStream sends a message after the response to the last one.
func TestSlowStream(t *testing.T) {
	tested := start(t, server.Options{})[0]
	connection := connect(t, tested)
	keepAlive := post("/v3/lease/keepalive", "")
	if _, err := connection.Write([]byte(keepAlive.head(2 * len(`{"ID":1}`)))); err != nil {
		t.Fatal(err)
	}
	responses := bufio.NewReader(connection)
	for id := range 2 {
		if _, err := fmt.Fprintf(connection, `{"ID":%d}`, id+1); err != nil {
			t.Fatal(err)
		}
		for line := ""; !strings.Contains(line, fmt.Sprintf(`"ID":"%d"`, id+1)); {
			var err error
			if line, err = responses.ReadString('\n'); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestFixedRequests sends each request at once, and again slowly. Afterwards both have the same keys.
func TestFixedRequests(t *testing.T) {
	// One request has an origin, which only etcd allows by default.
	both := start(t, server.Options{Flags: []string{"--cors", "*"}})
	for _, parts := range []int{1, 7} {
		for _, r := range fixed {
			if parts > 1 && r.asksMany() {
				continue
			}
			var got [2]string
			for i, s := range both {
				got[i] = r.ask(t, s, parts)
			}
			same(t, fmt.Sprintf("%+v in %d parts", r, parts), got)
		}
	}
	var revisions [2]int64
	for i, s := range both {
		revision, err := server.CurrentRevision(t.Context(), server.ClientOf(t, s))
		if err != nil {
			t.Fatal(err)
		}
		revisions[i] = revision
	}
	if revisions[0] != revisions[1] {
		t.Errorf("the servers are at the revisions %v", revisions)
	}
}

// TestBrokenOff ends the connection in the middle of a body. The put must not happen, although what has
// arrived is a valid request.
func TestBrokenOff(t *testing.T) {
	for i, s := range start(t, server.Options{}) {
		put := post("/v3/kv/put", `{"key":"Zm9v"}`)
		connection := connect(t, s)
		if _, err := connection.Write([]byte(put.head(len(put.body)+10) + put.body)); err != nil {
			t.Fatal(err)
		}
		connection.Close()
		// The next request comes after the server has seen the end of the last.
		time.Sleep(100 * time.Millisecond)
		found := post("/v3/kv/range", `{"key":"Zm9v"}`).ask(t, s, 1)
		if i == 0 && strings.Contains(found, "count") {
			t.Errorf("an incomplete request was executed: %s", found)
		}
	}
}

// TestTooLongIsRefusedEarly announces a body above the limit, and gets the error without sending it.
func TestTooLongIsRefusedEarly(t *testing.T) {
	tested := start(t, server.Options{})[0]
	connection := connect(t, tested)
	if _, err := connection.Write([]byte(post("/v3/kv/put", "").head(1 << 40))); err != nil {
		t.Fatal(err)
	}
	got, err := http.ReadResponse(bufio.NewReader(connection), nil)
	if err != nil {
		t.Fatal(err)
	}
	if found := text(t, got, 0); !strings.HasPrefix(found, "429\n") || !strings.Contains(found, `"code":8`) {
		t.Error(found)
	}
}

// TestLongMessages sends messages around the limits, which both must reject with the same words.
func TestLongMessages(t *testing.T) {
	both := start(t, server.Options{})
	for _, length := range []int{1_000_000, 2_096_000, 2_200_000, 2_796_180, 2_796_240, 3_500_000} {
		put := post("/v3/kv/put", `{"key":"Zm9v","value":"`+strings.Repeat("AAAA", length/4)+`"}`)
		var got [2]string
		for i, s := range both {
			got[i] = put.ask(t, s, 1)
		}
		same(t, fmt.Sprint("a value with ", length, " letters"), got)
	}
}

// TestUnreadWatch lets clients open watches and read none of their events. The server may keep some of
// the newest values for all of them, but no events for each.
func TestUnreadWatch(t *testing.T) {
	const (
		watches    = 40
		puts       = 800
		valueBytes = 100_000
		growthMax  = watches * puts * valueBytes / 4
	)
	tested := start(t, server.Options{Flags: []string{"--quota-backend-bytes", fmt.Sprint(4 << 30)}})[0]
	client := server.ClientOf(t, tested)
	before, err := server.AnonymousBytes(tested.ProcessID())
	if err != nil {
		t.Fatal(err)
	}
	for range watches {
		watch := post("/v3/watch", `{"create_request":{"key":"Zm9v"}}`)
		if _, err := connect(t, tested).Write([]byte(watch.head(len(watch.body)) + watch.body)); err != nil {
			t.Fatal(err)
		}
	}
	value := strings.Repeat("x", valueBytes)
	for range puts {
		if _, err := client.Put(context.Background(), "foo", value); err != nil {
			t.Fatal(err)
		}
	}
	after, err := server.AnonymousBytes(tested.ProcessID())
	if err != nil {
		t.Fatal(err)
	}
	if after-before > growthMax {
		t.Errorf("the memory has grown from %d to %d bytes beside %d watches that are not read", before, after, watches)
	}
}
