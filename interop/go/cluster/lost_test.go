package cluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

// idOf returns the ID of the member at a place, as the other members know it.
func idOf(t *testing.T, c *server.Cluster, client *clientv3.Client, place int) uint64 {
	t.Helper()
	list, err := client.MemberList(within(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, member := range list.Members {
		if member.PeerURLs[0] == c.Members[place].PeerURL() {
			return member.ID
		}
	}
	t.Fatalf("member %d is not in %v", place, list.Members)
	return 0
}

// lose kills a member and removes its data.
func lose(t *testing.T, member *server.Server) {
	t.Helper()
	if err := member.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(member.DataFolder()); err != nil {
		t.Fatal(err)
	}
}

// noRepairs returns the flags with which the server under test repairs nothing.
func noRepairs(t *testing.T) []string {
	if os.Getenv("SERVER") == server.Etcd(t) {
		return nil
	}
	return []string{"--repair=false"}
}

func TestWithoutRepairsAMemberThatLostItsDataMustBeReplaced(t *testing.T) {
	for _, state := range []string{"new", "existing"} {
		t.Run(state, func(t *testing.T) {
			if state == "existing" && filepath.Base(os.Getenv("SERVER")) != "tenet" {
				t.Skip("etcd lets it join")
			}
			c := server.ClusterFor(t, 3)
			client := c.ClientFor(t, 0, 1)
			put(t, client, 20, "before")
			lose(t, c.Members[2])
			c.SetState(2, state, noRepairs(t)...)
			if err := c.Members[2].Launch(); err != nil {
				t.Fatal(err)
			}
			said, err := c.Members[2].EndsByItself()
			if err != nil {
				t.Fatal(err)
			}
			id := idOf(t, c, client, 2)
			if want := fmt.Sprintf("member %x has already been bootstrapped", id); !strings.Contains(said, want) {
				t.Errorf("the output does not contain %q: %s", want, said)
			}
			put(t, client, 20, "meanwhile")

			server.Eventually(t, "not removed", func() error {
				_, err := client.MemberRemove(within(t), id)
				return err
			})
			server.Eventually(t, "not added", func() error {
				_, err := client.MemberAdd(within(t), []string{c.Members[2].PeerURL()})
				return err
			})
			// The rejected start may have left files.
			if err := os.RemoveAll(c.Members[2].DataFolder()); err != nil {
				t.Fatal(err)
			}
			c.SetState(2, "existing")
			if err := c.Members[2].Again(); err != nil {
				t.Fatal(err)
			}
			agree(t, c, 0, 1, 2)
		})
	}
}

// TestLostDataIsNoticedAfterAFullPowerLoss starts the member that lost its data before the others,
// as may happen after a power loss of the whole cluster.
func TestLostDataIsNoticedAfterAFullPowerLoss(t *testing.T) {
	if filepath.Base(os.Getenv("SERVER")) != "tenet" {
		t.Skip("etcd bootstraps a new cluster")
	}
	c := server.ClusterFor(t, 3)
	put(t, c.ClientFor(t), 20, "before")
	old := healed(t, c)[2]
	for _, i := range []int{0, 1} {
		if err := c.Members[i].Kill(); err != nil {
			t.Fatal(err)
		}
	}
	lose(t, c.Members[2])
	if err := c.Members[2].Launch(); err != nil {
		t.Fatal(err)
	}
	for _, i := range []int{0, 1} {
		if err := c.Members[i].Launch(); err != nil {
			t.Fatal(err)
		}
	}
	if healed(t, c)[2] == old {
		t.Error("it has kept its ID")
	}
	wantKeys(t, c.ClientFor(t, 2), "before", 20)
}

func TestMembersOfANewClusterStartInAnyOrder(t *testing.T) {
	binary, err := server.Binary()
	if err != nil {
		t.Fatal(err)
	}
	c := server.Unstarted(t, []string{binary, binary, binary}, server.Options{})
	for i := range c.Members {
		c.SetState(i, "new")
	}
	for _, i := range []int{2, 0} {
		if err := c.Members[i].Launch(); err != nil {
			t.Fatal(err)
		}
	}
	for _, i := range []int{2, 0} {
		if err := c.Members[i].WaitUntilReady(); err != nil {
			t.Fatal(err)
		}
	}
	put(t, c.ClientFor(t, 0, 2), 200, "before")
	// The last member starts long after the others, which have restarted since.
	for _, i := range []int{2, 0} {
		if err := c.Members[i].Kill(); err != nil {
			t.Fatal(err)
		}
		if err := c.Members[i].Launch(); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Members[1].Again(); err != nil {
		t.Fatal(err)
	}
	agree(t, c, 0, 1, 2)
}

func TestForceNewClusterRecoversTheLastMember(t *testing.T) {
	c := server.ClusterFor(t, 3)
	put(t, c.ClientFor(t), 50, "before")
	agree(t, c, 0, 1, 2)
	lose(t, c.Members[0])
	lose(t, c.Members[1])
	if err := c.Members[2].Kill(); err != nil {
		t.Fatal(err)
	}
	c.SetState(2, "new", "--force-new-cluster")
	if err := c.Members[2].Again(); err != nil {
		t.Fatal(err)
	}
	alone := c.ClientFor(t, 2)
	put(t, alone, 10, "alone")
	got, err := alone.Get(within(t), "before", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil || got.Count != 50 {
		t.Fatal(got, err)
	}
	list, err := alone.MemberList(within(t))
	if err != nil || len(list.Members) != 1 {
		t.Fatal(list, err)
	}
	if err := c.Members[2].Kill(); err != nil {
		t.Fatal(err)
	}
	c.SetState(2, "new")
	if err := c.Members[2].Again(); err != nil {
		t.Fatal(err)
	}
	// The result is a normal cluster, which can grow again.
	added, err := alone.MemberAdd(within(t), []string{c.Members[0].PeerURL()})
	if err != nil {
		t.Fatal(err)
	}
	var initial []string
	for _, member := range added.Members {
		name := member.Name
		if member.ID == added.Member.ID {
			name = "m0"
		}
		initial = append(initial, name+"="+member.PeerURLs[0])
	}
	c.SetState(0, "existing", "--initial-cluster", strings.Join(initial, ","))
	if err := c.Members[0].Again(); err != nil {
		t.Fatal(err)
	}
	put(t, c.ClientFor(t, 0), 10, "again")
	agree(t, c, 0, 2)
}

func TestAFlagAllowsMoreLearners(t *testing.T) {
	c := server.ClusterFor(t, 1, "--max-learners", "2")
	client := c.ClientFor(t)
	for i := range 3 {
		_, err := client.MemberAddAsLearner(within(t), []string{fmt.Sprintf("http://127.0.0.1:%d", i+1)})
		if i < 2 && err != nil {
			t.Fatal(err)
		}
		if i == 2 && (err == nil || !strings.Contains(err.Error(), "too many learner members in cluster")) {
			t.Fatalf("a third learner: %v", err)
		}
	}
}

// TestARestartedMemberListsAllMembersOrFails asks a member that cannot know yet what is committed. A
// member that joins would give up on an empty list.
func TestARestartedMemberListsAllMembersOrFails(t *testing.T) {
	c := server.ClusterFor(t, 3)
	put(t, c.ClientFor(t, 0), 1, "last")
	for _, member := range c.Members {
		if err := member.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Members[0].Launch(); err != nil {
		t.Fatal(err)
	}
	var answer *http.Response
	server.Eventually(t, "no response", func() (err error) {
		answer, err = http.Get(c.Members[0].PeerURL() + "/members")
		return err
	})
	defer answer.Body.Close()
	var members []any
	if json.NewDecoder(answer.Body).Decode(&members) == nil && len(members) != 3 {
		t.Errorf("the members are %v", members)
	}
}
