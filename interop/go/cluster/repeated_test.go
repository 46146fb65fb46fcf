package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"tenet.test/interop/server"
)

// soon is far below the request timeout of a server.
const soon = 3 * time.Second

// TestRepeatedAdminRequestsAreAnsweredAtOnce repeats administrative requests, or asks for a state
// that the cluster already has. The expected responses are those of etcd 3.7.5.
func TestRepeatedAdminRequestsAreAnsweredAtOnce(t *testing.T) {
	c := server.ClusterFor(t, 3)
	client := c.ClientFor(t, 0)
	status, err := client.Status(within(t), c.Endpoints(0)[0])
	if err != nil {
		t.Fatal(err)
	}
	members, err := client.MemberList(within(t))
	if err != nil {
		t.Fatal(err)
	}
	leader, follower := -1, uint64(0)
	var leaderMember *pb.Member
	for at := range c.Members {
		one, err := client.Status(within(t), c.Endpoints(at)[0])
		if err != nil {
			t.Fatal(err)
		}
		if one.Header.MemberId == status.Leader {
			leader = at
		} else {
			follower = one.Header.MemberId
		}
	}
	for _, member := range members.Members {
		if member.ID == status.Leader {
			leaderMember = member
		}
	}
	connection, err := grpc.NewClient("passthrough:///"+c.Members[leader].Address(),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()
	maintenance, cluster := pb.NewMaintenanceClient(connection), pb.NewClusterClient(connection)
	leases, kv := pb.NewLeaseClient(connection), pb.NewKVClient(connection)
	put, err := kv.Put(within(t), &pb.PutRequest{Key: []byte("k")})
	if err != nil {
		t.Fatal(err)
	}
	// A member counts as healthy only after it has been connected for a while.
	time.Sleep(6 * time.Second)
	added, err := cluster.MemberAdd(within(t), &pb.MemberAddRequest{PeerURLs: []string{"http://127.0.0.1:1"}, IsLearner: true})
	if err != nil {
		t.Fatal(err)
	}
	// A member's ID is derived from its addresses and the time of its addition in seconds.
	time.Sleep(1100 * time.Millisecond)
	alarm := func(action pb.AlarmRequest_AlarmAction) func(context.Context) (any, error) {
		return func(ctx context.Context) (any, error) {
			answer, err := maintenance.Alarm(ctx, &pb.AlarmRequest{Action: action, MemberID: follower, Alarm: pb.AlarmType_CORRUPT})
			return len(answer.GetAlarms()), err
		}
	}
	downgrade := func(action pb.DowngradeRequest_DowngradeAction) func(context.Context) (any, error) {
		return func(ctx context.Context) (any, error) {
			answer, err := maintenance.Downgrade(ctx, &pb.DowngradeRequest{Action: action, Version: "3.6"})
			return answer.GetVersion(), err
		}
	}
	remove := func(ctx context.Context) (any, error) {
		answer, err := cluster.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: added.Member.ID})
		return len(answer.GetMembers()), err
	}
	compact := func(ctx context.Context) (any, error) {
		_, err := kv.Compact(ctx, &pb.CompactionRequest{Revision: put.Header.Revision})
		return nil, err
	}
	revoke := func(ctx context.Context) (any, error) {
		_, err := leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: 7})
		return nil, err
	}
	for _, step := range []struct {
		name string
		ask  func(context.Context) (any, error)
		want string
	}{
		{"move the leader to the leader", func(ctx context.Context) (any, error) {
			answer, err := maintenance.MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: status.Leader})
			return answer.GetHeader() == nil, err
		}, "true <nil>"},
		{"promote a voter", func(ctx context.Context) (any, error) {
			_, err := cluster.MemberPromote(ctx, &pb.MemberPromoteRequest{ID: follower})
			return nil, err
		}, "<nil> rpc error: code = FailedPrecondition desc = etcdserver: can only promote a learner member"},
		{"add a member that is there", func(ctx context.Context) (any, error) {
			_, err := cluster.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: leaderMember.PeerURLs, IsLearner: true})
			return nil, err
		}, "<nil> rpc error: code = FailedPrecondition desc = etcdserver: Peer URLs already exists"},
		{"add a learner that is there", func(ctx context.Context) (any, error) {
			_, err := cluster.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: added.Member.PeerURLs, IsLearner: true})
			return nil, err
		}, "<nil> rpc error: code = FailedPrecondition desc = etcdserver: Peer URLs already exists"},
		{"give a member the addresses that it has", func(ctx context.Context) (any, error) {
			answer, err := cluster.MemberUpdate(ctx, &pb.MemberUpdateRequest{ID: status.Leader, PeerURLs: leaderMember.PeerURLs})
			return len(answer.GetMembers()), err
		}, "4 <nil>"},
		{"remove a member", remove, "3 <nil>"},
		{"remove it again", remove, "0 rpc error: code = NotFound desc = etcdserver: member not found"},
		{"raise an alarm", alarm(pb.AlarmRequest_ACTIVATE), "1 <nil>"},
		{"raise it again", alarm(pb.AlarmRequest_ACTIVATE), "1 <nil>"},
		{"disarm it", alarm(pb.AlarmRequest_DEACTIVATE), "1 <nil>"},
		{"disarm it again", alarm(pb.AlarmRequest_DEACTIVATE), "0 <nil>"},
		{"cancel no downgrade", downgrade(pb.DowngradeRequest_CANCEL), "3.7 <nil>"},
		{"begin a downgrade", downgrade(pb.DowngradeRequest_ENABLE), "3.7 <nil>"},
		{"begin it again", downgrade(pb.DowngradeRequest_ENABLE), " rpc error: code = FailedPrecondition desc = etcdserver: cluster has a downgrade job in progress"},
		{"cancel it", downgrade(pb.DowngradeRequest_CANCEL), "3.7 <nil>"},
		{"compact", compact, "<nil> <nil>"},
		{"compact again", compact, "<nil> rpc error: code = OutOfRange desc = etcdserver: mvcc: required revision has been compacted"},
		{"revoke no lease", revoke, "<nil> rpc error: code = NotFound desc = etcdserver: requested lease not found"},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), soon)
		answer, err := step.ask(ctx)
		cancel()
		if got := fmt.Sprint(answer, " ", err); got != step.want {
			t.Errorf("%s: %s, not %s", step.name, got, step.want)
		}
	}
}
