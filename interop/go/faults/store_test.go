package faults

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tenet.test/interop/server"
)

// TestWritesWaitForAStoreThatHangs checks that writes do not pile up in memory while only the disk of
// the WAL works: first clients are delayed, then the WAL stops. Reads go on.
func TestWritesWaitForAStoreThatHangs(t *testing.T) {
	own := server.For(t)
	client := server.ClientOf(t, own)
	value := strings.Repeat("v", 1<<20)
	put := func(patience time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		_, err := client.Put(ctx, "key", value)
		return err
	}
	var acceptedMiB atomic.Int64
	// fill lets each writer put until a call fails.
	fill := func(writers int, patience time.Duration, mostMiB int64) {
		var group sync.WaitGroup
		for range writers {
			group.Go(func() {
				for acceptedMiB.Load() <= mostMiB && put(patience) == nil {
					acceptedMiB.Add(1)
				}
			})
		}
		group.Wait()
		if acceptedMiB.Load() > mostMiB {
			t.Fatalf("%d MiB were accepted and not flushed", acceptedMiB.Load())
		}
	}
	thread := threadOf(t, own.ProcessID(), "store")
	held, err := hangThreads(thread, 10*time.Minute, "-p", filepath.Base(thread))
	if err != nil {
		t.Fatal(err)
	}
	release := sync.OnceValue(held.release)
	defer func() { _ = release() }()

	server.Eventually(t, "the log names the cause", func() error {
		fill(1, 2*time.Second, 150)
		if !strings.Contains(own.Log(), "delaying writes") {
			return fmt.Errorf("no such line after %d puts", acceptedMiB.Load())
		}
		return nil
	})
	fill(100, 10*time.Second, 700)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if got, err := client.Get(ctx, "key"); err != nil || got.Kvs[0].Version < acceptedMiB.Load() {
		t.Fatalf("a get does not see the %d puts: %v", acceptedMiB.Load(), err)
	}

	if err := release(); err != nil {
		t.Fatal(err)
	}
	server.Eventually(t, "writes resume", func() error { return put(2 * time.Second) })
}

// threadOf returns the folder in /proc of the thread with this name.
func threadOf(t *testing.T, process int, name string) string {
	t.Helper()
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", process))
	for _, thread := range threads {
		if found, _ := os.ReadFile(thread + "/comm"); string(found) == name+"\n" {
			return thread
		}
	}
	t.Fatalf("the server has no thread %q", name)
	return ""
}
