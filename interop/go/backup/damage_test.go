package backup

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"

	"tenet.test/interop/server"
)

// stopped returns the folder of a stopped server with a history and users, and its contents.
func stopped(t *testing.T, of side) (folder, want string) {
	t.Helper()
	s := start(t, of, t.TempDir())
	fill(t, s)
	addUsers(t, s)
	want = contents(t, s)
	must(t, s.Stop())
	must(t, os.Remove(filepath.Join(s.Folder(), "log")))
	return s.Folder(), want
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// copyOf copies the folder of a server, without writing the space that its files only reserve.
func copyOf(t *testing.T, folder string) string {
	t.Helper()
	copied := t.TempDir()
	succeed(t, []string{"cp", "--archive", "--sparse=always"}, folder+"/.", copied)
	return copied
}

func databaseIn(folder string) string { return filepath.Join(folder, "data", "member", "snap", "db") }

// checksums returns the checksum of each file of a member.
func checksums(t *testing.T, folder string) map[string][sha256.Size]byte {
	t.Helper()
	sums := map[string][sha256.Size]byte{}
	must(t, filepath.WalkDir(filepath.Join(folder, "data", "member"), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if len(content) > 0 {
			sums[path] = sha256.Sum256(content)
		}
		return err
	}))
	return sums
}

// tryTakeover starts the tested server on a folder. If that is refused, it checks that the message
// names the database and that no file has changed, and returns the log.
func tryTakeover(t *testing.T, tested side, folder string) (refusal string) {
	t.Helper()
	before := checksums(t, folder)
	s, err := server.Start(server.Options{Binary: tested.server, Folder: folder})
	defer s.Close()
	if err == nil {
		return ""
	}
	refusal = lastLine(s.Log())
	if !strings.Contains(err.Error(), "exit status 1") || !strings.Contains(refusal, "member/") {
		t.Errorf("no refusal that names the file: %v", err)
	}
	if !maps.Equal(checksums(t, folder), before) {
		t.Errorf("files have changed: %s", refusal)
	}
	return refusal
}

// pagesByKind returns the offsets of the pages of a database. Those of buckets other than "key" are
// few and would seldom be drawn, so the root has a kind of its own.
func pagesByKind(t *testing.T, path string) map[string][]int {
	t.Helper()
	db, err := bolt.Open(path, 0o400, &bolt.Options{ReadOnly: true, PreLoadFreelist: true})
	must(t, err)
	defer db.Close()
	pages, size := map[string][]int{}, db.Info().PageSize
	must(t, db.View(func(tx *bolt.Tx) error {
		pages["root"] = []int{int(tx.Cursor().Bucket().Root()) * size}
		for id := 0; ; id++ {
			page, err := tx.Page(id)
			if page == nil {
				return err
			}
			pages[page.Type] = append(pages[page.Type], id*size)
			for n := 0; page.Type != "free" && n < page.OverflowCount; n++ {
				id++
				pages["overflow"] = append(pages["overflow"], id*size)
			}
		}
	}))
	return pages
}

// TestFlippedBits gives etcd's database to all readers, with a flipped bit in a page of each kind.
// bbolt has no checksums of data, so they may accept it, but must not crash. FLIPS is the number of
// random bits for each kind; without it, one in the type of the page is flipped.
func TestFlippedBits(t *testing.T) {
	tested, real := sides(t)
	if tested.server == real.server {
		t.Skip("etcd panics")
	}
	original, _ := stopped(t, real)
	flips, _ := strconv.Atoi(os.Getenv("FLIPS"))
	for kind, pages := range pagesByKind(t, databaseIn(original)) {
		const typeOffset = 8
		bits := []int{(pages[0] + typeOffset) * 8}
		for range flips {
			// Most of the structure is at the beginning of a page.
			bits = append(bits, pages[rand.IntN(len(pages))]*8+rand.IntN(512<<rand.IntN(6)))
		}
		for number, bit := range bits {
			t.Run(fmt.Sprintf("%s, byte %d, bit %d", kind, bit/8, bit%8), func(t *testing.T) {
				folder := copyOf(t, original)
				content, err := os.ReadFile(databaseIn(folder))
				must(t, err)
				content[bit/8] ^= 1 << (bit % 8)
				must(t, os.WriteFile(databaseIn(folder), content, 0o600))
				readWithTools(t, tested, databaseIn(folder))
				refusal := tryTakeover(t, tested, folder)
				t.Log(refusal)
				if number == 0 && refusal == "" && slices.Contains([]string{"root", "branch", "leaf"}, kind) {
					t.Error("a page of an unknown type was accepted")
				}
			})
		}
	}
}

// readWithTools checks that each tool succeeds or ends with an error.
func readWithTools(t *testing.T, tested side, path string) {
	t.Helper()
	for _, args := range [][]string{
		{"snapshot", "status", path},
		{"snapshot", "list", path},
		{"snapshot", "get", path, "key/3", "--history"},
		{"snapshot", "diff", path, path},
		{"snapshot", "restore", path, "--skip-hash-check", "--data-dir", filepath.Join(t.TempDir(), "data")},
		{"hashkv", path},
	} {
		result := run(t, tested.util, args...)
		if result.code != 0 && (result.code != 1 || !strings.Contains(result.stderr, "Error: ")) {
			t.Errorf("%v ended with %d: %s", args, result.code, result.stderr)
		}
	}
}

// rewrite changes a stopped etcd's database.
func rewrite(t *testing.T, folder string, change func(*bolt.Tx) error) {
	t.Helper()
	db, err := bolt.Open(databaseIn(folder), 0o600, nil)
	must(t, err)
	must(t, db.Update(change))
	must(t, db.Close())
}

func setMeta(t *testing.T, folder, key string, value []byte) {
	t.Helper()
	rewrite(t, folder, func(tx *bolt.Tx) error { return tx.Bucket([]byte("meta")).Put([]byte(key), value) })
}

func TestUnusableDatabasesAreRefused(t *testing.T) {
	tested, real := sides(t)
	if tested.server == real.server {
		t.Skip("etcd panics")
	}
	original, _ := stopped(t, real)
	for name, spoil := range map[string]func(folder string){
		"truncated":       func(folder string) { must(t, os.Truncate(databaseIn(folder), 100_000)) },
		"a newer version": func(folder string) { setMeta(t, folder, "storageVersion", []byte("3.9.0")) },
		"of another program": func(folder string) {
			must(t, os.Remove(databaseIn(folder)))
			rewrite(t, folder, func(tx *bolt.Tx) error {
				recipes, err := tx.CreateBucket([]byte("recipes"))
				must(t, err)
				return recipes.Put([]byte("soup"), []byte("water"))
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			folder := copyOf(t, original)
			spoil(folder)
			readWithTools(t, tested, databaseIn(folder))
			refusal := tryTakeover(t, tested, folder)
			t.Log(refusal)
			if refusal == "" {
				t.Error("it was taken over")
			}
		})
	}
}

func TestUnusualDirectoriesAreServedAsByEtcd(t *testing.T) {
	tested, real := sides(t)
	original, _ := stopped(t, real)
	link := func(path string) {
		moved := filepath.Join(t.TempDir(), "moved")
		must(t, os.Rename(path, moved))
		must(t, os.Symlink(moved, path))
	}
	for name, change := range map[string]func(folder string){
		"a link to the directory": func(folder string) { link(filepath.Join(folder, "data")) },
		"a link to the database":  func(folder string) { link(databaseIn(folder)) },
		"a compaction cut short": func(folder string) {
			revision := append(binary.BigEndian.AppendUint64(nil, 650), '_', 0, 0, 0, 0, 0, 0, 0, 0)
			setMeta(t, folder, "scheduledCompactRev", revision)
		},
	} {
		t.Run(name, func(t *testing.T) {
			served := func(by side) string {
				folder := copyOf(t, original)
				change(folder)
				return contents(t, start(t, by, folder))
			}
			sameText(t, served(tested), served(real))
		})
	}
}
