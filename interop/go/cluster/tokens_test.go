package cluster

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"tenet.test/interop/certs"
	"tenet.test/interop/server"
)

// rootToken enables authentication and logs in.
func rootToken(t *testing.T, client *clientv3.Client) string {
	t.Helper()
	addUser(t, client, "root")
	_, err := client.AuthEnable(within(t))
	must(t, err)
	login, err := client.Authenticate(within(t), "root", "root")
	must(t, err)
	return login.Token
}

// withLearner makes the first member lead, and adds a learner. It returns its id.
func withLearner(t *testing.T, c *server.Cluster, client *clientv3.Client, options server.Options) uint64 {
	t.Helper()
	if leads := leader(t, c, 0, 1); leads != 0 {
		_, err := c.ClientFor(t, leads).MoveLeader(within(t), idOf(t, c, client, 0))
		must(t, err)
	}
	learner := c.PrepareWith(t, c.Members[1].Program(), options)
	var added *clientv3.MemberAddResponse
	server.Eventually(t, "not added", func() (err error) {
		added, err = client.MemberAddAsLearner(within(t), []string{learner.PeerURL()})
		return err
	})
	c.LaunchAdded(t)
	return added.Member.ID
}

// promote repeats the request only while the learner or the cluster is not ready.
func promote(t *testing.T, ask func() error) {
	t.Helper()
	server.Eventually(t, "not promoted", func() error {
		err := rpctypes.Error(ask())
		if !errors.Is(err, rpctypes.ErrMemberLearnerNotReady) && !errors.Is(err, rpctypes.ErrMemberNotEnoughStarted) {
			must(t, err)
		}
		return err
	})
}

func TestAFollowerPromotesWithATokenThatTheLeaderHasForgotten(t *testing.T) {
	own := tenet(t)
	for name, leads := range map[string]string{"alike": own, "etcd": server.Etcd(t)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := server.ClusterOf(t, []string{leads, own}, "--auth-token-ttl", "3")
			client := c.ClientFor(t, 1)
			learner := withLearner(t, c, client, server.Options{})
			ctx := metadata.AppendToOutgoingContext(within(t), "token", rootToken(t, client))
			follower := server.RawOf(t, c.Members[1])
			// Asking the leader whether it has forgotten the token would renew it there.
			for end := time.Now().Add(6 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
				_, err := pb.NewKVClient(follower).Range(ctx, &pb.RangeRequest{Key: []byte("k")})
				must(t, err)
			}
			promote(t, func() error {
				_, err := pb.NewClusterClient(follower).MemberPromote(ctx, &pb.MemberPromoteRequest{ID: learner})
				return err
			})
		})
	}
}

func TestAFollowerPromotesForAUserWithACertificate(t *testing.T) {
	own, authority := tenet(t), certs.New(t)
	pair := authority.Issue(t, "root", certs.Holder{CommonName: "root"})
	options := server.Options{Trust: authority.Trust(t, pair), ClientTLS: []string{
		"--cert-file", pair.Cert, "--key-file", pair.Key, "--trusted-ca-file", authority.File, "--client-cert-auth",
	}}
	c := server.ClusterWith(t, []string{own, own}, options)
	client := c.ClientFor(t, 1)
	learner := withLearner(t, c, client, options)
	rootToken(t, client)
	promote(t, func() error {
		_, err := client.MemberPromote(within(t), learner)
		return err
	})
}

func TestALogoutEndsTheTokenOnAllMembers(t *testing.T) {
	own := tenet(t)
	c := server.ClusterOf(t, []string{own, own, etcd(t)})
	token := rootToken(t, c.ClientFor(t, 0))
	post := func(place int, path string) int {
		url := "http://" + c.Members[place].Address() + "/v3/" + path
		request, err := http.NewRequestWithContext(within(t), http.MethodPost, url, strings.NewReader("{}"))
		must(t, err)
		request.Header.Set("Authorization", token)
		answer, err := http.DefaultClient.Do(request)
		must(t, err)
		_, err = io.Copy(io.Discard, answer.Body)
		must(t, errors.Join(err, answer.Body.Close()))
		return answer.StatusCode
	}
	if before, logout := post(1, "auth/user/list"), post(0, "overview/logout"); before != 200 || logout != 200 {
		t.Fatal(before, logout)
	}
	// A restart applies the entry that issued the token again.
	must(t, errors.Join(c.Members[1].Kill(), c.Members[1].Again()))
	for place := range 2 {
		if status := post(place, "auth/user/list"); status != http.StatusUnauthorized {
			t.Errorf("member %d answers with %d", place, status)
		}
	}
	agreeFor(t, c, userOf(t, c, "root", 0, 1, 2), 0, 1, 2)
}
