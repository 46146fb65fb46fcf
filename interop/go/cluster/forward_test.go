package cluster

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"tenet.test/interop/server"
)

// TestManyQueriesOfLeasesLeaveTheLeaderItsConnections asks a follower for a time to live with more
// calls at once than the leader accepts connections from peers.
func TestManyQueriesOfLeasesLeaveTheLeaderItsConnections(t *testing.T) {
	const callers, calls = 3000, 3
	c := server.ClusterFor(t, 3)
	leads := leader(t, c, 0, 1, 2)
	// The official client would retry.
	leases := etcdserverpb.NewLeaseClient(server.RawOf(t, c.Members[(leads+1)%3]))
	lease, err := leases.LeaseGrant(within(t), &etcdserverpb.LeaseGrantRequest{TTL: 600})
	if err != nil {
		t.Fatal(err)
	}
	ctx, request := within(t), &etcdserverpb.LeaseTimeToLiveRequest{ID: lease.ID}
	results := make(chan error, callers*calls)
	for range callers {
		go func() {
			for range calls {
				_, err := leases.LeaseTimeToLive(ctx, request)
				results <- err
			}
		}()
	}
	answered := 0
	for range callers * calls {
		// On a busy machine the last of so many wait longer than a request may.
		if err := <-results; err == nil {
			answered++
		} else if !errors.Is(err, rpctypes.ErrGRPCTimeout) {
			t.Fatal(err)
		}
	}
	if answered < callers/2 {
		t.Errorf("only %d calls were answered", answered)
	}
	if strings.Contains(c.Members[leads].Log(), "rejected connection on peer endpoint") {
		t.Error("the leader has rejected connections")
	}
}
