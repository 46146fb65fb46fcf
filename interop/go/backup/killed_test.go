package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tenet.test/interop/server"
)

// atEachStep calls try with commands that run a program and kill it before its first sync or change
// of a name, before its second, and so on. try returns whether the program was killed.
func atEachStep(t *testing.T, try func(t *testing.T, killer []string) bool) {
	kills := 0
	for _, call := range []string{"fsync", "fdatasync", "/^rename", "/^link"} {
		for step, killed := 1, true; killed; step++ {
			killed = false
			t.Run(fmt.Sprint(strings.TrimPrefix(call, "/^"), " ", step), func(t *testing.T) {
				inject := fmt.Sprintf("inject=%s:signal=KILL:when=%d", call, step)
				if killed = try(t, []string{"strace", "-D", "-f", "-qq", "-o", os.DevNull, "-e", "trace=" + call, "-e", inject}); killed {
					kills++
				}
			})
			if step == 100 {
				t.Fatal("the program never gets to its end")
			}
		}
	}
	if kills < 3 {
		t.Errorf("it was killed only %d times", kills)
	}
}

// whole checks that the tested server has everything on a folder, and etcd everything or no start.
func whole(t *testing.T, folder, want string) {
	t.Helper()
	tested, real := sides(t)
	quick := []string{"--heartbeat-interval", "10", "--election-timeout", "100"}
	s, err := server.Start(server.Options{Binary: real.server, Folder: copyOf(t, folder), Flags: quick})
	defer s.Close()
	if err == nil {
		sameText(t, contents(t, s), want)
	} else if !strings.Contains(s.Log(), "invalid database") {
		t.Error(err)
	}
	sameText(t, contents(t, start(t, tested, folder)), want)
}

func TestATakeoverIsKilledAtEachStep(t *testing.T) {
	tested, real := sides(t)
	if tested.server == real.server {
		t.Skip("there is nothing to take over")
	}
	original, want := stopped(t, real)
	atEachStep(t, func(t *testing.T, killer []string) bool {
		folder := copyOf(t, original)
		s, err := server.Start(server.Options{Binary: tested.server, Folder: folder, Wrap: killer})
		s.Close()
		if err != nil && !strings.Contains(err.Error(), "signal: killed") {
			t.Fatal(err)
		}
		whole(t, folder, want)
		if exists(folder, "data/member/takeover.tmp") {
			t.Error("the drafts of the takeover are still there")
		}
		return err != nil
	})
}

func exists(parts ...string) bool {
	_, err := os.Stat(filepath.Join(parts...))
	return err == nil
}

func TestARestoreIsKilledAtEachStepAndRunAgain(t *testing.T) {
	tested, real := sides(t)
	if tested.server == real.server {
		t.Skip("etcdutl rejects what it has left")
	}
	first := start(t, real, t.TempDir())
	fill(t, first)
	snapshot := save(t, real.ctl, first)
	want := contents(t, start(t, tested, restore(t, tested, snapshot)))
	atEachStep(t, func(t *testing.T, killer []string) bool {
		folder := t.TempDir()
		args := []string{"snapshot", "restore", snapshot, "--bump-revision", "0", "--data-dir", filepath.Join(folder, "data")}
		result := run(t, slices.Concat(killer, tested.util), args...)
		if result.code > 0 {
			t.Fatal(result)
		}
		if !exists(folder, "data/member") {
			succeed(t, tested.util, args...)
		}
		sameText(t, contents(t, start(t, tested, folder)), want)
		return result.code != 0
	})
}

func TestAMigrationIsKilledAtEachStep(t *testing.T) {
	tested, real := sides(t)
	if tested.server == real.server {
		t.Skip("etcd has no such command")
	}
	original, want := stopped(t, tested)
	atEachStep(t, func(t *testing.T, killer []string) bool {
		folder := copyOf(t, original)
		result := run(t, slices.Concat(killer, tested.util), "migrate", "--data-dir", filepath.Join(folder, "data"), "--to", "etcd-3.7")
		if result.code > 0 {
			t.Fatal(result)
		}
		whole(t, folder, want)
		return result.code != 0
	})
}
