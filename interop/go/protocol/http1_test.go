package protocol

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

// post sends a call with JSON, and reads the headers of its response.
func post(t *testing.T, s *server.Server, path, body string) *bufio.Reader {
	t.Helper()
	connection := connect(t, s.Address())
	must(fmt.Fprintf(connection, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", path, len(body), body))(t)
	reader := bufio.NewReader(connection)
	for must(reader.ReadString('\n'))(t) != "\r\n" {
	}
	return reader
}

// message reads the next chunk that is not blank. It must be one message, whose events it counts.
func message(t *testing.T, reader *bufio.Reader) (events int) {
	t.Helper()
	var chunk []byte
	for len(bytes.TrimSpace(chunk)) == 0 {
		size := must(strconv.ParseInt(strings.TrimSpace(must(reader.ReadString('\n'))(t)), 16, 32))(t)
		chunk = make([]byte, size+2)
		must(io.ReadFull(reader, chunk))(t)
	}
	var parsed struct{ Result struct{ Events []any } }
	if err := json.Unmarshal(chunk, &parsed); err != nil {
		t.Fatalf("a chunk of %d bytes: %v", len(chunk), err)
	}
	return len(parsed.Result.Events)
}

const watchAll = `{"create_request":{"key":"AA==","range_end":"AA==","start_revision":1,"prev_kv":true}}`

func TestEachMessageIsOneChunk(t *testing.T) {
	s := server.For(t)
	client := server.ClientOf(t, s)
	live := post(t, s, "/v3/watch", watchAll)
	sizes := []int{10, 10, 10, 5_000, 60_000, 200_000, 1_000_000, 1_000_000, 10}
	for i, size := range sizes {
		must(client.Put(t.Context(), fmt.Sprint("k", i), strings.Repeat("v", size)))(t)
	}
	must(client.Delete(t.Context(), "k", clientv3.WithPrefix()))(t)
	for _, watch := range []*bufio.Reader{live, post(t, s, "/v3/watch", watchAll)} {
		for events := 0; events < 2*len(sizes); {
			events += message(t, watch)
		}
	}
	renewals := post(t, s, "/v3/lease/keepalive", `{"ID":1}{"ID":2}{"ID":3}`)
	for range 3 {
		message(t, renewals)
	}
}

func TestAClientThatPausesIsNotReset(t *testing.T) {
	t.Parallel()
	s := server.For(t, "--grpc-keepalive-timeout", "1s")
	client := server.ClientOf(t, s)
	watch := post(t, s, "/v3/watch", watchAll)
	// More than the buffers of both sockets take.
	const puts = 16
	for i := range puts {
		must(client.Put(t.Context(), fmt.Sprint(i), strings.Repeat("v", 1_000_000)))(t)
	}
	time.Sleep(5 * time.Second)
	for events := 0; events < puts; {
		events += message(t, watch)
	}
}

func TestPathsWithTwoSlashesAreRedirected(t *testing.T) {
	base := "http://" + server.For(t).Address() + "/"
	for _, got := range []*http.Response{
		must(http.Get(base + "/health"))(t),
		must(http.Get(base + "a/../version"))(t),
		must(http.Post(base+"/v3/kv/range", "application/json", strings.NewReader(`{"key":"aw=="}`)))(t),
	} {
		got.Body.Close()
		if got.StatusCode != http.StatusOK {
			t.Errorf("%s: %s", got.Request.URL, got.Status)
		}
	}
}

func TestVariablesShowTheProcessAndRaft(t *testing.T) {
	s := server.For(t)
	status := must(server.ClientOf(t, s).Status(t.Context(), s.Endpoint()))(t)
	got := must(http.Get("http://" + s.Address() + "/debug/vars"))(t)
	defer got.Body.Close()
	var vars struct {
		Cmdline []string
		Files   int `json:"file_descriptor_limit"`
		Raft    struct {
			ID, Lead, RaftState   string
			Term, Commit, Applied uint64
		} `json:"raft.status"`
	}
	check(t, json.NewDecoder(got.Body).Decode(&vars))
	id, raft := fmt.Sprintf("%x", status.Leader), vars.Raft
	if vars.Cmdline[0] != s.Program() || vars.Files == 0 || raft.ID != id || raft.Lead != id || raft.RaftState != "StateLeader" ||
		raft.Term != status.RaftTerm || raft.Commit < status.RaftIndex || raft.Applied == 0 {
		t.Errorf("%+v", vars)
	}
}
