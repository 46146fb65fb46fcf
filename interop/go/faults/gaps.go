package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

const (
	// A write begins at this interval, even if earlier ones are unfinished, through each member in
	// turn.
	writeInterval = 4 * time.Millisecond
	writeTimeout  = 3 * time.Second
	// Time without faults before each interruption.
	calm = time.Second
	// Time limit for writes to succeed again.
	gapTimeout = 20 * time.Second
)

// Gaps holds the times without a successful write, in milliseconds.
type Gaps struct {
	Median float64   `json:"median_ms"`
	Worst  float64   `json:"worst_ms"`
	All    []float64 `json:"all_ms"`
}

// Interruption is an event that hits the leader, and the recovery from it.
type Interruption struct {
	Name  string
	begin func(*server.Cluster, int) error
	end   func(*server.Cluster, int) error
}

// Nothing leaves the leader alone, which shows the gaps of the machine and of the load.
func Nothing() Interruption {
	nothing := func(*server.Cluster, int) error { return nil }
	return Interruption{"nothing", nothing, nothing}
}

// Killed kills the leader.
func Killed() Interruption {
	return Interruption{
		"leader killed",
		func(c *server.Cluster, at int) error { return c.Members[at].Kill() },
		func(c *server.Cluster, at int) error { return c.Members[at].Again() },
	}
}

// Paused pauses the leader with SIGSTOP.
func Paused() Interruption {
	signal := func(signal syscall.Signal) func(*server.Cluster, int) error {
		return func(c *server.Cluster, at int) error { return syscall.Kill(c.Members[at].ProcessID(), signal) }
	}
	return Interruption{"leader stopped", signal(syscall.SIGSTOP), signal(syscall.SIGCONT)}
}

// Hung makes the leader's disk hang: no sync returns.
func Hung() Interruption {
	var held *disk
	return Interruption{
		"leader's disk hung",
		func(c *server.Cluster, at int) (err error) {
			held, err = hang(c.Members[at].ProcessID(), 2*gapTimeout)
			return err
		},
		func(*server.Cluster, int) error { return held.release() },
	}
}

// HandedOver transfers the leadership on request.
func HandedOver() Interruption {
	return Interruption{
		"leadership handed over",
		func(c *server.Cluster, at int) error { return moveLeader(c, (at+1)%members) },
		func(*server.Cluster, int) error { return nil },
	}
}

// Stopped stops the leader with SIGTERM. It transfers the leadership before it exits.
func Stopped() Interruption {
	return Interruption{
		"leader ended by SIGTERM",
		func(c *server.Cluster, at int) error { return c.Members[at].Stop() },
		func(c *server.Cluster, at int) error { return c.Members[at].Again() },
	}
}

// Measure interrupts the leader of a new cluster repeatedly, under load.
func Measure(binary string, interruption Interruption, times int) (Gaps, error) {
	folder, err := os.MkdirTemp("", "gaps")
	if err != nil {
		return Gaps{}, err
	}
	defer os.RemoveAll(folder)
	cluster, err := server.NewCluster(server.Setup{Binaries: three(binary), Folder: folder})
	if err != nil {
		return Gaps{}, err
	}
	defer cluster.Close()
	if err := cluster.Start(); err != nil {
		return Gaps{}, err
	}
	load, err := begin(cluster)
	if err != nil {
		return Gaps{}, err
	}
	defer load.end()
	var gaps Gaps
	for range times {
		gap, err := load.interrupt(cluster, interruption)
		if err != nil {
			return gaps, fmt.Errorf("%s: %w", interruption.Name, err)
		}
		gaps.All = append(gaps.All, float64(gap.Microseconds())/1000)
	}
	slices.Sort(gaps.All)
	gaps.Median, gaps.Worst = gaps.All[len(gaps.All)/2], gaps.All[len(gaps.All)-1]
	return gaps, nil
}

// load writes through all members at a steady rate, and measures the gaps between acknowledgements.
type load struct {
	began   time.Time
	clients []*clientv3.Client
	stop    context.CancelFunc
	writes  sync.WaitGroup
	// last is the time of the newest acknowledgement. longest is the longest gap since its reset.
	lock          sync.Mutex
	last, longest time.Duration
	acknowledged  atomic.Int64
}

func begin(cluster *server.Cluster) (*load, error) {
	ctx, stop := context.WithCancel(context.Background())
	l := &load{began: time.Now(), stop: stop}
	for _, member := range cluster.Members {
		client, err := member.Client()
		if err != nil {
			return nil, err
		}
		l.clients = append(l.clients, client)
	}
	l.writes.Go(func() {
		ticker := time.NewTicker(writeInterval)
		defer ticker.Stop()
		for n := 0; ; n++ {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				l.writes.Go(func() { l.write(ctx, n) })
			}
		}
	})
	return l, nil
}

func (l *load) write(ctx context.Context, n int) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if _, err := l.clients[n%len(l.clients)].Put(ctx, fmt.Sprintf("key/%03d", n%1000), "value"); err != nil {
		return
	}
	l.acknowledged.Add(1)
	l.lock.Lock()
	defer l.lock.Unlock()
	now := time.Since(l.began)
	l.longest = max(l.longest, now-l.last)
	l.last = now
}

func (l *load) end() {
	l.stop()
	l.writes.Wait()
	for _, client := range l.clients {
		client.Close()
	}
}

// interrupt returns the longest time without an acknowledgement around one interruption.
func (l *load) interrupt(cluster *server.Cluster, interruption Interruption) (time.Duration, error) {
	if err := cluster.WaitUntilReady(); err != nil {
		return 0, err
	}
	time.Sleep(calm)
	l.lock.Lock()
	l.longest = 0
	l.lock.Unlock()
	at := leader(cluster, 0)
	if err := interruption.begin(cluster, at); err != nil {
		return 0, err
	}
	began := time.Since(l.began)
	// The gap is over when writes have been acknowledged steadily for a while.
	steady := calm
	for since := began; ; time.Sleep(writeInterval) {
		l.lock.Lock()
		last, longest := l.last, l.longest
		l.lock.Unlock()
		now := time.Since(l.began)
		if now-last > steady/10 {
			since = now
		}
		if now-since > steady {
			return longest, interruption.end(cluster, at)
		}
		if now-began > gapTimeout {
			return 0, errors.Join(fmt.Errorf("no write was acknowledged for %v", gapTimeout), interruption.end(cluster, at))
		}
	}
}
