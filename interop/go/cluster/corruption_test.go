package cluster

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

// TestACorruptMemberIsDetected changes one value in the data that the last of three members starts
// with. Each of the three corruption checks must find it. Tenet then rebuilds its store, unless its
// repairs are off.
func TestACorruptMemberIsDetected(t *testing.T) {
	binary, err := server.Binary()
	if err != nil {
		t.Fatal(err)
	}
	for _, last := range []struct {
		name, binary string
		flags        []string
	}{{"alike", binary, noRepairs(t)}, {"in etcd", etcd(t), nil}} {
		binaries := []string{binary, binary, last.binary}
		differing := func(t *testing.T, binaries []string, flags ...string) *server.Cluster {
			return differing(t, binaries, append(flags, last.flags...)...)
		}
		t.Run(last.name+"/of everything", func(t *testing.T) {
			c := differing(t, binaries, "--corrupt-check-time", "1s", "--feature-gates", "CompactHashCheck=false")
			// The check may find it before it is ready, and then it never is.
			if err := c.Members[2].Launch(); err != nil {
				t.Fatal(err)
			}
			alarmed(t, c)
		})
		t.Run(last.name+"/of compactions", func(t *testing.T) {
			c := differing(t, binaries, "--compact-hash-check-time", "1s", "--feature-gates", "CompactHashCheck=true")
			launch(t, c, 2)
			client := c.ClientFor(t, 0)
			last, err := client.Put(within(t), "last", "v")
			if err != nil {
				t.Fatal(err)
			}
			if _, err := client.Compact(within(t), last.Header.Revision); err != nil {
				t.Fatal(err)
			}
			status, err := client.Status(within(t), c.Members[2].Endpoint())
			if err != nil {
				t.Fatal(err)
			}
			if found := alarmed(t, c); found != status.Header.MemberId {
				t.Errorf("the alarm names member %x, want %x", found, status.Header.MemberId)
			}
		})
		t.Run(last.name+"/at the start", func(t *testing.T) {
			c := differing(t, binaries, "--feature-gates", "InitialCorruptCheck=true")
			if err := c.Members[2].Launch(); err != nil {
				t.Fatal(err)
			}
			<-c.Members[2].Ended()
			if !strings.Contains(c.Members[2].Log(), "found data inconsistency with peers") {
				t.Error(c.Members[2].LogTail())
			}
		})
	}
}

func TestAMemberWhoseHashDiffersRebuildsItsStoreWithoutAnAlarm(t *testing.T) {
	own := tenet(t)
	for _, flags := range [][]string{{"--corrupt-check-time", "1s"}, {"--feature-gates", "InitialCorruptCheck=true"}} {
		t.Run(flags[1], func(t *testing.T) {
			c := differing(t, []string{own, own, own}, flags...)
			must(t, c.Members[2].Launch())
			says(t, c.Members[2], "rebuilt the store")
			healed(t, c)
			wantNoAlarm(t, c.ClientFor(t, 0))
		})
	}
}

func TestTheAlarmOfARemovedMemberEnds(t *testing.T) {
	own := tenet(t)
	c := differing(t, []string{own, own, own}, "--corrupt-check-time", "1s", "--repair=false")
	must(t, c.Members[2].Launch())
	client, corrupt := c.ClientFor(t, 0), alarmed(t, c)
	server.Eventually(t, "not removed", func() error {
		_, err := client.MemberRemove(within(t), corrupt)
		return err
	})
	server.Eventually(t, "writes fail", func() error {
		_, err := client.Put(within(t), "k", "v")
		return err
	})
}

func launch(t *testing.T, c *server.Cluster, places ...int) {
	t.Helper()
	for _, i := range places {
		if err := c.Members[i].Launch(); err != nil {
			t.Fatal(err)
		}
	}
	for _, i := range places {
		if err := c.Members[i].WaitUntilReady(); err != nil {
			t.Fatal(err)
		}
	}
}

// alarmed waits for the CORRUPT alarm and returns the member that it names.
func alarmed(t *testing.T, c *server.Cluster) (member uint64) {
	t.Helper()
	client := c.ClientFor(t, 0)
	server.Eventually(t, "no alarm", func() error {
		list, err := client.AlarmList(within(t))
		if err != nil {
			return err
		}
		for _, alarm := range list.Alarms {
			if alarm.Alarm == etcdserverpb.AlarmType_CORRUPT {
				member = alarm.MemberID
				return nil
			}
		}
		return io.ErrNoProgress
	})
	if _, err := client.Put(within(t), "k", "v"); err == nil || !strings.Contains(err.Error(), "corrupt cluster") {
		t.Errorf("a write during the alarm: %v", err)
	}
	return member
}

// differing prepares three members from one snapshot, with a changed value in the last, and starts
// the first two.
func differing(t *testing.T, binaries []string, flags ...string) *server.Cluster {
	t.Helper()
	single := server.For(t)
	client := server.ClientOf(t, single)
	put(t, client, 20, "k")
	if _, err := client.Put(within(t), "changed", "as it was"); err != nil {
		t.Fatal(err)
	}
	good, bad := save(t, client), save(t, client)
	change(t, bad, "as it was", "as it is!")
	c := server.Unstarted(t, binaries, server.Options{Flags: flags})
	initial := []string{}
	for i, member := range c.Members {
		initial = append(initial, "m"+strconv.Itoa(i)+"="+member.PeerURL())
	}
	for i, member := range c.Members {
		snapshot := good
		if i == len(c.Members)-1 {
			snapshot = bad
		}
		tool := []string{binaries[i], "util"}
		if filepath.Base(binaries[i]) == "etcd" {
			tool = []string{filepath.Join(filepath.Dir(binaries[i]), "etcdutl")}
		}
		args := append(tool, "snapshot", "restore", snapshot, "--skip-hash-check", "--bump-revision", "0",
			"--data-dir", filepath.Join(member.Folder(), "data"), "--name", "m"+strconv.Itoa(i),
			"--initial-cluster", strings.Join(initial, ","), "--initial-advertise-peer-urls", member.PeerURL())
		if said, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", args, err, said)
		}
	}
	launch(t, c, 0, 1)
	return c
}

func save(t *testing.T, client *clientv3.Client) string {
	t.Helper()
	snapshot, err := client.Snapshot(within(t))
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	file, err := os.Create(filepath.Join(t.TempDir(), "snapshot.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := io.Copy(file, snapshot); err != nil {
		t.Fatal(err)
	}
	return file.Name()
}

// change replaces the value of the one key that has it with another value of the same length.
func change(t *testing.T, path, from, to string) {
	t.Helper()
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	changed := 0
	err = db.Update(func(tx *bolt.Tx) error {
		keys := tx.Bucket([]byte("key"))
		cursor := keys.Cursor()
		for key, value := cursor.First(); key != nil; key, value = cursor.Next() {
			if bytes.Contains(value, []byte(from)) {
				changed++
				return keys.Put(bytes.Clone(key), bytes.ReplaceAll(value, []byte(from), []byte(to)))
			}
		}
		return nil
	})
	if err != nil || changed != 1 {
		t.Fatalf("%d values were changed: %v", changed, err)
	}
}
