// Package rolling replaces the members of a cluster one by one by another program, and operates a
// cluster of both programs, while clients write and watch.
package rolling

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	writers     = 8
	callTimeout = 10 * time.Second
	prefix      = "rolling/"
)

// load writes numbers through one client and watches them through another. Both know all members.
type load struct {
	// Time between two writes of a writer.
	pause time.Duration
	// The revision of the last event that the watch has reported.
	watched  atomic.Int64
	answered atomic.Int64
	begun    [writers]atomic.Int64
	stop     context.CancelFunc
	writing  sync.WaitGroup
	watching sync.WaitGroup

	lock sync.Mutex
	// The numbers that were acknowledged, by writer, and those that the watch has reported.
	written [writers][]int
	seen    [writers][]int
	errors  []string
}

// begin starts the load. It goes on until end.
func begin(writes, watches *clientv3.Client, pause time.Duration) *load {
	ctx, stop := context.WithCancel(context.Background())
	l := &load{pause: pause}
	watched, endWatch := context.WithCancel(context.Background())
	l.watching.Go(func() { l.watch(watched, watches) })
	for writer := range writers {
		l.writing.Go(func() { l.write(ctx, writes, writer) })
	}
	l.stop = func() {
		stop()
		l.writing.Wait()
		// What was written last may still be on its way.
		for deadline := time.Now().Add(callTimeout); l.check() != nil && time.Now().Before(deadline); {
			time.Sleep(10 * time.Millisecond)
		}
		endWatch()
		l.watching.Wait()
	}
	return l
}

func (l *load) write(ctx context.Context, client *clientv3.Client, writer int) {
	for number := 1; ctx.Err() == nil; number++ {
		l.begun[writer].Add(1)
		since := time.Now()
		call, cancel := context.WithTimeout(context.Background(), callTimeout)
		_, err := client.Put(call, fmt.Sprintf("%s%d", prefix, writer), strconv.Itoa(number))
		cancel()
		l.lock.Lock()
		if err == nil {
			l.written[writer] = append(l.written[writer], number)
			l.answered.Add(1)
		} else {
			l.errors = append(l.errors, fmt.Sprintf("after %v: %v", time.Since(since).Round(time.Millisecond), err))
		}
		l.lock.Unlock()
		time.Sleep(l.pause)
	}
}

// watch goes on after the last event if a watch is canceled, as any program has to.
func (l *load) watch(ctx context.Context, client *clientv3.Client) {
	for next := int64(1); ctx.Err() == nil; time.Sleep(l.pause) {
		for answer := range client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(next)) {
			next = l.note(answer, next)
		}
	}
}

// note records the events of a response, and returns the revision after them.
func (l *load) note(answer clientv3.WatchResponse, next int64) int64 {
	l.lock.Lock()
	defer l.lock.Unlock()
	for _, event := range answer.Events {
		writer, _ := strconv.Atoi(strings.TrimPrefix(string(event.Kv.Key), prefix))
		number, _ := strconv.Atoi(string(event.Kv.Value))
		l.seen[writer] = append(l.seen[writer], number)
		l.watched.Store(event.Kv.ModRevision)
		next = event.Kv.ModRevision + 1
	}
	return next
}

// settle waits until all calls that are under way have ended.
func (l *load) settle() {
	var before [writers]int64
	for writer := range writers {
		before[writer] = l.begun[writer].Load()
	}
	for writer := range writers {
		for l.begun[writer].Load() == before[writer] {
			time.Sleep(time.Millisecond)
		}
	}
}

// failures returns the errors so far.
func (l *load) failures() []string {
	l.lock.Lock()
	defer l.lock.Unlock()
	return slices.Clone(l.errors)
}

// reported returns the acknowledged numbers of a writer as the watch has reported them. A write that
// failed may take effect at any later time, so it has no place in the order.
func (l *load) reported(writer int) []int {
	return slices.DeleteFunc(slices.Clone(l.seen[writer]), func(number int) bool {
		_, acknowledged := slices.BinarySearch(l.written[writer], number)
		return !acknowledged
	})
}

// check returns what is wrong with the events: each acknowledged write must be reported once, in
// order.
func (l *load) check() error {
	l.lock.Lock()
	defer l.lock.Unlock()
	for writer, written := range l.written {
		if reported := l.reported(writer); !slices.Equal(reported, written) {
			at := 0
			for at < min(len(reported), len(written)) && reported[at] == written[at] {
				at++
			}
			return fmt.Errorf("writer %d: after %d equal ones, %v were acknowledged and %v reported", writer, at,
				written[at:min(at+5, len(written))], reported[at:min(at+5, len(reported))])
		}
	}
	return nil
}

// inOrder checks that all writes were reported once and in order, also those that failed. It is
// called after end.
func (l *load) inOrder() error {
	for writer, seen := range l.seen {
		for i := 1; i < len(seen); i++ {
			if seen[i] <= seen[i-1] {
				return fmt.Errorf("writer %d: %d was reported after %d", writer, seen[i], seen[i-1])
			}
		}
	}
	return nil
}

// end stops the load and checks its events.
func (l *load) end() error {
	l.stop()
	return l.check()
}
