// Package record records the operations and watches of concurrent clients, with their responses and
// times, while faults are injected into the servers. It does not check them. docs/internals/histories.md
// describes the format.
package record

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"tenet.test/interop/lines"
	"tenet.test/interop/server"
)

// Config is the configuration of a run.
type Config struct {
	// Servers are running and empty. The clients are distributed over them.
	Servers []*server.Server
	Seed    uint64
	// Operations and Time limit the load.
	Operations int64
	Time       time.Duration
	Clients    int
	// Streams is the number of watch streams, in addition to two watches of the official client.
	Streams int
	// Pause is the average pause of a client between two operations.
	Pause time.Duration
	// NoLeases leaves leases out of the load: a follower of etcd returns the leader's lease with its
	// own revision, which may be older.
	NoLeases bool
	// Faults injects faults until the time is over or the load has ended. All of them have ended when
	// it returns.
	Faults func(*Recorder) error
	Out    io.Writer
	Say    func(format string, args ...any)
}

// Report is the summary of a run.
type Report struct {
	Seed       uint64 `json:"seed"`
	Operations int64  `json:"operations"`
	Lost       int64  `json:"without_answer"`
	Events     int64  `json:"events"`
	Watches    int64  `json:"watches"`
	Resumed    int64  `json:"resumed_watches"`
	Revision   int64  `json:"revision"`
	// Faults counts the faults by name.
	Faults map[string]int `json:"faults"`
}

const (
	// Time limit for the watches to report all events at the end.
	drainTimeout = 30 * time.Second
	// Time limit for each server to respond at the end.
	answerTimeout = 30 * time.Second
)

// Recorder is the state of a run.
type Recorder struct {
	config Config
	began  time.Time
	report Report

	lock sync.Mutex
	out  *bufio.Writer
	// failure ends the run: a response that no server may return, or a full disk.
	failure error

	nextOp, nextWatch, nextStream atomic.Int64
	// The newest revision in any response.
	revision atomic.Int64
	// The last revision that every watch has to reach. It is 0 until the load has ended.
	last   atomic.Int64
	leases leasePool

	// One channel for each server, which is closed while calls to it may begin.
	upLock sync.Mutex
	up     []chan struct{}
	// done is closed when the load ends.
	done chan struct{}
	stop sync.Once
}

// Run records a history.
func Run(config Config) (Report, error) {
	r := &Recorder{
		config: config, began: time.Now(), out: bufio.NewWriterSize(config.Out, 1<<20),
		up: make([]chan struct{}, len(config.Servers)), done: make(chan struct{}),
		report: Report{Seed: config.Seed, Faults: map[string]int{}},
	}
	for at := range r.up {
		r.Shut(at)
		r.Open(at)
	}

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var watchers, clients sync.WaitGroup
	for id := range config.Streams {
		watchers.Go(func() { newStream(r, id).run(ctx) })
	}
	for id := range 2 {
		watchers.Go(func() { r.official(ctx, config.Streams+id) })
	}
	for id := range config.Clients {
		clients.Go(func() { r.client(ctx, id) })
	}
	r.fail(config.Faults(r))
	r.Sleep(r.Left())
	r.end()
	clients.Wait()
	if r.failed() == nil {
		r.fail(r.finish(ctx))
	}
	r.report.Revision = r.last.Load()
	// Watches end when they have reported all events.
	ended := make(chan struct{})
	go func() { watchers.Wait(); close(ended) }()
	select {
	case <-ended:
	case <-time.After(drainTimeout):
		r.fail(fmt.Errorf("the watches did not report all events up to revision %d within %v", r.last.Load(), drainTimeout))
	}
	cancel()
	<-ended
	r.fail(r.out.Flush())
	return r.report, r.failed()
}

// Left returns the remaining time of the load.
func (r *Recorder) Left() time.Duration { return r.config.Time - time.Since(r.began) }

// Sleep waits. It returns false if the load ends before.
func (r *Recorder) Sleep(wait time.Duration) bool {
	select {
	case <-r.done:
		return false
	case <-time.After(wait):
		return true
	}
}

// finish writes through every server and reads all keys, which determines the last revision for the
// watches. Then it puts and deletes a key that matches all watches, since a watch that starts at a
// future revision gets no other event.
func (r *Recorder) finish(ctx context.Context) error {
	var last *client
	for at := range r.config.Servers {
		connection, err := r.config.Servers[at].Client()
		if err != nil {
			return err
		}
		defer connection.Close()
		last = newClient(r, r.config.Clients+at, connection)
		write := func() lines.Request { return lines.Request{Put: last.put(sharedKey)} }
		if _, err := last.insist(ctx, write); err != nil {
			return fmt.Errorf("server %d: %w", at, err)
		}
	}
	read, err := last.insist(ctx, func() lines.Request { return lines.Request{Range: &lines.Range{Key: "\x00", End: "\x00"}} })
	if err != nil {
		return err
	}
	r.last.Store(read.Revision)
	if _, err := last.insist(ctx, func() lines.Request { return lines.Request{Put: last.put(sharedKey)} }); err != nil {
		return err
	}
	_, err = last.insist(ctx, func() lines.Request { return lines.Request{Delete: &lines.Delete{Key: sharedKey}} })
	return err
}

func (r *Recorder) end() { r.stop.Do(func() { close(r.done) }) }

func (r *Recorder) ended() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// Open allows new calls to a server.
func (r *Recorder) Open(at int) {
	r.upLock.Lock()
	defer r.upLock.Unlock()
	close(r.up[at])
}

// Shut prevents new calls to a server, so that a kill interrupts at most one call of each client.
func (r *Recorder) Shut(at int) {
	r.upLock.Lock()
	defer r.upLock.Unlock()
	r.up[at] = make(chan struct{})
}

// wait waits until calls to a server are allowed.
func (r *Recorder) wait(ctx context.Context, at int) {
	r.upLock.Lock()
	up := r.up[at]
	r.upLock.Unlock()
	select {
	case <-up:
	case <-ctx.Done():
	}
}

// now returns the time since the start, by the monotonic clock.
func (r *Recorder) now() int64 { return int64(time.Since(r.began)) }

// Note records a fault.
func (r *Recorder) Note(what string) {
	r.write(lines.Line{Fault: &lines.Fault{What: what, At: r.now()}})
	r.config.Say("%8.3f s: %s", time.Since(r.began).Seconds(), what)
}

func (r *Recorder) write(line lines.Line) {
	text, err := json.Marshal(line)
	r.lock.Lock()
	defer r.lock.Unlock()
	if err == nil {
		_, err = r.out.Write(append(text, '\n'))
	}
	if err != nil && r.failure == nil {
		r.failure = err
	}
	switch {
	case line.Op != nil:
		r.report.Operations++
		if line.Op.Answer == nil {
			r.report.Lost++
		}
	case line.Watch != nil:
		r.report.Watches++
		if line.Watch.Resumes != nil {
			r.report.Resumed++
		}
	case line.Told != nil:
		r.report.Events += int64(len(line.Told.Events))
	case line.Fault != nil:
		r.report.Faults[line.Fault.What]++
	}
}

// fail ends the run if there is an error.
func (r *Recorder) fail(err error) {
	if err == nil {
		return
	}
	r.lock.Lock()
	if r.failure == nil {
		r.failure = err
	}
	r.lock.Unlock()
	r.end()
}

func (r *Recorder) failed() error {
	r.lock.Lock()
	defer r.lock.Unlock()
	return r.failure
}

// saw records a revision from a response.
func (r *Recorder) saw(revision int64) {
	for {
		before := r.revision.Load()
		if revision <= before || r.revision.CompareAndSwap(before, revision) {
			return
		}
	}
}
