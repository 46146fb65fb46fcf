package faults

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// The most damages in a round. After eight repairs a member stops trying.
const damagesMax = 6

// damaging are faults of a disk, which Tenet heals. In a round they hit only one member, since a
// majority must keep its data. They may hit it during a repair too.
var damaging = []kind{
	{name: "empty the disk", weight: 2, damages: true, begin: (*injector).wipe, end: (*injector).start},
	{name: "flip a bit", weight: 2, damages: true, begin: (*injector).flip},
	{name: "flip a bit and kill", weight: 3, damages: true, begin: (*injector).flipAndKill, end: (*injector).start},
	// Only a peer that runs and is reached can tell a member what it has forgotten.
	{name: "roll the disk back", weight: 1, damages: true, alone: true, begin: (*injector).rollBack},
}

func (t *injector) wipe(at int, last time.Duration) error {
	return errors.Join(t.kill(at, last), os.RemoveAll(t.cluster.Members[at].DataFolder()))
}

func (t *injector) flipAndKill(at int, last time.Duration) error {
	return errors.Join(t.kill(at, last), t.flip(at, last))
}

// flip chooses the kind of file and the position by the duration, which is random.
func (t *injector) flip(at int, last time.Duration) error {
	pattern := FileKinds[int(last)%len(FileKinds)]
	err := FlipBit(t.cluster.Members[at].DataFolder(), pattern, float64(last)/float64(lastMax))
	if errors.Is(err, fs.ErrNotExist) {
		// The member has no such file yet, or has just removed it.
		return nil
	}
	return err
}

func (t *injector) rollBack(at int, last time.Duration) error {
	data := t.cluster.Members[at].DataFolder()
	for _, change := range []func() error{
		func() error { return os.CopyFS(data+".copy", os.DirFS(data)) },
		func() error { return errors.Join(os.RemoveAll(data), os.Rename(data+".copy", data)) },
	} {
		if err := t.cluster.WaitUntilReady(); err != nil {
			return err
		}
		t.run.Sleep(gapMax / 3)
		if err := errors.Join(t.kill(at, last), change(), t.start(at)); err != nil {
			return err
		}
	}
	t.run.Sleep(gapMax / 3)
	return nil
}

// FileKinds has a pattern for each kind of file of a member.
var FileKinds = []string{"wal/*.wal", "store/*.segment", "store/*.index", "store/*.tables", "store/MANIFEST", "snap/db"}

// FlipBit flips a bit in the file of a data directory that matches the pattern and has the most content.
// The position is a share of that content, below 1.
func FlipBit(data, pattern string, share float64) error {
	paths, _ := filepath.Glob(filepath.Join(data, "member", pattern))
	var path string
	var content []byte
	for _, other := range paths {
		// A running member may have removed the file. Space that is only reserved is left alone.
		all, _ := os.ReadFile(other)
		if written := bytes.TrimRight(all, "\x00"); len(written) > len(content) {
			path, content = other, written
		}
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	// A zero may be padding, which nothing reads.
	offset := len(content) - len(bytes.TrimLeft(content[int(share*float64(len(content))):], "\x00"))
	_, err = file.WriteAt([]byte{content[offset] ^ 1}, int64(offset))
	return errors.Join(err, file.Close())
}
