package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

// TestLeasesAreRenewedWhileAWriteIsApplied renews through each member, as root and as a user whose
// rights depend on the keys. A renewal that waited for a long write would lose its lease.
func TestLeasesAreRenewedWhileAWriteIsApplied(t *testing.T) {
	c := server.ClusterFor(t, 3, "--max-txn-ops=50000")
	leader(t, c, 0, 1, 2)
	first := c.ClientFor(t, 0)
	addUser(t, first, "root")
	addUser(t, first, "ann")
	if _, err := first.AuthEnable(within(t)); err != nil {
		t.Fatal(err)
	}
	var clients []*clientv3.Client
	for place := range 3 {
		clients = append(clients, userOf(t, c, "root", place), userOf(t, c, "ann", place))
	}
	root, ann := clients[0], clients[1]
	lease, err := ann.Grant(within(t), 600)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ann.Put(within(t), "ann", "", clientv3.WithLease(lease.ID)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	// The client logs in for each new stream, and that is a write.
	streams := make([]etcdserverpb.Lease_LeaseKeepAliveClient, len(clients))
	for at, client := range clients {
		if streams[at], err = etcdserverpb.NewLeaseClient(client.ActiveConnection()).LeaseKeepAlive(ctx); err != nil {
			t.Fatal(err)
		}
	}
	beginLongWrite(t, c, root)
	for at, client := range clients {
		if err := streams[at].Send(&etcdserverpb.LeaseKeepAliveRequest{ID: int64(lease.ID)}); err != nil {
			t.Fatal(err)
		}
		if renewed, err := streams[at].Recv(); renewed.GetTTL() != lease.TTL {
			t.Fatalf("client %d got %v, %v", at, renewed, err)
		}
		if got, err := client.Get(ctx, "ann", clientv3.WithSerializable()); err != nil || got.Count == 0 {
			t.Fatalf("client %d was answered only after the write: %v", at, err)
		}
	}
}

// beginLongWrite returns once all members apply a transaction that deletes the key ann after
// billions of comparisons. The end of the test kills them.
func beginLongWrite(t *testing.T, c *server.Cluster, root *clientv3.Client) {
	t.Helper()
	const count = 50_000
	puts := make([]clientv3.Op, count)
	for i := range puts {
		puts[i] = clientv3.OpPut(fmt.Sprint("k", i), "")
	}
	if _, err := root.Txn(within(t)).Then(puts...).Commit(); err != nil {
		t.Fatal(err)
	}
	agreeFor(t, c, root, 0, 1, 2)
	all := []clientv3.Cmp{clientv3.Compare(clientv3.Version("k"), "=", 1).WithPrefix()}
	long := root.Txn(within(t)).If(slices.Repeat(all, count)...).Then(clientv3.OpDelete("ann"))
	go func() { _, _ = long.Commit() }()
	for _, member := range c.Members {
		server.Eventually(t, "the write is not being applied", func() error {
			status, err := root.Status(within(t), member.Endpoint())
			if err == nil && status.RaftAppliedIndex == status.RaftIndex {
				err = fmt.Errorf("entry %d is applied", status.RaftIndex)
			}
			return err
		})
	}
}
