package faults

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

const (
	missedClients = 200
	// Time limit for a member to catch up.
	backTimeout = 10 * time.Minute
)

// Return describes how a member caught up that was down during many writes.
type Return struct {
	// Time from its start until it has all the writes that it missed.
	Seconds float64 `json:"seconds"`
	// Its highest memory use during that time, without the page cache.
	MemoryMiB int `json:"memory_mib"`
	// Latency of puts to the leader during that time, in milliseconds.
	PutMedian float64 `json:"put_median_ms"`
	PutWorst  float64 `json:"put_p999_ms"`
	// The puts that have failed.
	PutsFailed int `json:"puts_failed"`
}

// Way is how a member gets what it has missed.
type Way string

const (
	// BySnapshot lets the leader truncate its log.
	BySnapshot Way = "by snapshot"
	// ByLog makes the leader keep its whole log.
	ByLog Way = "by log"
	// ByRejoin empties the member's disk. It is back when it votes.
	ByRejoin Way = "by rejoin"
)

// ComeBack kills a follower of a new cluster, writes the given number of keys, and starts the
// follower again.
func ComeBack(binary string, missed, valueBytes int, way Way) (Return, error) {
	folder, err := os.MkdirTemp("", "back")
	if err != nil {
		return Return{}, err
	}
	defer os.RemoveAll(folder)
	flags := []string{"--quota-backend-bytes=8589934592"}
	if way == ByLog {
		flags = append(flags, fmt.Sprintf("--snapshot-catchup-entries=%d", 2*missed))
	}
	cluster, err := server.NewCluster(server.Setup{Binaries: three(binary), Folder: folder, Flags: flags})
	if err != nil {
		return Return{}, err
	}
	defer cluster.Close()
	if err := cluster.Start(); err != nil {
		return Return{}, err
	}
	at := leader(cluster, 0)
	away := cluster.Members[(at+1)%members]
	if err := away.Kill(); err != nil {
		return Return{}, err
	}
	if way == ByRejoin {
		if err := os.RemoveAll(away.DataFolder()); err != nil {
			return Return{}, err
		}
	}
	client, err := cluster.Members[at].Client()
	if err != nil {
		return Return{}, err
	}
	defer client.Close()
	if err := write(client, missed, valueBytes); err != nil {
		return Return{}, err
	}
	revision, err := server.CurrentRevision(context.Background(), client)
	if err != nil {
		return Return{}, err
	}
	puts := measurePuts(client)
	defer puts.end()
	began := time.Now()
	if err := away.Launch(); err != nil {
		return Return{}, err
	}
	peak := server.WatchPeak(away.ProcessID())
	found := Return{}
	for {
		status, err := statusOf(away)
		if err == nil && status.Header.Revision >= revision && !status.IsLearner {
			break
		}
		if time.Since(began) > backTimeout {
			return found, fmt.Errorf("the member did not catch up within %v:\n%s", backTimeout, away.LogTail())
		}
		time.Sleep(10 * time.Millisecond)
	}
	found.Seconds = time.Since(began).Seconds()
	found.MemoryMiB = int(peak() >> 20)
	latencies := puts.end()
	found.PutMedian, found.PutWorst = latencies[len(latencies)/2], latencies[len(latencies)*999/1000]
	found.PutsFailed = puts.failed
	return found, nil
}

// write puts the given number of different keys.
func write(client *clientv3.Client, count, valueBytes int) error {
	value := string(bytes.Repeat([]byte("x"), valueBytes))
	ctx, fail := context.WithCancelCause(context.Background())
	defer fail(nil)
	var clients sync.WaitGroup
	for first := range missedClients {
		clients.Go(func() {
			for n := first; n < count; n += missedClients {
				if _, err := client.Put(ctx, fmt.Sprintf("missed/%09d", n), value); err != nil {
					fail(err)
					return
				}
			}
		})
	}
	clients.Wait()
	return context.Cause(ctx)
}

// puts sends puts to a member, one after the other, at a steady rate.
type puts struct {
	stop      context.CancelFunc
	done      sync.WaitGroup
	latencies []float64
	failed    int
}

func measurePuts(client *clientv3.Client) *puts {
	ctx, stop := context.WithCancel(context.Background())
	p := &puts{stop: stop}
	p.done.Go(func() {
		ticker := time.NewTicker(writeInterval)
		defer ticker.Stop()
		for ctx.Err() == nil {
			began := time.Now()
			if _, err := client.Put(ctx, "meanwhile", "value"); err == nil {
				p.latencies = append(p.latencies, float64(time.Since(began).Microseconds())/1000)
			} else if ctx.Err() == nil {
				p.failed++
			}
			<-ticker.C
		}
	})
	return p
}

// end stops the puts and returns their latencies in milliseconds, in ascending order.
func (p *puts) end() []float64 {
	p.stop()
	p.done.Wait()
	slices.Sort(p.latencies)
	return p.latencies
}
