package cluster

import (
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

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
	for range callers * calls {
		if err := <-results; err != nil {
			t.Fatal(err)
		}
	}
	if strings.Contains(c.Members[leads].Log(), "rejected connection on peer endpoint") {
		t.Error("the leader has rejected connections")
	}
}
