package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tenet.test/interop/server"
)

// TestADirectoryBecomesEtcdsAndOursAgain migrates a data directory to etcd, lets etcd go on with it,
// and takes it over again.
func TestADirectoryBecomesEtcdsAndOursAgain(t *testing.T) {
	tested, real := sides(t)
	if tested.server == real.server {
		t.Skip("etcd has no such command")
	}
	t.Setenv("ETCD_VERIFY", "all")
	ends := map[string]func(*server.Server) error{"stopped": (*server.Server).Stop, "killed": (*server.Server).Kill}
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			wal := filepath.Join(t.TempDir(), "wal")
			s := start(t, tested, t.TempDir(), "--wal-dir", wal)
			fill(t, s)
			addUsers(t, s)
			for range 2 {
				want := contents(t, s)
				if err := end(s); err != nil {
					t.Fatal(err)
				}
				succeed(t, tested.util, "migrate", "--data-dir", s.DataFolder(), "--wal-dir", wal, "--to", "etcd-3.7")
				again := run(t, tested.util, "migrate", "--data-dir", s.DataFolder(), "--wal-dir", wal, "--to", "etcd-3.7")
				if again.code != 1 || !strings.Contains(again.stderr, "this is a data directory of etcd already") {
					t.Error(again)
				}
				become(t, real, s)
				sameText(t, contents(t, s), want)
				goesOn(t, s)
				want = contents(t, s)
				if err := s.Stop(); err != nil {
					t.Fatal(err)
				}
				become(t, tested, s)
				sameText(t, contents(t, s), want)
				goesOn(t, s)
			}
		})
	}
}

// TestClusterGoesBackToEtcd migrates the members of a cluster one by one while it serves.
func TestClusterGoesBackToEtcd(t *testing.T) {
	tested, real := sides(t)
	if tested.server == real.server {
		t.Skip("etcd has no such command")
	}
	c := server.ClusterOf(t, []string{tested.server, tested.server, tested.server})
	fill(t, c.Members[0])
	for at, member := range c.Members {
		if err := member.Stop(); err != nil {
			t.Fatal(err)
		}
		key := fmt.Sprintf("while %d was away", at)
		server.Eventually(t, key, func() error {
			return second(c.ClientFor(t, (at+1)%3).Put(t.Context(), key, "v"))
		})
		older := run(t, tested.util, "migrate", "--data-dir", member.DataFolder(), "--to", "etcd-3.6")
		if older.code != 1 || !strings.Contains(older.stderr, "etcdctl downgrade enable 3.6") {
			t.Error(older)
		}
		succeed(t, tested.util, "migrate", "--data-dir", member.DataFolder(), "--to", "etcd-3.7")
		member.SetBinary(real.server)
		if err := member.Launch(); err != nil {
			t.Fatal(err)
		}
		server.Eventually(t, "all members have the same hash", func() error { return sameHashes(t, c, c.Members) })
	}
}

func sameText(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

// TestEtcdutlOnDirectoriesOfEtcd compares the commands of both tools on the same directories.
func TestEtcdutlOnDirectoriesOfEtcd(t *testing.T) {
	tested, real := sides(t)
	s := start(t, real, t.TempDir())
	fill(t, s)
	want := contents(t, s)
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	copied := func() string { return filepath.Join(copyOf(t, s.Folder()), "data") }
	ours, theirs := copied(), copied()
	for _, line := range []string{
		"hashkv DATA/member/snap/db",
		"hashkv DATA/member/snap/db -w json",
		"hashkv DATA/member/snap/db -w fields",
		"hashkv DATA/member/snap/db -w table --rev 500",
		"hashkv DATA/member/snap/db --rev 10",
		"hashkv DATA/member/snap/db --rev 100000",
		"hashkv DATA/member/snap/db -w protobuf",
		"hashkv DATA/nothing",
		"defrag --data-dir DATA",
		"defrag --data-dir DATA/nothing",
		"hashkv DATA/member/snap/db",
		"migrate --data-dir DATA --target-version 3.6",
		"migrate --data-dir DATA --target-version 3.6",
		"migrate --data-dir DATA --target-version 3.5",
		"migrate --data-dir DATA --target-version 3.7",
		"migrate --data-dir DATA --target-version 3.8",
		"migrate --data-dir DATA --target-version 3.4",
		"migrate --data-dir DATA --target-version 3",
		"migrate --data-dir DATA --target-version a.b",
		"migrate --data-dir DATA/nothing --target-version 3.6",
	} {
		with := func(tool []string, folder string) string {
			result := run(t, tool, strings.Fields(strings.ReplaceAll(line, "DATA", folder))...)
			return fmt.Sprintf("%d\n%s\n%s", result.code, result.stdout, strings.ReplaceAll(told(result.stderr), folder, "DATA"))
		}
		if got, want := with(tested.util, ours), with(real.util, theirs); got != want {
			t.Errorf("%s\ngot:  %s\nwant: %s", line, got, want)
		}
	}
	for _, folder := range []string{ours, theirs} {
		own := t.TempDir()
		if err := os.Rename(folder, filepath.Join(own, "data")); err != nil {
			t.Fatal(err)
		}
		sameText(t, contents(t, start(t, real, own)), want)
	}
}

// told returns the messages on standard error, without times, places and what bbolt says.
func told(stderr string) string {
	var lines []string
	for line := range strings.SplitSeq(stderr, "\n") {
		parts := strings.Split(line, "\t")
		switch {
		case len(parts) == 1:
			lines = append(lines, line)
		case parts[2] != "bbolt":
			lines = append(lines, parts[1]+" "+parts[3])
		}
	}
	return strings.Join(lines, "\n")
}
