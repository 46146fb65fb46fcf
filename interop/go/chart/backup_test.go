// The archives of a release, and a restore from them.

package chart

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// withBackupKey creates a secret with a key for the archive, and returns the value that names it.
func (r *release) withBackupKey() string {
	r.backupKey = filepath.Join(r.t.TempDir(), "key")
	r.must(os.WriteFile(r.backupKey, []byte(rand.Text()+rand.Text()), 0o600))
	r.kubectl("create", "secret", "generic", "backup-key", "--from-file=key="+r.backupKey)
	return "backup.keySecret=backup-key"
}

// backsUp waits until the archive on this volume of every member has the writes so far.
func (r *release) backsUp(volume string) {
	r.t.Helper()
	r.step("back up")
	acknowledged := r.writer.goesOn()
	for _, pod := range r.pods() {
		r.must(retry(func() error { return r.findsInArchive(volume+"-"+pod, r.backupKey, acknowledged) }))
		if r.backupKey != "" && r.findsInArchive(volume+"-"+pod, "", acknowledged) == nil {
			r.t.Fatalf("the archive of %s can be read without its key", pod)
		}
	}
}

// findsInArchive looks for the newest of these writes in the archive on a claim's volume.
func (r *release) findsInArchive(claim, keyFile string, writes map[string]int64) error {
	newest := ""
	for key, revision := range writes {
		if revision > writes[newest] {
			newest = key
		}
	}
	place, err := claimFolder(r.namespace, claim)
	if err != nil {
		return err
	}
	archive := filepath.Join(place, "archive")
	found, err := run("", os.Getenv("SERVER"), "util", "snapshot", "get", archive, newest, "--backup-key-file="+keyFile)
	if err == nil && !strings.Contains(found, newest) {
		return fmt.Errorf("the archive on %s lacks %s", claim, newest)
	}
	return err
}

// restores loses the data of all three members, and installs the release from the archives on this volume.
func (r *release) restores(volume string, loseData func(pod string), values ...string) {
	r.t.Helper()
	r.step("lose all data, and restore")
	backedUp, pods := r.writer.goesOn(), r.pods()
	// One archive is enough, as the members must choose the best.
	r.must(retry(func() (err error) {
		for _, pod := range pods {
			if err = r.findsInArchive(volume+"-"+pod, r.backupKey, backedUp); err == nil {
				break
			}
		}
		return err
	}))
	r.expect(0)
	r.uninstall()
	for _, pod := range pods {
		loseData(pod)
	}
	r.writer.forgetAllBut(backedUp)
	r.helm("install", append(values, chart, "--wait", "--set", "backup.restore=latest")...)
	r.settles(3)
	r.backsUp(volume)
}
