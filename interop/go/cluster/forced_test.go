package cluster

import (
	"errors"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

const force = "--force-new-cluster"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// tenet returns the server under test, and skips a test of what etcd does not promise.
func tenet(t *testing.T) string {
	t.Helper()
	binary, err := server.Binary()
	must(t, err)
	if binary == server.Etcd(t) {
		t.Skip("etcd does not promise this")
	}
	return binary
}

func wantKeys(t *testing.T, client *clientv3.Client, prefix string, count int64) {
	t.Helper()
	got, err := client.Get(within(t), prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil || got.Count != count {
		t.Fatalf("want %d keys with %q: %v, %v", count, prefix, got, err)
	}
}

func wantMembers(t *testing.T, client *clientv3.Client, count int) {
	t.Helper()
	list, err := client.MemberList(within(t))
	if err != nil || len(list.Members) != count {
		t.Fatalf("want %d members: %v, %v", count, list, err)
	}
}

// refusesForce starts the first member with the flag, which must end with these words.
func refusesForce(t *testing.T, c *server.Cluster, words string) {
	t.Helper()
	c.SetState(0, "new", force)
	if err := c.Members[0].Again(); err == nil || !strings.Contains(c.Members[0].Log(), words) {
		t.Fatalf("want a refusal with %q: %v", words, err)
	}
}

func TestALeftoverForceFlagIsRefusedWhileTheOthersCanGoOn(t *testing.T) {
	own := tenet(t)
	for name, others := range map[string]string{"alike": own, "etcd": server.Etcd(t)} {
		t.Run(name, func(t *testing.T) {
			c := server.ClusterOf(t, []string{own, others, others})
			must(t, c.Members[0].Stop())
			leader(t, c, 1, 2)
			put(t, c.ClientFor(t, 1, 2), 5, "meanwhile")
			refusesForce(t, c, "its cluster has a leader")
			must(t, c.Members[2].Kill())
			refusesForce(t, c, "make a quorum with this one")

			c.SetState(0, "new")
			must(t, c.Members[0].Again())
			wantKeys(t, c.ClientFor(t, 0), "meanwhile", 5)
			wantMembers(t, c.ClientFor(t, 0), 3)
		})
	}
}

func TestAMajorityDoesNotObeyAForcedMember(t *testing.T) {
	tenet(t)
	c := server.ClusterFor(t, 3)
	must(t, c.Members[0].Stop())
	leader(t, c, 1, 2)
	put(t, c.ClientFor(t, 1, 2), 5, "meanwhile")
	must(t, errors.Join(c.Members[1].Kill(), c.Members[2].Kill()))
	c.SetState(0, "new", force)
	must(t, c.Members[0].Again())
	// The first is alone with the forced one for a while.
	for _, member := range c.Members[1:] {
		must(t, member.Launch())
		server.Eventually(t, "no warning", func() error {
			if !strings.Contains(member.Log(), "but no quorum does") {
				return errors.New(member.LogTail())
			}
			return nil
		})
	}
	leader(t, c, 1, 2)
	put(t, c.ClientFor(t, 1, 2), 5, "after")
	wantKeys(t, c.ClientFor(t, 1), "meanwhile", 5)
}

func TestTheForceFlagActsOnce(t *testing.T) {
	binary := tenet(t)
	c := server.ClusterFor(t, 1)
	first, client := c.Members[0], c.ClientFor(t, 0)
	restart := func(members int, flags ...string) {
		t.Helper()
		must(t, first.Kill())
		c.SetState(0, "new", flags...)
		must(t, first.Again())
		wantMembers(t, client, members)
	}
	restart(1, force)
	// It never runs, so it cannot object.
	_, err := client.MemberAddAsLearner(within(t), []string{c.Prepare(t, binary).PeerURL()})
	must(t, err)
	restart(2, force)
	restart(2)
	restart(1, force)
}
