package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tenet.test/interop/server"
)

// TestANewMemberCatchesUpAlthoughItsDiskFails lets calls fail on the first file for the values of a
// snapshot. A member must not install values that its disk may have lost.
func TestANewMemberCatchesUpAlthoughItsDiskFails(t *testing.T) {
	for _, fault := range []struct {
		call, error, logged string
		snapshots           int
	}{
		{"write", "EIO", "write member/store/0.draft: Input/output error", 2},
		{"fdatasync", "EIO", "sync member/store/0.draft: Input/output error", 2},
		{"fallocate", "ENOSPC", "they will be copied", 1},
	} {
		t.Run(fault.call, func(t *testing.T) {
			c := server.ClusterFor(t, 1, "--snapshot-count", "10", "--snapshot-catchup-entries", "5")
			first, client := c.Members[0], c.ClientFor(t, 0)
			if first.Program() == server.Etcd(t) {
				t.Skip("etcd has no such files")
			}
			put(t, client, 100, "missed")
			draft := filepath.Join(filepath.Dir(first.Folder()), c.Name(1), "data/member/store/0.draft")
			added := c.PrepareWith(t, first.Program(), server.Options{Wrap: []string{
				"strace", "-D", "-f", "-qq", "-o", os.DevNull, "-P", draft,
				"-e", "trace=" + fault.call, "-e", "inject=" + fault.call + ":error=" + fault.error,
			}})
			learner, err := client.MemberAddAsLearner(within(t), []string{added.PeerURL()})
			if err != nil {
				t.Fatal(err)
			}
			c.LaunchAdded(t)
			server.Eventually(t, "not promoted", func() error {
				_, err := client.MemberPromote(within(t), learner.Member.ID)
				return err
			})
			if err := added.WaitUntilReady(); err != nil {
				t.Fatal(err)
			}
			log := added.Log()
			if !strings.Contains(log, fault.logged) ||
				strings.Count(log, `"receiving database snapshot"`) != fault.snapshots {
				t.Errorf("want %q and %d snapshots in the log:\n%s", fault.logged, fault.snapshots, log)
			}
			agree(t, c, 0, 1)
		})
	}
}

// TestANewMemberWhoseDiskIsTooSmallDoesNotStopTheCluster sends it a snapshot in each form. It must
// neither raise NOSPACE, nor keep in memory what does not fit.
func TestANewMemberWhoseDiskIsTooSmallDoesNotStopTheCluster(t *testing.T) {
	for _, leader := range []string{"tested", "etcd"} {
		t.Run(leader, func(t *testing.T) {
			program, err := server.Binary()
			if err != nil {
				t.Fatal(err)
			}
			if program == server.Etcd(t) {
				t.Skip("etcd fills its disk")
			}
			first := map[string]string{"tested": program, "etcd": server.Etcd(t)}[leader]
			c := server.ClusterOf(t, []string{first}, "--snapshot-count", "10", "--snapshot-catchup-entries", "5")
			client, value := c.ClientFor(t, 0), strings.Repeat("v", 1<<20)
			for i := range 280 {
				if _, err := client.Put(within(t), fmt.Sprint(i), value); err != nil {
					t.Fatal(err)
				}
			}
			data := filepath.Join(filepath.Dir(c.Members[0].Folder()), c.Name(1), "data")
			added := c.PrepareWith(t, program, server.Options{Wrap: []string{
				"unshare", "--user", "--map-root-user", "--mount", "sh", "-c",
				`mkdir -p "$0" && mount -t tmpfs -o size=160m,mode=700 tmpfs "$0" && exec "$@"`, data,
			}})
			if _, err := client.MemberAddAsLearner(within(t), []string{added.PeerURL()}); err != nil {
				t.Fatal(err)
			}
			c.LaunchAdded(t)
			server.Eventually(t, "too few snapshots were rejected", func() error {
				if log := added.Log(); strings.Count(log, "no space left but the reserve") < 3 {
					return errors.New(log)
				}
				return nil
			})
			if log := added.Log(); strings.Contains(log, "disk space is low") {
				t.Errorf("the snapshot has taken the reserve:\n%s", log)
			}
			put(t, client, 1, "later")
		})
	}
}
