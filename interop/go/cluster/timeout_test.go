package cluster

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"tenet.test/interop/server"
)

// TestAWriteLostWithTheLeaderTimesOut pauses the leader and writes through another member before it
// notices. The write is forwarded to the paused leader and never completes.
func TestAWriteLostWithTheLeaderTimesOut(t *testing.T) {
	c := server.ClusterFor(t, 3)
	leads := leader(t, c, 0, 1, 2)
	put(t, c.ClientFor(t, (leads+1)%3), 1, "k")
	// The official client would retry.
	raw := server.RawOf(t, c.Members[(leads+1)%3])
	if err := c.Members[leads].Pause(); err != nil {
		t.Fatal(err)
	}
	_, err := etcdserverpb.NewKVClient(raw).Put(within(t), &etcdserverpb.PutRequest{Key: []byte("k"), Value: []byte("v")})
	const want = "etcdserver: request timed out, possibly due to previous leader failure"
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %s", err, want)
	}
	if err := syscall.Kill(c.Members[leads].ProcessID(), syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	agree(t, c, 0, 1, 2)
}

// TestWritesWaitForTheSuccessorOfASilentLeader makes one write just after the leader is paused, which
// is lost, and two before the election, of which one is canceled and one succeeds.
func TestWritesWaitForTheSuccessorOfASilentLeader(t *testing.T) {
	if filepath.Base(os.Getenv("SERVER")) != "tenet" {
		t.Skip("etcd forwards all, and waits until they time out")
	}
	// With many ticks in a timeout, two members hardly ever campaign at once.
	c := server.ClusterFor(t, 3, "--election-timeout", "3000", "--heartbeat-interval", "10")
	leads := leader(t, c, 0, 1, 2)
	put(t, c.ClientFor(t, (leads+1)%3), 1, "k")
	kv := etcdserverpb.NewKVClient(server.RawOf(t, c.Members[(leads+1)%3]))
	write := func(ctx context.Context) error {
		_, err := kv.Put(ctx, &etcdserverpb.PutRequest{Key: []byte("k")})
		return err
	}
	if err := c.Members[leads].Pause(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Members[leads].Kill() }()
	ctx, cancel := context.WithCancel(within(t))
	defer cancel()
	lost := make(chan error, 1)
	go func() { lost <- write(ctx) }()
	time.Sleep(1500 * time.Millisecond)
	brief, end := context.WithTimeout(ctx, 500*time.Millisecond)
	defer end()
	_, briefErr := kv.Put(brief, &etcdserverpb.PutRequest{Key: []byte("canceled")})
	time.Sleep(500 * time.Millisecond)
	if err := write(ctx); err != nil {
		t.Fatal(err)
	}
	if got, err := kv.Range(ctx, &etcdserverpb.RangeRequest{Key: []byte("canceled")}); err != nil || briefErr != nil && got.Count > 0 {
		t.Errorf("a write was executed long after it was canceled: %v, %v", got, err)
	}
	// The request's own timeout is at least 5 s after the election.
	time.AfterFunc(4*time.Second, cancel)
	if err := <-lost; err == nil || !strings.Contains(err.Error(), "previous leader failure") {
		t.Errorf("the lost write ended with %v", err)
	}
}
