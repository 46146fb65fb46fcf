package archive

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

func TestAStandbyFollowsAcrossAGapAndBecomesACluster(t *testing.T) {
	t.Parallel()
	url := t.TempDir()
	primary := server.For(t, "--backup-url", url, "--bcrypt-cost", "4")
	root := withUsers(t, server.ClientOf(t, primary))
	lease, err := root.Grant(within(t), 2)
	must(t, err)
	_, err = root.KeepAlive(t.Context(), lease.ID)
	must(t, err)
	_, err = root.Put(within(t), "leased", "v", clientv3.WithLease(lease.ID))
	must(t, err)
	archived(t, url, put(t, root, "before", 10))

	c := server.Unstarted(t, []string{binary(t), binary(t)}, server.Options{})
	standby, joiner := c.Members[0], c.Members[1]
	c.SetFlags(0, "--standby-url", url)
	must(t, standby.Launch())
	reader := logIn(t, "reader", standby.Endpoint())
	wantKeys(t, reader, "before", 10)
	events, worst := reader.Watch(clientv3.WithRequireLeader(within(t)), "watched", clientv3.WithCreatedNotify()), time.Duration(0)
	<-events
	for range 4 {
		written, err := root.Put(within(t), "watched", "v")
		must(t, err)
		began := time.Now()
		if seen := <-events; len(seen.Events) != 1 || seen.Events[0].Kv.ModRevision != written.Header.Revision {
			t.Fatalf("want revision %d, got %+v", written.Header.Revision, seen)
		}
		worst = max(worst, time.Since(began))
	}
	t.Logf("the stand-by was up to %v behind", worst)
	wantKeys(t, reader, "leased", 1)
	admin := logIn(t, "root", standby.Endpoint())
	_, unwritten := admin.Put(within(t), "key", "v")
	_, unread := admin.Get(within(t), "key")
	for _, err := range []error{unwritten, unread} {
		if !errors.Is(rpctypes.Error(err), rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner)) {
			t.Errorf("a write or a linearizable read: %v", err)
		}
	}
	promote := func(more ...string) *exec.Cmd {
		return backup(t, append([]string{"promote", "--endpoints", standby.Endpoint()}, more...)...)
	}
	says(t, false, promote("--user", "reader:secret", "--force"), "permission denied")
	says(t, false, promote("--user", "root:secret"), "may still be running")

	// It goes on after a crash. Without its flag it does not start.
	must(t, standby.Kill())
	c.SetFlags(0)
	must(t, standby.Launch())
	if said, err := standby.EndsByItself(); err != nil || !strings.Contains(said, "is that of a stand-by") {
		t.Fatalf("%v: %s", err, standby.LogTail())
	}
	c.SetFlags(0, "--standby-url", url)
	must(t, standby.Launch())
	put(t, root, "crashed", 5)
	wantKeys(t, logIn(t, "reader", standby.Endpoint()), "crashed", 5)

	// The archive loses what the stand-by would need, and begins again with a base.
	must(t, standby.Stop())
	put(t, root, "missed", 5)
	must(t, primary.Stop())
	must(t, os.RemoveAll(filepath.Join(url, "timeline-0001")))
	must(t, primary.Again())
	archived(t, url, 1)
	must(t, standby.Launch())
	server.Eventually(t, "it does not begin anew", func() error {
		if log := standby.Log(); !strings.Contains(log, "restoring the archive anew") {
			return errors.New(standby.LogTail())
		}
		return nil
	})
	wantKeys(t, logIn(t, "reader", standby.Endpoint()), "missed", 5)

	last := put(t, logIn(t, "root", primary.Endpoint()), "last", 5)
	must(t, primary.Stop())
	says(t, true, promote("--user", "root:secret", "--force"), "takes writes")
	admin = logIn(t, "root", standby.Endpoint())
	wantKeys(t, admin, "last", 5)
	if revision := put(t, admin, "promoted", 1); revision < last+100_000_000_000 {
		t.Errorf("the revision is %d after %d", revision, last)
	}
	token := says(t, true, exec.Command(binary(t), "ctl", "--endpoints", standby.Endpoint(), "--user", "root:secret", "member", "token"))
	c.SetFlags(1, "--name", "second", "--join", standby.PeerURL(), "--join-token", token)
	must(t, joiner.Launch())
	allVote(t, admin, 2)
}
