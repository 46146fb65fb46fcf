package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/faults"
	"tenet.test/interop/server"
)

// filled starts three members that have every kind of file, and checks them every second.
func filled(t *testing.T, flags ...string) *server.Cluster {
	t.Helper()
	tenet(t)
	c := server.ClusterFor(t, 3, append(flags, "--snapshot-count", "50", "--scrub-interval", "1s")...)
	put(t, c.ClientFor(t), 120, "before")
	agree(t, c, 0, 1, 2)
	return c
}

func says(t *testing.T, member *server.Server, words string) {
	t.Helper()
	server.Eventually(t, "not in the log", func() error {
		return contains(filepath.Join(member.Folder(), "log"), words)
	})
}

// refuses starts a member, which must exit with these words.
func refuses(t *testing.T, member *server.Server, words string) {
	t.Helper()
	before := len(member.Log())
	must(t, member.Launch())
	said, err := member.EndsByItself()
	if err != nil || !strings.Contains(said[before:], words) {
		t.Fatalf("want an exit with %q: %v: %s", words, err, member.LogTail())
	}
}

// healed waits until the members at these places, or all, are the only ones, vote and agree. It returns
// their IDs by place.
func healed(t *testing.T, c *server.Cluster, places ...int) map[int]uint64 {
	t.Helper()
	return healedFor(t, c, c.ClientFor(t, places...), places...)
}

func healedFor(t *testing.T, c *server.Cluster, client *clientv3.Client, places ...int) map[int]uint64 {
	t.Helper()
	if places == nil {
		for at := range c.Members {
			places = append(places, at)
		}
	}
	ids := map[int]uint64{}
	server.Eventually(t, "not all vote", func() error {
		ctx, cancel := context.WithTimeout(within(t), soon)
		defer cancel()
		for _, at := range places {
			status, err := client.Status(ctx, c.Members[at].Endpoint())
			if err != nil || status.IsLearner || status.Leader == 0 {
				return fmt.Errorf("member %d: %v, %w", at, status, err)
			}
			ids[at] = status.Header.MemberId
		}
		list, err := client.MemberList(ctx)
		if err != nil || len(list.Members) != len(places) {
			return fmt.Errorf("the members are %v: %w", list, err)
		}
		return nil
	})
	agreeFor(t, c, client, places...)
	return ids
}

// keepWriting writes through a member until the returned function is called. No write may fail.
func keepWriting(t *testing.T, c *server.Cluster, at int) (stop func()) {
	client := c.ClientFor(t, at)
	ctx, cancel := context.WithCancel(context.Background())
	var writer sync.WaitGroup
	writer.Go(func() {
		for ctx.Err() == nil {
			if _, err := client.Put(ctx, "meanwhile", "v"); err != nil && ctx.Err() == nil {
				t.Errorf("a write at another member: %v", err)
				return
			}
			time.Sleep(5 * time.Millisecond)
		}
	})
	stop = func() { cancel(); writer.Wait() }
	t.Cleanup(stop)
	return stop
}

func hasMetric(member *server.Server, line string) error {
	answer, err := http.Get("http://" + member.Address() + "/metrics")
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if page, err := io.ReadAll(answer.Body); err != nil || !strings.Contains(string(page), "\n"+line+"\n") {
		family, _, _ := strings.Cut(line, " ")
		_, rest, _ := strings.Cut(string(page), "\n"+family)
		return errors.Join(err, fmt.Errorf("want %s, got%.5s", line, rest))
	}
	return nil
}

// counts waits until a member has done a step once. Several are joined by " or ".
func counts(t *testing.T, member *server.Server, steps string) {
	t.Helper()
	server.Eventually(t, "not counted", func() (err error) {
		for step := range strings.SplitSeq(steps, " or ") {
			if err = hasMetric(member, fmt.Sprintf("tenet_repairs_total{step=%q} 1", step)); err == nil {
				break
			}
		}
		return err
	})
}

// harm is damage to a stopped member, and the step that heals it.
type harm struct {
	name, step string
	do         func(t *testing.T, c *server.Cluster, at int)
}

func flipping(pattern, step string) harm {
	return harm{filepath.Base(pattern), step, func(t *testing.T, c *server.Cluster, at int) {
		must(t, faults.FlipBit(c.Members[at].DataFolder(), pattern, 0.5))
	}}
}

var (
	emptying = harm{"empty", "rejoin", func(t *testing.T, c *server.Cluster, at int) {
		must(t, os.RemoveAll(c.Members[at].DataFolder()))
	}}
	rollingBack = harm{"rolled back", "rejoin", func(t *testing.T, c *server.Cluster, at int) {
		member, data := c.Members[at], c.Members[at].DataFolder()
		must(t, errors.Join(os.CopyFS(data+".copy", os.DirFS(data)), member.Again()))
		put(t, c.ClientFor(t, at), 20, "forgotten")
		must(t, errors.Join(member.Stop(), os.RemoveAll(data), os.Rename(data+".copy", data)))
	}}
)

func TestADamagedMemberHealsWithItsUsualFlagsWhileTheOthersWrite(t *testing.T) {
	for _, harm := range []harm{
		emptying, rollingBack, flipping("wal/*.wal", "rejoin"), flipping("store/MANIFEST", "rebuild"),
		flipping("store/*.tables", "rebuild"), flipping("store/*.index", "rebuild"),
		// A start reads only the newest values.
		flipping("store/*.segment", "fetch or rebuild"),
		// Nothing reads this file.
		flipping("snap/db", ""),
	} {
		for away, role := range []string{"leader", "follower"} {
			t.Run(harm.name+"/"+role, func(t *testing.T) {
				t.Parallel()
				c := filled(t)
				at := (leader(t, c, 0, 1, 2) + away) % 3
				old := healed(t, c)[at]
				must(t, c.Members[at].Stop())
				harm.do(t, c, at)
				stop := keepWriting(t, c, leader(t, c, (at+1)%3, (at+2)%3))
				must(t, c.Members[at].Launch())
				if harm.step != "" {
					counts(t, c.Members[at], harm.step)
				}
				if isNew := healed(t, c)[at] != old; isNew != (harm.step == "rejoin") {
					t.Errorf("it has a new ID: %t", isNew)
				}
				stop()
				wantKeys(t, c.ClientFor(t, at), "before", 120)
				wantNoAlarm(t, c.ClientFor(t, at))
			})
		}
	}
}

func TestTheScrubHealsRunningMembersWithDamageInDifferentPlaces(t *testing.T) {
	c := filled(t)
	ids := healed(t, c)
	stop := keepWriting(t, c, 2)
	for at, share := range []float64{0.3, 0.6} {
		must(t, faults.FlipBit(c.Members[at].DataFolder(), "store/*.segment", share))
	}
	must(t, faults.FlipBit(c.Members[2].DataFolder(), "wal/*.wal", 0.2))
	for at, step := range []string{"fetch", "fetch", "log"} {
		counts(t, c.Members[at], step)
	}
	stop()
	if said, _ := ctl(c.Members[0], "doctor"); strings.Count(said, "has repaired itself") != 3 {
		t.Errorf("doctor says: %s", said)
	}
	must(t, errors.Join(c.Members[2].Kill(), c.Members[2].Again()))
	if healed(t, c)[2] != ids[2] {
		t.Error("its log was still damaged")
	}
}

// Each line of its log is a step. The simulator covers the steps between them.
func TestARepairGoesOnAfterAKillAtEachStep(t *testing.T) {
	for _, harm := range []harm{flipping("wal/*.wal", "rejoin"), flipping("store/MANIFEST", "rebuild")} {
		t.Run(harm.step, func(t *testing.T) {
			t.Parallel()
			c := filled(t)
			member := c.Members[2]
			for lines, isOver := 1, false; !isOver; lines++ {
				must(t, member.Stop())
				harm.do(t, c, 2)
				must(t, os.RemoveAll(filepath.Join(member.DataFolder(), "repairs")))
				before := len(member.Log())
				must(t, member.Launch())
				for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(100 * time.Microsecond) {
					said := member.Log()[before:]
					isOver = strings.Contains(said, "ready to serve client requests")
					if isOver || strings.Count(said, `"repair":`) >= lines {
						break
					}
				}
				must(t, errors.Join(member.Kill(), member.Launch()))
				healed(t, c)
				put(t, c.ClientFor(t, 2), 60, "before")
			}
			wantKeys(t, c.ClientFor(t, 2), "before", 120)
		})
	}
}

func TestAMemberThatIsKilledBeforeItsFirstEntryGoesOn(t *testing.T) {
	c := filled(t)
	member := c.Prepare(t, tenet(t))
	server.Eventually(t, "not added", func() error {
		_, err := c.ClientFor(t, 0).MemberAdd(within(t), []string{member.PeerURL()})
		return err
	})
	// No peer reaches it at first.
	elsewhere, err := server.FreeAddress()
	must(t, err)
	c.SetState(3, "existing", "--listen-peer-urls", "http://"+elsewhere)
	c.LaunchAdded(t)
	says(t, member, "now serving peer/client/metrics")
	c.SetState(3, "existing")
	must(t, errors.Join(member.Kill(), member.Again()))
	healed(t, c)
}

func TestAMemberWithItsLogElsewhereRejoins(t *testing.T) {
	own := tenet(t)
	c, wal := server.Unstarted(t, []string{own, own, own}, server.Options{}), t.TempDir()
	c.SetState(2, "new", "--wal-dir", filepath.Join(wal, "member/wal"))
	must(t, c.Start())
	put(t, c.ClientFor(t, 2), 50, "before")
	for _, harm := range []func() error{
		func() error { return faults.FlipBit(wal, "wal/*.wal", 0.5) },
		func() error { return os.RemoveAll(filepath.Join(wal, "member")) },
	} {
		old := healed(t, c)[2]
		must(t, errors.Join(c.Members[2].Stop(), harm(), c.Members[2].Launch()))
		if healed(t, c)[2] == old {
			t.Error("it has kept its ID")
		}
	}
}

func TestAMemberWhoseDiskKeepsFailingStopsTrying(t *testing.T) {
	c := filled(t)
	member := c.Members[(leader(t, c, 0, 1, 2)+1)%3]
	for repairs := 0; ; repairs++ {
		must(t, errors.Join(member.Stop(), faults.FlipBit(member.DataFolder(), "store/MANIFEST", 0.5)))
		if repairs == 8 {
			break
		}
		must(t, member.Again())
	}
	refuses(t, member, "its disk keeps failing")
	must(t, errors.Join(os.Remove(filepath.Join(member.DataFolder(), "repairs")), member.Again()))
}

func TestAMemberThatCannotHealSaysWhatIsLeftAndKeepsItsFiles(t *testing.T) {
	own, real := tenet(t), server.Etcd(t)
	for why, binaries := range map[string][]string{
		"no other member":        {own},
		"other members run etcd": {own, real, real},
		"--repair is false":      {own, own, own},
	} {
		t.Run(why, func(t *testing.T) {
			c := server.ClusterOf(t, binaries, "--snapshot-count", "50")
			put(t, c.ClientFor(t, 0), 120, "before")
			if strings.HasPrefix(why, "--") {
				c.SetState(0, "new", noRepairs(t)...)
			}
			member := c.Members[0]
			must(t, errors.Join(member.Stop(), faults.FlipBit(member.DataFolder(), "store/MANIFEST", 0.5)))
			refuses(t, member, why)
			must(t, errors.Join(faults.FlipBit(member.DataFolder(), "store/MANIFEST", 0.5), member.Again()))
			wantKeys(t, c.ClientFor(t, 0), "before", 120)
		})
	}
}

func TestAMemberThatHasMovedUpdatesItsURLs(t *testing.T) {
	c := filled(t)
	ids := healed(t, c)
	for at, member := range c.Members {
		must(t, errors.Join(member.Stop(), member.Move()))
		c.SetState(at, "new")
		must(t, member.Again())
		says(t, member, "updated the peer URLs of this member")
		if idOf(t, c, c.ClientFor(t, at), at) != ids[at] {
			t.Errorf("member %d has another ID", at)
		}
	}
	put(t, c.ClientFor(t), 10, "after")
	healed(t, c)
}
