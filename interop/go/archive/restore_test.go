package archive

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

func TestOwnDirectoriesOutliveARejoinAndTheLossOfAllData(t *testing.T) {
	t.Parallel()
	c := server.Unstarted(t, []string{binary(t), binary(t), binary(t)}, server.Options{})
	own := func(at int) string { return filepath.Join(c.Members[at].Folder(), "archive") }
	setFlags := func(more ...string) {
		for at := range c.Members {
			c.SetState(at, "new", append(more, "--backup-url", own(at), "--bcrypt-cost", "4")...)
		}
	}
	setFlags()
	must(t, c.Start())
	root := withUsers(t, c.ClientFor(t, 0, 1))
	lease, err := root.Grant(within(t), 600)
	must(t, err)
	leased, err := root.Put(within(t), "leased", "v", clientv3.WithLease(lease.ID))
	must(t, err)
	for at := range c.Members {
		archived(t, own(at), leased.Header.Revision)
	}

	// The archive of the last member falls behind. It has the highest name, which must not decide.
	must(t, c.Members[2].Stop())
	var last int64
	server.Eventually(t, "no write", func() error {
		response, err := root.Put(within(t), "later", "v")
		if err == nil {
			last = response.Header.Revision
		}
		return err
	})
	archived(t, own(0), last)
	must(t, c.Members[2].Again())
	must(t, c.Members[2].Kill())
	must(t, os.RemoveAll(own(2)))
	must(t, os.RemoveAll(c.Members[2].DataFolder()))
	destroy(t, c.Members[:2]...)
	setFlags("--backup-restore", "latest")
	must(t, c.Start())
	root = logIn(t, "root", c.Endpoints(0, 1)...)
	allVote(t, root, 3)
	wantKeys(t, logIn(t, "reader", c.Endpoints(2)...), "l", 2)
	if left, err := root.TimeToLive(within(t), lease.ID, clientv3.WithAttachedKeys()); err != nil || len(left.Keys) != 1 {
		t.Errorf("the lease: %v, %v", left, err)
	}

	// With the flag left in place, a member that loses its disk rejoins, and goes on with its archive.
	archived(t, own(1), put(t, root, "restored", 5))
	destroy(t, c.Members[1])
	must(t, c.Members[1].Again())
	root = logIn(t, "root", c.Endpoints(0)...)
	allVote(t, root, 3)
	if found := archived(t, own(1), put(t, root, "rejoined", 5)); found.Spans[len(found.Spans)-1].Timeline != 2 {
		t.Errorf("the archive has %+v", found)
	}
}

func TestAnEmptyClusterLeavesAnotherArchiveAlone(t *testing.T) {
	t.Parallel()
	url := t.TempDir()
	old := server.For(t, "--backup-url", url)
	archived(t, url, put(t, server.ClientOf(t, old), "old", 300))
	destroy(t, old)
	objects := says(t, true, exec.Command("ls", "-R", url))

	must(t, old.Again())
	first(t, `tenet_backup_failing{cause="foreign"}`, old)
	put(t, server.ClientOf(t, old), "new", 2000)
	must(t, old.Stop())
	must(t, old.Again())
	first(t, `tenet_backup_failing{cause="foreign"}`, old)
	says(t, false, exec.Command(binary(t), "ctl", "--endpoints", old.Endpoint(), "doctor"), "CRITICAL", "--backup-restore=latest")
	if now := says(t, true, exec.Command("ls", "-R", url)); now != objects {
		t.Errorf("the archive was\n%s\nand is\n%s", objects, now)
	}
	must(t, os.Rename(url, filepath.Join(t.TempDir(), "moved")))
	archived(t, url, 21)

	says(t, false, exec.Command(binary(t), "--data-dir", t.TempDir(), "--backup-url", t.TempDir(), "--backup-restore", "latest",
		"--listen-client-urls", "http://"+address(t), "--advertise-client-urls", "http://127.0.0.1:1", "--listen-peer-urls", "http://"+address(t)),
		"the archive is empty")
}

func TestEtcdRestoresASnapshotOfAnEarlierRevision(t *testing.T) {
	t.Parallel()
	url, folder := t.TempDir(), t.TempDir()
	member := server.For(t, "--backup-url", url, "--bcrypt-cost", "4")
	archived(t, url, 1)
	root := withUsers(t, server.ClientOf(t, member))
	lease, err := root.Grant(within(t), 600)
	must(t, err)
	good, err := root.Put(within(t), "key", "good", clientv3.WithLease(lease.ID))
	must(t, err)
	hash, err := root.HashKV(within(t), member.Endpoint(), 0)
	must(t, err)
	_, err = root.Revoke(within(t), lease.ID)
	must(t, err)
	last := put(t, root, "later", 1)
	_, err = root.Compact(within(t), last)
	must(t, err)
	archived(t, url, last)
	to := fmt.Sprint(good.Header.Revision)
	says(t, true, backup(t, "log", url, "--keys"), "root\tput\tkey", "lease end\tkey")
	says(t, true, exec.Command(binary(t), "util", "snapshot", "get", url+"@"+to, "key"), "good")

	// The past that a compaction has removed is root's alone.
	for user, words := range map[string]string{"root": `"value":"Z29vZA=="`, "reader": "compacted"} {
		token, err := root.Authenticate(within(t), user, "secret")
		must(t, err)
		server.Eventually(t, "another answer for "+user, func() error {
			request, _ := http.NewRequest(http.MethodPost, "http://"+member.Address()+"/v3/browse/read", strings.NewReader(`{"keys":["a2V5"],"span":{"key":"a2V5","revision":`+to+`}}`))
			request.Header.Set("Authorization", token.Token)
			response, err := http.DefaultClient.Do(request)
			must(t, err)
			defer response.Body.Close()
			if text, _ := io.ReadAll(response.Body); !strings.Contains(string(text), words) {
				return fmt.Errorf("%s", text)
			}
			return nil
		})
	}

	// A stop ships what is left.
	last = put(t, root, "last", 1)
	must(t, member.Stop())
	says(t, true, backup(t, "restore", url, "--dry-run"), fmt.Sprint("Would restore revision ", last))
	file := filepath.Join(folder, "good.db")
	says(t, true, backup(t, "restore", url, "--to", to, "--snapshot", file))
	says(t, false, backup(t, "restore", url, "--snapshot", file), "exists")
	says(t, true, exec.Command(server.Etcd(t)+"utl", "snapshot", "restore", file, "--data-dir", filepath.Join(folder, "data")))
	etcd := startIn(t, server.Etcd(t), folder)
	root = logIn(t, "root", etcd.Endpoint())
	left, err := root.TimeToLive(within(t), lease.ID, clientv3.WithAttachedKeys())
	must(t, err)
	restored, err := root.HashKV(within(t), etcd.Endpoint(), 0)
	if err != nil || restored.Hash != hash.Hash || len(left.Keys) != 1 {
		t.Errorf("etcd has hash %v, want %v, and the lease %v: %v", restored, hash, left, err)
	}
}

func TestUndoReturnsManyKeysAndKeysChangeWithoutARestart(t *testing.T) {
	t.Parallel()
	old, url := strings.Repeat("o", 32), t.TempDir()
	keys := keyFile(t, old)
	member := server.For(t, "--backup-url", url, "--backup-key-file", keys, "--backup-verify-interval", "2s")
	client := server.ClientOf(t, member)
	archived(t, url, 1)
	must(t, os.WriteFile(keys, []byte(strings.Repeat("n", 32)+"\r\n"+old), 0o600))
	lease, err := client.Grant(within(t), 600)
	must(t, err)
	_, err = client.Put(within(t), "app/lock", "v", clientv3.WithLease(lease.ID))
	must(t, err)
	good := fmt.Sprint(put(t, client, "app/", 2500))
	_, err = client.Txn(within(t)).Then(clientv3.OpDelete("app/1", clientv3.WithPrefix()), clientv3.OpDelete("app/lock"),
		clientv3.OpPut("app/0007", "bad"), clientv3.OpPut("app/new", "v"), clientv3.OpPut("app/session", "v", clientv3.WithLease(lease.ID))).Commit()
	must(t, err)
	archived(t, url, put(t, client, "other", 1))
	undo := func(more ...string) *exec.Cmd {
		command := backup(t, append([]string{"undo", url, "--prefix", "app/", "--to", good}, more...)...)
		command.Env = append(os.Environ(), "ETCDCTL_ENDPOINTS="+member.Endpoint(), "ETCD_BACKUP_KEY_FILE="+keys)
		return command
	}
	says(t, true, undo(), "~ app/0007", "to write: 1001", "only in the cluster, kept: 2", "Nothing was written")
	wantKeys(t, client, "app/", 1502)
	says(t, true, undo("--delete-newer", "--apply"), "to delete: 1\n", "with a lease, left out: 2", "written: 1002")
	says(t, true, undo("--delete-newer", "--apply"), "There is nothing to write")
	wantKeys(t, client, "app/", 2501)

	first(t, "tenet_backup_verified", member)
	server.Eventually(t, "the new key is not used", func() error {
		if found := archived(t, url, put(t, client, "other", 1)); len(found.Keys) != 2 {
			return fmt.Errorf("the keys are %v", found.Keys)
		}
		return nil
	})
	must(t, member.Stop())

	// A restore that fails leaves no directory, and one that is repeated up to the damage works.
	runs, err := filepath.Glob(filepath.Join(url, "*", "*-run-*"))
	must(t, err)
	must(t, os.Truncate(runs[len(runs)-1], 20))
	folder := t.TempDir()
	data := filepath.Join(folder, "data")
	said := says(t, false, backup(t, "restore", url, "--backup-key-file", keys, "--data-dir", data), filepath.Base(runs[len(runs)-1]), "is damaged")
	if _, err := os.Stat(data); err == nil {
		t.Error("half a directory is left")
	}
	_, nearest, _ := strings.Cut(strings.TrimSpace(said), "can be had is ")
	says(t, true, backup(t, "restore", url, "--backup-key-file", keys, "--data-dir", data, "--to", nearest), "begins timeline 2")
	wantKeys(t, server.ClientOf(t, startIn(t, binary(t), folder)), "app/", 2501)
}
