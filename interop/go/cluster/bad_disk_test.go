package cluster

import (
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
		{"write", "EIO", "0.draft: Input/output error", 2},
		{"fdatasync", "EIO", "0.draft: Input/output error", 2},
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
