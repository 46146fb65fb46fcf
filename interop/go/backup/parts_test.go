package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tenet.test/interop/server"
)

// part is one state of one part of a data directory.
type part struct {
	// files are by their path below member/. A path that ends in a slash is a directory.
	files map[string][]byte
	// keys are those that the part stands for, one letter each.
	keys string
}

// filesOf reads the files below member/ of a server that match a pattern.
func filesOf(t *testing.T, folder, pattern string) map[string][]byte {
	t.Helper()
	root := filepath.Join(folder, "data", "member")
	paths, err := filepath.Glob(filepath.Join(root, pattern))
	must(t, err)
	files := map[string][]byte{filepath.Dir(pattern) + "/": nil}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		must(t, err)
		if strings.HasSuffix(path, ".wal") {
			// The rest is reserved space.
			content = slices.Clone(content[:64<<10])
		}
		files[strings.TrimPrefix(path, root+"/")] = content
	}
	return files
}

// parts are the states of log, store and database, by their names.
type parts struct{ log, store, database map[string]part }

func (p parts) addLog(t *testing.T, name, folder, keys string) {
	p.log[name] = part{filesOf(t, folder, "wal/*.wal"), keys}
}

// add takes all three from a server that was stopped.
func (p parts) add(t *testing.T, tested side, name, folder, keys string) {
	p.addLog(t, name, folder, keys)
	p.store[name] = part{filesOf(t, folder, "store/*"), keys}
	migrated := copyOf(t, folder)
	succeed(t, tested.util, "migrate", "--data-dir", filepath.Join(migrated, "data"), "--to", "etcd-3.7")
	p.database[name] = part{filesOf(t, migrated, "snap/db"), keys}
}

func putKey(t *testing.T, s *server.Server, key string) {
	t.Helper()
	must(t, second(server.ClientOf(t, s).Put(t.Context(), key, "v")))
}

// collectParts runs a member, a learner of it and another cluster, and keeps their files at several
// moments.
func collectParts(t *testing.T, tested side) parts {
	empty := func(paths ...string) part {
		files := map[string][]byte{}
		for _, path := range paths {
			files[path] = nil
		}
		return part{files: files}
	}
	p := parts{
		log: map[string]part{
			"absent": {}, "empty": empty("wal/"),
			"empty file": empty("wal/", "wal/0000000000000000-0000000000000000.wal"),
		},
		store:    map[string]part{"absent": {}, "empty": empty("store/")},
		database: map[string]part{"absent": {}, "empty": empty("snap/", "snap/db")},
	}
	c := server.ClusterOf(t, []string{tested.server})
	own := c.Members[0]
	putKey(t, own, "a")
	must(t, own.Kill())
	p.addLog(t, "never flushed", own.Folder(), "a")
	p.database["note"] = part{files: filesOf(t, own.Folder(), "snap/db")}
	must(t, own.Again())
	must(t, own.Stop())
	p.add(t, tested, "older", own.Folder(), "a")

	must(t, own.Again())
	learner := c.Prepare(t, tested.server)
	must(t, second(c.ClientFor(t, 0).MemberAddAsLearner(t.Context(), []string{learner.PeerURL()})))
	putKey(t, own, "b")
	c.LaunchAdded(t)
	if served, _ := keysServed(t, learner, "ab"); served != "ab" {
		t.Fatalf("the learner has %q", served)
	}
	must(t, learner.Stop())
	p.add(t, tested, "other member", learner.Folder(), "ab")
	must(t, own.Stop())
	p.add(t, tested, "present", own.Folder(), "ab")
	must(t, own.Again())
	putKey(t, own, "c")
	must(t, own.Kill())
	p.addLog(t, "present", own.Folder(), "abc")

	other := start(t, tested, t.TempDir())
	putKey(t, other, "x")
	snapshot := save(t, tested.ctl, other)
	must(t, other.Stop())
	p.add(t, tested, "other cluster", other.Folder(), "x")
	// With the flags of the member, a restore has its ids.
	p.addLog(t, "restored", restore(t, tested, snapshot, "--name", c.Name(0),
		"--initial-cluster", c.Name(0)+"="+own.PeerURL(), "--initial-advertise-peer-urls", own.PeerURL()), "x")
	return p
}

// keysServed waits until a server has all wanted keys, has answered without them for a while, or has
// ended. It returns the keys of its last answer.
func keysServed(t *testing.T, s *server.Server, wanted string) (keys string, ended bool) {
	t.Helper()
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	end := time.Now().Add(callTimeout)
	for time.Now().Before(end) {
		select {
		case <-s.Ended():
			return keys, true
		case <-time.After(5 * time.Millisecond):
		}
		answer, err := client.Post("http://"+s.Address()+"/v3/kv/range", "application/json",
			strings.NewReader(`{"key":"AA==","range_end":"AA==","serializable":true}`))
		if err != nil {
			continue
		}
		var found struct{ Kvs []struct{ Key []byte } }
		must(t, errors.Join(json.NewDecoder(answer.Body).Decode(&found), answer.Body.Close()))
		keys = ""
		for _, kv := range found.Kvs {
			keys += string(kv.Key)
		}
		if strings.Trim(wanted, keys) == "" {
			return keys, false
		}
		if soon := time.Now().Add(3 * time.Second); soon.Before(end) {
			end = soon
		}
	}
	return keys, false
}

// tree returns every file and directory below a folder, but for the output of the server.
func tree(t *testing.T, folder string) map[string][]byte {
	t.Helper()
	found := map[string][]byte{}
	must(t, filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			found[path] = nil
		} else if err == nil && entry.Name() != "log" {
			found[path], err = os.ReadFile(path)
		}
		return err
	}))
	return found
}

// servesOrRefuses starts a server, which must serve the wanted keys, or else end with a reason and
// leave every byte. It returns that reason.
func servesOrRefuses(t *testing.T, s *server.Server, wanted string) (refusal string) {
	t.Helper()
	before := tree(t, s.Folder())
	must(t, s.Launch())
	keys, ended := keysServed(t, s, wanted)
	if !ended {
		must(t, s.Kill())
		if strings.Trim(wanted, keys) != "" {
			t.Errorf("serves %q, but the directory had %q", keys, wanted)
		}
		return ""
	}
	refusal = lastLine(s.Log())
	if !strings.Contains(refusal, `"level":"fatal"`) || !strings.Contains(refusal, "member/") {
		t.Errorf("no refusal that names a part: %s", refusal)
	}
	if !maps.EqualFunc(tree(t, s.Folder()), before, bytes.Equal) {
		t.Errorf("files have changed: %s", refusal)
	}
	return refusal
}

// startOn makes a directory of these parts, and starts a server there.
func startOn(t *testing.T, tested side, flags []string, chosen ...part) (refusal string) {
	t.Helper()
	// A learner without its leader serves after two election timeouts.
	s := server.Unstarted(t, []string{tested.server}, server.Options{
		Flags: append([]string{"--heartbeat-interval", "10", "--election-timeout", "50"}, flags...),
	}).Members[0]
	must(t, os.Mkdir(s.DataFolder(), 0o700))
	wanted := ""
	for _, one := range chosen {
		wanted += one.keys
		for path, content := range one.files {
			full := s.DataFolder() + "/member/" + path
			must(t, os.MkdirAll(filepath.Dir(full), 0o700))
			if !strings.HasSuffix(path, "/") {
				must(t, os.WriteFile(full, content, 0o600))
			}
		}
	}
	return servesOrRefuses(t, s, wanted)
}

// expected is what some combinations of log, store and database must give: the empty text if they
// are served, or else words of the refusal.
var expected = map[[3]string]string{
	{"absent", "absent", "absent"}:           "",
	{"empty", "absent", "note"}:              "",
	{"never flushed", "empty", "note"}:       "",
	{"present", "present", "note"}:           "",
	{"present", "present", "absent"}:         "",
	{"present", "present", "present"}:        "",
	{"present", "older", "note"}:             "",
	{"present", "older", "present"}:          "",
	{"present", "absent", "present"}:         "",
	{"other member", "other member", "note"}: "",
	{"absent", "present", "note"}:            "member/store has the data of a member, but its log is missing. Nothing was changed. Set --wal-dir",
	{"empty", "empty", "note"}:               "--wal-dir",
	{"absent", "absent", "present"}:          "member/snap/db has the data of a member",
	{"present", "absent", "note"}:            "neither member/store nor",
	{"older", "present", "note"}:             "synced entries were lost",
	{"other member", "present", "note"}:      "the log belongs to member",
	{"other cluster", "present", "note"}:     "the log belongs to member",
	{"restored", "present", "note"}:          "member/store is left from an earlier one",
	{"restored", "present", "other cluster"}: "member/store is left from an earlier one",
	{"restored", "empty", "note"}:            "After a restore",
	{"present", "present", "other cluster"}:  "does not belong to member/store",
	{"older", "absent", "other cluster"}:     "they are of different clusters",
}

func TestEveryCombinationOfPartsIsServedWholeOrLeftAlone(t *testing.T) {
	tested, real := sides(t)
	if tested.server == real.server {
		t.Skip("etcd has no store")
	}
	p := collectParts(t, tested)
	t.Run("forced with a database ahead of the log", func(t *testing.T) {
		if refusal := startOn(t, tested, []string{"--force-new-cluster"}, p.log["older"], p.database["present"]); refusal != "" {
			t.Error(refusal)
		}
	})
	for log := range p.log {
		for store := range p.store {
			for database := range p.database {
				drafts := map[string][]byte{"takeover.tmp/0.draft": []byte("values")}
				if store != "absent" {
					drafts["store/0.draft"] = []byte("values")
				}
				for _, drafts := range []part{{}, {files: drafts}} {
					name := fmt.Sprintf("log %s,store %s,db %s,%d drafts", log, store, database, len(drafts.files))
					t.Run(name, func(t *testing.T) {
						t.Parallel()
						refusal := startOn(t, tested, nil, p.log[log], p.store[store], p.database[database], drafts)
						want, is := expected[[3]string{log, store, database}]
						if is && ((want == "") != (refusal == "") || !strings.Contains(refusal, want)) {
							t.Errorf("want %q, got %q", want, refusal)
						}
					})
				}
			}
		}
	}
}

func TestAWALDirectoryIsForgottenAddedOrCopied(t *testing.T) {
	tested, real := sides(t)
	if tested.server == real.server {
		t.Skip("etcd starts a new log")
	}
	c := server.ClusterOf(t, []string{tested.server})
	s := c.Members[0]
	usual, apart := filepath.Join(s.DataFolder(), "member", "wal"), filepath.Join(s.Folder(), "wal")
	try := func(what string, isServed bool, flags ...string) {
		t.Helper()
		c.SetState(0, "new", flags...)
		refusal := servesOrRefuses(t, s, "a")
		if isServed != (refusal == "") || (!isServed && !strings.Contains(refusal, "--wal-dir")) {
			t.Fatalf("%s: %q", what, refusal)
		}
	}
	putKey(t, s, "a")
	must(t, s.Kill())
	try("added", false, "--wal-dir", apart)
	try("the usual one", true, "--wal-dir", usual)
	must(t, os.CopyFS(apart, os.DirFS(usual)))
	try("copied", false, "--wal-dir", apart)
	must(t, os.RemoveAll(usual))
	try("moved", true, "--wal-dir", apart)
	try("forgotten", false)
	try("its volume is missing", false, "--wal-dir", apart+"-unmounted")
}
