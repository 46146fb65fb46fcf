package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

// A transaction that reads so many keys so many times keeps an applier busy until the test kills it.
const manyOps = 50_000

var allowManyOps = fmt.Sprint("--max-txn-ops=", manyOps)

// TestLeasesAreRenewedWhileAWriteIsApplied renews through each member, as root and as a user whose
// rights depend on the keys. A renewal that waited for a long write would lose its lease.
func TestLeasesAreRenewedWhileAWriteIsApplied(t *testing.T) {
	c := server.ClusterFor(t, 3, allowManyOps)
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
	fill(t, c, root)
	all := []clientv3.Cmp{clientv3.Compare(clientv3.Version("k"), "=", 1).WithPrefix()}
	long := root.Txn(ctx).If(slices.Repeat(all, manyOps)...).Then(clientv3.OpDelete("ann"))
	beginLongWrite(t, root, long, c.Members...)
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

// TestAMemberThatIsBehindACompactionIsNotCorrupt compacts at a revision without keys. A member
// that has not applied the compaction hashes that revision by another rule.
func TestAMemberThatIsBehindACompactionIsNotCorrupt(t *testing.T) {
	c := server.ClusterFor(t, 3, allowManyOps, "--compact-hash-check-time=100ms")
	leads := leader(t, c, 0, 1, 2)
	behind := (leads + 1) % 3
	client := c.ClientFor(t, leads)
	put(t, client, 1, "old")
	if _, err := client.Compact(within(t), 2); err != nil {
		t.Fatal(err)
	}
	emptied, err := client.Delete(within(t), "old", clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	fill(t, c, client)
	// Only the member of its client runs the ranges of a transaction.
	least := clientv3.OpGet("k", clientv3.WithPrefix(), clientv3.WithLimit(1),
		clientv3.WithSort(clientv3.SortByValue, clientv3.SortAscend))
	ops := append(slices.Repeat([]clientv3.Op{least}, manyOps-1), clientv3.OpPut("done", ""))
	beginLongWrite(t, client, c.ClientFor(t, behind).Txn(within(t)).Then(ops...), c.Members[behind])
	if _, err := client.Compact(within(t), emptied.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	checks := func() (count int) {
		for _, member := range c.Members {
			count += strings.Count(member.Log(), "finished compaction hash check")
		}
		return count
	}
	before := checks()
	server.Eventually(t, "hashes are not compared", func() error {
		if done := checks() - before; done < 4 {
			return fmt.Errorf("%d checks", done)
		}
		return nil
	})
	put(t, client, 1, "new")
}

// fill writes manyOps keys that begin with k, and waits until all members have them.
func fill(t *testing.T, c *server.Cluster, root *clientv3.Client) {
	t.Helper()
	puts := make([]clientv3.Op, manyOps)
	for i := range puts {
		puts[i] = clientv3.OpPut(fmt.Sprint("k", i), "")
	}
	if _, err := root.Txn(within(t)).Then(puts...).Commit(); err != nil {
		t.Fatal(err)
	}
	agreeFor(t, c, root, 0, 1, 2)
}

// beginLongWrite returns once the members apply the transaction.
func beginLongWrite(t *testing.T, root *clientv3.Client, long clientv3.Txn, members ...*server.Server) {
	t.Helper()
	go func() { _, _ = long.Commit() }()
	for _, member := range members {
		server.Eventually(t, "the write is not being applied", func() error {
			status, err := root.Status(within(t), member.Endpoint())
			if err == nil && status.RaftAppliedIndex == status.RaftIndex {
				err = fmt.Errorf("entry %d is applied", status.RaftIndex)
			}
			return err
		})
	}
}
