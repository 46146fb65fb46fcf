package backup

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

// become starts another program on the data and the addresses of a server that has ended.
func become(t *testing.T, of side, ended *server.Server) {
	t.Helper()
	ended.SetBinary(of.server)
	if err := ended.Again(); err != nil {
		t.Fatal(err)
	}
}

// refused checks that etcd does not start on the data directory of a server that has ended.
func refused(t *testing.T, real side, ended *server.Server) {
	t.Helper()
	ended.SetBinary(real.server)
	if err := ended.Launch(); err != nil {
		t.Fatal(err)
	}
	log, err := ended.EndsByItself()
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(log, "invalid database") {
		t.Errorf("etcd has ended for another reason: %s", log)
	}
}

func TestEtcdsDirectoryIsTakenOver(t *testing.T) {
	tested, real := sides(t)
	ends := map[string]func(*server.Server) error{"stopped": (*server.Server).Stop, "killed": (*server.Server).Kill}
	for _, end := range []string{"stopped", "killed"} {
		for _, separate := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, separate log %v", end, separate), func(t *testing.T) {
				var flags []string
				if separate {
					flags = []string{"--wal-dir", filepath.Join(t.TempDir(), "wal")}
				}
				s := start(t, real, t.TempDir(), flags...)
				fill(t, s)
				addUsers(t, s)
				want := contents(t, s)
				if err := ends[end](s); err != nil {
					t.Fatal(err)
				}
				become(t, tested, s)
				if got := contents(t, s); got != want {
					t.Errorf("got:\n%s\nwant:\n%s", got, want)
				}
				goesOn(t, s)
				want = contents(t, s)
				if err := s.Kill(); err != nil {
					t.Fatal(err)
				}
				if tested.server != real.server {
					refused(t, real, s)
				}
				become(t, tested, s)
				if got := contents(t, s); got != want {
					t.Errorf("after a restart, got:\n%s\nwant:\n%s", got, want)
				}
			})
		}
	}
}

func addUsers(t *testing.T, s *server.Server) {
	t.Helper()
	client := server.ClientOf(t, s)
	for _, err := range []error{
		second(client.RoleAdd(t.Context(), "reader")),
		second(client.RoleGrantPermission(t.Context(), "reader", "key/", "key0", clientv3.PermissionType(clientv3.PermRead))),
		second(client.UserAdd(t.Context(), "alice", "secret")),
		second(client.UserGrantRole(t.Context(), "alice", "reader")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func second[T any](_ T, err error) error { return err }

// TestRestoredByEtcdutlAndTakenOver runs the usual restore procedure, whose tool is etcdutl.
func TestRestoredByEtcdutlAndTakenOver(t *testing.T) {
	tested, real := sides(t)
	first := start(t, real, t.TempDir())
	fill(t, first)
	snapshot := save(t, real.ctl, first)
	for _, flags := range [][]string{nil, {"--bump-revision", "1000000", "--mark-compacted"}} {
		t.Run(strings.Join(flags, " "), func(t *testing.T) {
			want := contents(t, start(t, real, restore(t, real, snapshot, flags...)))
			got := start(t, tested, restore(t, real, snapshot, flags...))
			if got := contents(t, got); got != want {
				t.Errorf("got:\n%s\nwant:\n%s", got, want)
			}
			goesOn(t, got)
		})
	}
}

// TestMembersOfAClusterAreTakenOver replaces etcd by the tested server on the data of each member,
// one by one. One of them is a learner.
func TestMembersOfAClusterAreTakenOver(t *testing.T) {
	tested, real := sides(t)
	c := server.ClusterOf(t, []string{real.server, real.server, real.server})
	fill(t, c.Members[0])
	learner := c.Prepare(t, real.server)
	// etcd refuses until its members have been connected for some seconds.
	server.Eventually(t, "a learner is added", func() error {
		return second(c.ClientFor(t, 0).MemberAddAsLearner(t.Context(), []string{learner.PeerURL()}))
	})
	c.LaunchAdded(t)
	server.Eventually(t, "the learner serves", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		return second(c.ClientFor(t, 3).Get(ctx, "key", clientv3.WithSerializable()))
	})
	for at, member := range c.Members {
		if err := member.Kill(); err != nil {
			t.Fatal(err)
		}
		key := fmt.Sprintf("while %d was away", at)
		// The first attempt fails if that was the leader.
		server.Eventually(t, key, func() error {
			return second(c.ClientFor(t, (at+1)%3).Put(t.Context(), key, "v"))
		})
		member.SetBinary(tested.server)
		if err := member.Launch(); err != nil {
			t.Fatal(err)
		}
		server.Eventually(t, "the voters have the same hash", func() error { return sameHashes(t, c, c.Members[:3]) })
	}
	// A learner answers no request for its hash.
	list, err := c.ClientFor(t, 0).MemberList(t.Context())
	if err != nil || len(list.Members) != 4 {
		t.Fatal(list, err)
	}
	for _, member := range list.Members {
		if member.IsLearner {
			server.Eventually(t, "the learner is promoted", func() error {
				return second(c.ClientFor(t, 0).MemberPromote(t.Context(), member.ID))
			})
		}
	}
	server.Eventually(t, "all members have the same hash", func() error { return sameHashes(t, c, c.Members) })
}

func sameHashes(t *testing.T, c *server.Cluster, members []*server.Server) error {
	client := c.ClientFor(t)
	var first *clientv3.HashKVResponse
	for _, member := range members {
		hash, err := client.HashKV(t.Context(), member.Endpoint(), 0)
		if err != nil {
			return err
		}
		if first == nil {
			first = hash
		}
		if hash.Hash != first.Hash || hash.Header.Revision != first.Header.Revision {
			return fmt.Errorf("%v and %v", first, hash)
		}
	}
	return nil
}

// TestOlderVersions takes over the directories of etcd 3.5 and 3.6, and gives them back. OLDER has the
// paths of the programs, whose names end with their version.
func TestOlderVersions(t *testing.T) {
	tested, real := sides(t)
	older := strings.Fields(os.Getenv("OLDER"))
	if len(older) == 0 {
		t.Skip("OLDER is not set: set it to the paths of etcd-3.5.X and etcd-3.6.X")
	}
	for _, path := range older {
		version := strings.TrimPrefix(filepath.Base(path), "etcd-")
		t.Run(version, func(t *testing.T) {
			s := start(t, side{name: version, server: path}, t.TempDir(), "--snapshot-count", "200")
			fill(t, s)
			addUsers(t, s)
			want := contents(t, s)
			if err := s.Kill(); err != nil {
				t.Fatal(err)
			}
			become(t, tested, s)
			sameText(t, contents(t, s), want)
			goesOn(t, s)
			if tested.server == real.server {
				return
			}
			want = contents(t, s)
			if err := s.Stop(); err != nil {
				t.Fatal(err)
			}
			succeed(t, tested.util, "migrate", "--data-dir", s.DataFolder(), "--to", "etcd-"+version[:strings.LastIndex(version, ".")])
			become(t, side{server: path}, s)
			sameText(t, contents(t, s), want)
			goesOn(t, s)
		})
	}
}

// TestAnOlderMemberGetsASnapshot lets a member of etcd 3.5 or 3.6 fall so far behind that the tested
// leader sends it a snapshot.
func TestAnOlderMemberGetsASnapshot(t *testing.T) {
	tested, _ := sides(t)
	for path := range strings.FieldsSeq(os.Getenv("OLDER")) {
		t.Run(filepath.Base(path), func(t *testing.T) {
			c := server.Unstarted(t, []string{path, tested.server, tested.server}, server.Options{})
			for at := 1; at < 3; at++ {
				c.SetState(at, "new", "--snapshot-count", "50", "--snapshot-catchup-entries", "10")
			}
			if err := c.Start(); err != nil {
				t.Fatal(err)
			}
			older := c.Members[0]
			if err := older.Kill(); err != nil {
				t.Fatal(err)
			}
			server.Eventually(t, "the others go on", func() error {
				return second(c.ClientFor(t, 1).Put(t.Context(), "goes", "on"))
			})
			fill(t, c.Members[1])
			if err := older.Again(); err != nil {
				t.Fatal(err)
			}
			server.Eventually(t, "all members have the same hash", func() error { return sameHashes(t, c, c.Members) })
			if !strings.Contains(older.Log(), "applied snapshot") {
				t.Error("no snapshot was sent")
			}
			// etcd looks at the version of its database only when it starts.
			must(t, older.Stop())
			must(t, older.Again())
		})
	}
}
