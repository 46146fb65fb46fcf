package backup

import (
	"path/filepath"
	"testing"

	"tenet.test/interop/server"
)

// TestASnapshotBecomesAClusterOfThree restores a snapshot of one server into three members of the
// other: the recovery after a lost quorum.
func TestASnapshotBecomesAClusterOfThree(t *testing.T) {
	tested, real := sides(t)
	first := start(t, tested, t.TempDir())
	fill(t, first)
	snapshot := save(t, tested.ctl, first)
	for _, of := range []side{tested, real} {
		t.Run(of.name, func(t *testing.T) {
			c := server.Unstarted(t, []string{of.server, of.server, of.server},
				server.Options{Flags: []string{"--initial-cluster-token", "restored"}})
			for i, member := range c.Members {
				succeed(t, of.util, "snapshot", "restore", snapshot, "--bump-revision", "0",
					"--data-dir", member.DataFolder(),
					"--name", c.Name(i),
					"--initial-cluster", c.InitialCluster(),
					"--initial-cluster-token", "restored",
					"--initial-advertise-peer-urls", member.PeerURL())
				if found, err := filepath.Glob(filepath.Join(member.DataFolder(), "member", "wal", "*.wal")); err != nil || len(found) != 1 {
					t.Fatal(found, err)
				}
			}
			if err := c.Start(); err != nil {
				t.Fatal(err)
			}
			for _, member := range c.Members {
				sameContents(t, member, first)
			}
			// All three are members of one cluster.
			client := c.ClientFor(t, 0)
			if _, err := client.Put(t.Context(), "after", "v"); err != nil {
				t.Fatal(err)
			}
			got, err := c.ClientFor(t, 2).Get(t.Context(), "after")
			if err != nil || len(got.Kvs) != 1 {
				t.Fatal(got, err)
			}
			list, err := client.MemberList(t.Context())
			if err != nil || len(list.Members) != 3 {
				t.Fatal(list, err)
			}
		})
	}
}
