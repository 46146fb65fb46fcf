package cluster

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

// recovers runs "tenet recover" with an input. It must print these words, and succeed or not.
func recovers(t *testing.T, input string, succeeds bool, words string, args ...string) {
	t.Helper()
	command := exec.Command(tenet(t), append([]string{"recover", "--timeout", "1m"}, args...)...)
	command.Stdin = strings.NewReader(input)
	said, err := command.CombinedOutput()
	if (err == nil) != succeeds || !strings.Contains(string(said), words) {
		t.Fatalf("want %q: %v: %s", words, err, said)
	}
}

func withoutLeader(t *testing.T, members ...*server.Server) {
	t.Helper()
	for _, member := range members {
		server.Eventually(t, "it has a leader", func() error { return hasMetric(member, "etcd_server_has_leader 0") })
	}
}

func TestRunningSurvivorsRecoverWithTheNewestDataAndFenceTheRest(t *testing.T) {
	tenet(t)
	c := server.ClusterFor(t, 5)
	put(t, c.ClientFor(t), 50, "before")
	rootToken(t, c.ClientFor(t))
	behind, best := c.Members[0], c.Members[1]
	recovers(t, "recover\n", false, "has a leader", behind.PeerURL())
	must(t, behind.Stop())
	root := userOf(t, c, "root", 1)
	put(t, root, 20, "newest")
	watch := root.Watch(within(t), "before", clientv3.WithCreatedNotify())
	<-watch
	must(t, errors.Join(c.Members[2].Kill(), c.Members[3].Kill(), c.Members[4].Kill()))
	withoutLeader(t, best)
	// The leader may have been lost with the others, or not. This one must not catch up.
	must(t, behind.Launch())
	withoutLeader(t, behind)

	recovers(t, "yes\n", false, "Nothing was changed", behind.PeerURL())
	recovers(t, "recover\n", true, "The best survivor is m1", behind.PeerURL())
	root = userOf(t, c, "root", 0)
	healedFor(t, c, root, 0, 1)
	wantKeys(t, root, "newest", 20)
	if ended := <-watch; ended.Err() == nil {
		t.Errorf("the watch goes on: %v", ended)
	}
	recovers(t, "", true, "nothing is changed", behind.PeerURL())
	refuses(t, c.Members[2], "permanently removed")
	healedFor(t, c, root, 0, 1)
}

func TestASurvivorWithoutDataIsNoPartOfAQuorumAndRejoins(t *testing.T) {
	c := filled(t)
	must(t, c.Members[2].Kill())
	lose(t, c.Members[1])
	must(t, c.Members[1].Launch())
	says(t, c.Members[1], "no leader answers")
	withoutLeader(t, c.Members[0])
	recovers(t, "", true, "Voters: m0, m1.", "--yes", c.Members[0].PeerURL())
	wantKeys(t, c.ClientFor(t, 1), "before", 120)
}

func TestAStoppedSurvivorIsRecoveredAlsoFromEtcdsDirectory(t *testing.T) {
	own := tenet(t)
	for _, program := range []string{own, server.Etcd(t)} {
		t.Run(filepath.Base(program), func(t *testing.T) {
			c := server.ClusterOf(t, []string{program, program, program})
			put(t, c.ClientFor(t, 0), 50, "before")
			survivor := c.Members[0]
			for _, member := range c.Members {
				must(t, member.Kill())
			}
			report, err := exec.Command(own, "util", "inspect", "-w", "json", c.Members[1].DataFolder()).Output()
			file := filepath.Join(t.TempDir(), "m1.json")
			must(t, errors.Join(err, os.WriteFile(file, report, 0o600)))
			recovers(t, "", false, "which is a quorum", "--yes", survivor.DataFolder(), file)
			for range 2 {
				recovers(t, "", true, "Now start m0", "--yes", survivor.DataFolder())
			}
			survivor.SetBinary(own)
			must(t, survivor.Again())
			recovers(t, "", true, "Voters: m0.", survivor.PeerURL())
			wantKeys(t, c.ClientFor(t, 0), "before", 50)
			must(t, errors.Join(joining(t, c, "m1").Launch(), survivor.Kill(), survivor.Launch()))
			healed(t, c, 0, 3)
		})
	}
}

func TestAnOrderLapsesIfTheQuorumReturns(t *testing.T) {
	c := filled(t)
	ids := healed(t, c)
	for _, member := range c.Members {
		must(t, member.Kill())
	}
	recovers(t, "", true, "Now start m0", "--yes", c.Members[0].DataFolder())
	launch(t, c, 1, 2)
	launch(t, c, 0)
	says(t, c.Members[0], "it has a quorum again")
	if healed(t, c)[1] != ids[1] {
		t.Error("a member was replaced")
	}
}
