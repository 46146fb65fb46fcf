package cluster

import (
	"errors"
	"os"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/certs"
	"tenet.test/interop/server"
)

// joining prepares a process that joins by the first member.
func joining(t *testing.T, c *server.Cluster, name string, flags ...string) *server.Server {
	t.Helper()
	member := c.Prepare(t, tenet(t))
	c.SetFlags(len(c.Members)-1, append(flags, "--name", name, "--join", c.Members[0].PeerURL())...)
	return member
}

func TestMembersJoinAtOnceWithAPeerCertificate(t *testing.T) {
	authority, other := certs.New(t), certs.New(t)
	issue := func(by *certs.Authority) []string {
		return peerFlags(authority, by.Issue(t, "member", certs.Holder{CommonName: "member"}))
	}
	c := server.ClusterWith(t, []string{tenet(t)}, server.Options{PeerTLS: issue(authority)})
	put(t, c.ClientFor(t), 50, "before")
	rootToken(t, c.ClientFor(t))
	must(t, errors.Join(joining(t, c, "m1").Launch(), joining(t, c, "m2").Launch()))
	healedFor(t, c, userOf(t, c, "root", 0))

	stranger := c.PrepareWith(t, tenet(t), server.Options{PeerTLS: issue(other)})
	c.SetFlags(3, "--name", "m3", "--join", c.Members[0].PeerURL())
	must(t, stranger.Launch())
	says(t, stranger, "waiting: ")
	wantMembers(t, userOf(t, c, "root", 0), 3)
}

func TestWithUsersAndWithoutCertificatesAJoinNeedsATokenFromRoot(t *testing.T) {
	c := filled(t)
	addUser(t, c.ClientFor(t), "user")
	rootToken(t, c.ClientFor(t))
	if said, err := ctl(c.Members[0], "--user", "user:user", "member", "token"); err == nil {
		t.Errorf("another user gets a token: %s", said)
	}
	follower := c.Members[1]
	token, err := ctl(follower, "--user", "root:root", "member", "token")
	must(t, err)
	member := joining(t, c, "m3")
	refuses(t, member, "no right to join")
	flags := []string{"--name", "m3", "--join", c.Members[0].PeerURL(), "--join-token"}
	c.SetFlags(3, append(flags, "join-mistyped")...)
	refuses(t, member, "unknown or has expired")
	c.SetFlags(3, append(flags, strings.TrimSpace(token))...)
	must(t, member.Launch())
	healedFor(t, c, userOf(t, c, "root", 0))
	if strings.Contains(member.Log()+follower.Log(), strings.TrimSpace(token)) {
		t.Error("the token is in a log")
	}
	// A member needs no token for its own place.
	c.SetFlags(3, flags[:4]...)
	lose(t, member)
	must(t, member.Launch())
	healedFor(t, c, userOf(t, c, "root", 0))
}

func TestTwinsStrangersAndRemovedMembersStayOut(t *testing.T) {
	c := filled(t)
	ids := healed(t, c)
	twin := joining(t, c, "m1")
	refuses(t, twin, "is that of member")

	// It claims the URL of the living member too.
	c.SetFlags(3, "--name", "m1", "--join", c.Members[0].PeerURL(), "--initial-advertise-peer-urls", c.Members[1].PeerURL())
	refuses(t, twin, "another process answers")

	must(t, errors.Join(c.Members[1].Stop(), os.RemoveAll(twin.DataFolder())))
	must(t, errors.Join(os.CopyFS(twin.DataFolder(), os.DirFS(c.Members[1].DataFolder())), c.Members[1].Again()))
	c.SetFlags(3, "--name", "m1")
	refuses(t, twin, "or a copy of it")

	stranger := server.ClusterFor(t, 1)
	must(t, stranger.Members[0].Stop())
	stranger.SetFlags(0, "--name", "stranger", "--join", c.Members[0].PeerURL())
	must(t, stranger.Members[0].Again())
	wantMembers(t, stranger.ClientFor(t), 1)
	if now := healed(t, c, 0, 1, 2); now[1] != ids[1] {
		t.Error("the living member was replaced")
	}

	must(t, c.Members[2].Stop())
	server.Eventually(t, "not removed", func() error {
		_, err := c.ClientFor(t, 0).MemberRemove(within(t), ids[2])
		return err
	})
	refuses(t, c.Members[2], "permanently removed")
	must(t, os.RemoveAll(c.Members[2].DataFolder()))
	refuses(t, c.Members[2], "permanently removed")
	healed(t, c, 0, 1)
}

func TestAMachineThatIsGoneIsReplacedByOneCommand(t *testing.T) {
	c := filled(t)
	next := c.Prepare(t, tenet(t))
	replace := []string{"member", "replace", "m2", "--peer-urls", next.PeerURL()}
	if said, err := ctl(c.Members[0], replace...); err == nil || !strings.Contains(said, "still answers") {
		t.Errorf("a living member is replaced: %s", said)
	}
	must(t, c.Members[2].Kill())
	var said string
	server.Eventually(t, "not replaced", func() (err error) {
		said, err = ctl(c.Members[0], replace...)
		return err
	})
	flags := strings.ReplaceAll(said[strings.Index(said, "--name="):], "'", "")
	c.SetFlags(3, strings.Fields(flags)...)
	must(t, next.Launch())
	healed(t, c, 0, 1, 3)
	refuses(t, c.Members[2], "permanently removed")
}

func TestALearnerIsAReadReplicaIfAskedTo(t *testing.T) {
	c := filled(t)
	voter, learner := c.ClientFor(t, 0), c.Prepare(t, tenet(t))
	server.Eventually(t, "not added", func() error {
		_, err := voter.MemberAddAsLearner(within(t), []string{learner.PeerURL()})
		return err
	})
	c.SetFlags(3, "--name", "m3", "--join", c.Members[0].PeerURL(), "--learner-reads")
	must(t, learner.Launch())
	says(t, learner, "ready to serve client requests")
	replica := c.ClientFor(t, 3)
	events := replica.Watch(within(t), "after", clientv3.WithPrefix(), clientv3.WithRev(1))
	for count := range 30 {
		put(t, voter, count+1, "after")
		wantKeys(t, replica, "after", int64(count+1))
	}
	if first := <-events; len(first.Events) == 0 {
		t.Errorf("the watch: %v", first.Err())
	}
	if said, err := ctl(learner, "put", "k", "v"); err == nil || !strings.Contains(said, "learner") {
		t.Errorf("a write: %s", said)
	}
	if status, err := voter.Status(within(t), learner.Endpoint()); err != nil || !status.IsLearner {
		t.Errorf("it was promoted: %v", err)
	}
}
