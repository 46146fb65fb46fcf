package fulldisk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"tenet.test/interop/server"
)

const (
	// More than one segment of the store takes.
	takeoverKeys = 200
	// More files than a takeover creates.
	takeoverFilesMax = 40
)

// TakeOver starts a server on a directory of etcd again and again, with room for one more file each
// time. The check of the free space passes, so the takeover fails at one file after the other. It needs a tmpfs
// mounted at "data" in the folder, and returns the messages of the failures.
func TakeOver(ctx context.Context, binary, etcd, folder string) ([]string, error) {
	r := run{folder: folder, report: &Report{Acknowledged: takeoverKeys}}
	var err error
	if r.server, err = server.Start(server.Options{Binary: etcd, Folder: folder}); err != nil {
		return nil, err
	}
	defer r.server.Close()
	if err := r.connect(ctx); err != nil {
		return nil, err
	}
	for i := range takeoverKeys {
		if _, err := r.client.Put(ctx, key(i), value(i)); err != nil {
			return nil, err
		}
	}
	var failures []string
	// One file is needed to check that the directory is writable.
	for files := uint64(1); files <= takeoverFilesMax; files++ {
		failure, err := r.tryTakeover(binary, files)
		if err != nil {
			return failures, fmt.Errorf("with room for %d files: %w", files, err)
		}
		if failure != "" {
			failures = append(failures, failure)
			r.server.SetBinary(etcd)
		}
		if err := errors.Join(r.server.Again(), r.readAll(ctx)); err != nil {
			return failures, fmt.Errorf("after a start with room for %d files: %w", files, err)
		}
		if failure == "" {
			if len(failures) < 3 {
				return failures, errors.New("too few takeovers have failed")
			}
			return failures, r.server.Stop()
		}
	}
	return failures, errors.New("no takeover has succeeded")
}

// tryTakeover replaces the running etcd. It returns the message if the takeover fails, and leaves no
// server running and no limit on the files.
func (r *run) tryTakeover(binary string, files uint64) (string, error) {
	if err := errors.Join(r.server.Stop(), r.allowFiles(files)); err != nil {
		return "", err
	}
	logged := len(r.server.Log())
	r.server.SetBinary(binary)
	if r.server.Again() == nil {
		if err := r.server.Stop(); err != nil {
			return "", err
		}
	}
	if err := r.allowFiles(1000); err != nil {
		return "", err
	}
	log := r.server.Log()[logged:]
	if strings.Contains(log, "took over the data directory") {
		return "", nil
	}
	_, message, _ := strings.Cut(log, "cannot take over the data directory "+r.server.DataFolder()+": ")
	cause, _, found := strings.Cut(message, "; make space on its disk. It is still etcd's")
	if !found {
		return "", fmt.Errorf("the log lacks directory or remedy: %s", log)
	}
	if _, err := os.Stat(filepath.Join(r.server.DataFolder(), "member/takeover.tmp")); err == nil {
		return "", errors.New("its drafts are left")
	}
	return cause, nil
}

// allowFiles lets the file system take so many more files, directories and links.
func (r *run) allowFiles(more uint64) error {
	var found syscall.Statfs_t
	if err := syscall.Statfs(r.server.DataFolder(), &found); err != nil {
		return err
	}
	options := fmt.Sprintf("nr_inodes=%d", found.Files-found.Ffree+more)
	return syscall.Mount("tmpfs", r.server.DataFolder(), "tmpfs", syscall.MS_REMOUNT, options)
}
