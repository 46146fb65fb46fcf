// Package requests compares etcd and Tenet with random requests. The requests are drawn from the
// descriptors of etcd's API, with every field, every option and every limit, and sent to both
// servers. The responses and the resulting state must be equal.
//
// Package diff tests keys, leases and watches in depth. This package covers all methods and pages
// of both ports, and checks that no request makes a process exit.
package requests

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

const (
	// Time limit for a step. It is far above what either server needs, so that a loaded machine makes
	// no difference.
	patience = 20 * time.Second
	// Time limit with a planted mistake, so that a missing response is found quickly.
	plantedPatience = 3 * time.Second
	// A call that may never end by itself is ended when neither server has sent anything for this
	// time. It is longer than either needs to update slow watches.
	quietTime = 250 * time.Millisecond
	// Interval between two checks of a condition.
	lookInterval = 2 * time.Millisecond
	// Number of steps between two comparisons of the whole state.
	looksApart = 250
	// Leases outlive a round or are revoked. Other tests cover their expiry.
	longTTL = 100_000
)

// Config is the configuration of a round.
type Config struct {
	// The programs of the reference and of the server under test.
	Reference, Tested string
	Folder            string
	Seed              uint64
	Steps             int
	// Methods that are not called.
	Without []string
	// Whether calls are made with JSON if there is a path for it.
	JSON bool
	// The name of the mistake that is planted into the tested server, or "".
	Planted string
	Counts  *Counts
}

// Difference is a list of steps, the last of which has different responses.
type Difference struct {
	Reference, Tested string
	steps             []step
	grew              []int64
}

// Steps returns the steps as text, one on each line.
func (d *Difference) Steps() (lines []string) {
	for _, s := range d.steps {
		lines = append(lines, s.String())
	}
	return lines
}

// round is a sequence of steps on two new servers.
type round struct {
	Config
	peers [2]*peer
	at    moment
	// Steps that must follow the last response.
	next []step
	// Set once IDs that the servers chose are part of keys or values, so that hashes differ.
	unhashed bool
	steps    []step
	grew     []int64
	nobody   []net.Listener
}

// Run plays a round. It returns nil if there is no difference.
func Run(ctx context.Context, config Config) (*Difference, error) {
	r, err := newRound(ctx, config)
	defer r.close()
	if err != nil {
		return nil, err
	}
	random := rand.New(rand.NewPCG(config.Seed, 3))
	for n := range config.Steps {
		d := drawer{rand.New(rand.NewPCG(random.Uint64(), 4)), &r.at}
		asks := []step{d.step()}
		if m := asks[0].method; m != nil && slices.Contains(config.Without, m.name) {
			continue
		}
		if n%looksApart == 0 {
			asks = append(aboutRoot(), asks...)
		}
		if (n+1)%looksApart == 0 || n+1 == config.Steps {
			asks = append(asks, looks()...)
		}
		for ; len(asks) > 0; asks = asks[1:] {
			found, err := r.turn(ctx, asks[0])
			if found != nil || err != nil {
				return found, err
			}
			asks = append(asks[:1:1], append(r.next, asks[1:]...)...)
		}
	}
	return nil, r.goodbye()
}

func newRound(ctx context.Context, config Config) (*round, error) {
	r := &round{Config: config, at: moment{revision: 1, compacted: -1, json: config.JSON}}
	if config.JSON {
		// Every path is tested, also in a short time.
		r.at.due = slices.Clone(methods)
	}
	folder, err := os.MkdirTemp(config.Folder, "round")
	if err != nil {
		return r, err
	}
	r.Folder = folder
	planted, err := newMistake(config.Planted)
	if err != nil {
		return r, err
	}
	var errs [2]error
	both(func(i int) {
		// The reference need not survive a crash, so it runs without fsync.
		if i == 0 {
			r.peers[i], errs[i] = startPeer(ctx, config.Reference, folder, "reference", []string{"--unsafe-no-fsync"}, nil)
		} else {
			r.peers[i], errs[i] = startPeer(ctx, config.Tested, folder, "tested", nil, planted)
		}
	})
	if err := errors.Join(errs[:]...); err != nil {
		return r, err
	}
	if planted != nil {
		planted.kill = func() { _ = r.peers[1].server.Kill() }
	}
	return r, r.placeNobody()
}

// placeNobody opens addresses for members that do not exist. It closes every connection to them.
func (r *round) placeNobody() error {
	for k := range 4 {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		r.nobody = append(r.nobody, listener)
		go func() {
			for {
				connection, err := listener.Accept()
				if err != nil {
					return
				}
				connection.Close()
			}
		}()
		name := fmt.Sprintf("nobody.%d:1", k)
		r.at.urls = append(r.at.urls, "http://"+name)
		for _, p := range r.peers {
			p.ids.words = append(p.ids.words, listener.Addr().String(), name)
		}
	}
	return nil
}

func (r *round) close() {
	for _, p := range r.peers {
		p.close()
	}
	for _, listener := range r.nobody {
		listener.Close()
	}
	os.RemoveAll(r.Folder)
}

// goodbye stops both servers, which must still be running.
func (r *round) goodbye() error {
	return errors.Join(r.peers[0].server.Stop(), r.peers[1].server.Stop())
}

// both calls do for the two servers concurrently.
func both(do func(i int)) {
	var all sync.WaitGroup
	for i := range 2 {
		all.Go(func() { do(i) })
	}
	all.Wait()
}

// ErrReferenceEnded ends a round in which etcd exited for a reason of its own: some seconds after a
// downgrade was enabled it looks for the version that the entries in its WAL need, and panics at some.
var ErrReferenceEnded = errors.New("the reference exited while it looked for the version of its WAL")

// turn plays a step on both servers and compares the responses.
func (r *round) turn(ctx context.Context, s step) (*Difference, error) {
	r.next = nil
	r.steps = append(r.steps, s)
	if s.asRoot {
		s.metadata = r.at.ofRoot()
	}
	limit := patience
	if r.Planted != "" {
		limit = plantedPatience
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	before := r.at.revision
	got, same, err := r.ask(ctx, s)
	r.grew = append(r.grew, r.at.revision-before)
	if !r.peers[0].lives() {
		if strings.Contains(r.peers[0].server.LogTail(), "wal.MinimalEtcdVersion") {
			return nil, ErrReferenceEnded
		}
		return nil, fmt.Errorf("the reference exited after %v\n%s", s, r.peers[0].server.LogTail())
	}
	if !r.peers[1].lives() {
		same, got[1].end = false, "the process exited: "+r.peers[1].server.LogTail()
	}
	r.Counts.step(s, got[0], got[1])
	if same || err != nil {
		return nil, err
	}
	return &Difference{Reference: got[0].String(), Tested: got[1].String(), steps: r.steps, grew: r.grew}, nil
}

// ask returns both responses, and whether they are as expected.
func (r *round) ask(ctx context.Context, s step) (got [2]answer, same bool, err error) {
	meant := meantBy(s)
	allowed := func() bool { return meant != nil && meant.allows != nil && meant.allows(got[0], got[1]) }
	switch {
	case meant != nil && r.Reference == r.Tested:
		// A server is compared with itself, so there is no intended difference.
		return got, true, nil
	case meant != nil && meant.want != nil:
		got[1] = r.peers[1].alone(ctx, s)
		return got, meant.want(got[1]), nil
	case s.page != nil:
		both(func(i int) { got[i] = r.peers[i].get(ctx, s.page) })
		return got, allowed() || got[0].equal(got[1]), nil
	}
	asked := [2]step{s, s}
	if meant != nil && meant.instead != nil {
		asked[0] = meant.instead(s)
	}
	if planted := r.peers[1].planted; planted != nil && planted.rootForAll {
		asked[1].metadata = r.at.ofRoot()
	}
	var calls [2]*running
	for i, p := range r.peers {
		calls[i] = p.begin(ctx, asked[i])
		defer calls[i].cancel()
	}
	got = r.await(ctx, calls)
	if allowed() {
		return got, true, nil
	}
	if got[0].equal(got[1]) {
		r.follow(s, got[0])
		err = r.settle(ctx, s, calls)
	}
	return got, got[0].equal(got[1]), err
}

// await waits for both responses. A call that may never end by itself is complete when both
// responses are equal and nothing more arrives.
func (r *round) await(ctx context.Context, calls [2]*running) (got [2]answer) {
	read := func() [2]answer {
		got := [2]answer{calls[0].answer(r.peers[0]), calls[1].answer(r.peers[1])}
		if r.unhashed {
			got[0].forgetHash()
			got[1].forgetHash()
		}
		return got
	}
	of := calls[1].step.method
	for !(calls[0].hasEnded() && calls[1].hasEnded()) {
		if of.waits() && !calls[0].hasEnded() && !calls[1].hasEnded() &&
			calls[0].isQuiet(quietTime) && calls[1].isQuiet(quietTime) {
			got = read()
			if got[0].equal(got[1]) && (!of.queues() || r.isQueued(ctx, calls[1].step)) {
				return got
			}
		}
		select {
		case <-calls[0].ended:
			// The other call must end, too. The timeout ends both.
			<-calls[1].ended
		case <-calls[1].ended:
			<-calls[0].ended
		case <-time.After(lookInterval):
		}
	}
	return read()
}

// removeWaiter deletes the key of a canceled call. While authentication is enabled etcd does not: it
// has no token of its own.
func (r *round) removeWaiter(ctx context.Context, p *peer, s step) error {
	prefix, end := queueOf(s)
	kv := pb.NewKVClient(p.connection)
	newest, err := kv.Range(r.rootAt(ctx, p), &pb.RangeRequest{
		Key: prefix, RangeEnd: end, Limit: 1, SortTarget: pb.RangeRequest_CREATE, SortOrder: pb.RangeRequest_DESCEND,
	})
	if err != nil || len(newest.Kvs) == 0 {
		return fmt.Errorf("%s has no key of a canceled call: %w", p.name, err)
	}
	_, err = kv.DeleteRange(r.rootAt(ctx, p), &pb.DeleteRangeRequest{Key: newest.Kvs[0].Key})
	return err
}

// queueOf returns the range of the keys with which calls wait for a lock or an election.
func queueOf(s step) (prefix, end []byte) {
	named, ok := s.ask().(interface{ GetName() []byte })
	if !ok {
		return nil, nil
	}
	return append(slices.Clone(named.GetName()), '/'), append(slices.Clone(named.GetName()), '0')
}

// isQueued reports whether a call waits for another holder on both servers.
func (r *round) isQueued(ctx context.Context, s step) bool {
	prefix, end := queueOf(s)
	if prefix == nil {
		return false
	}
	for _, p := range r.peers {
		held, err := pb.NewKVClient(p.connection).Range(r.rootAt(ctx, p), &pb.RangeRequest{Key: prefix, RangeEnd: end, CountOnly: true})
		if err != nil || held.Count < 2 {
			return false
		}
	}
	return true
}

// settle waits for the effects of a call that follow its response. A canceled waiter for a lock
// deletes its key, and a compaction may still be running, on which later hashes depend.
func (r *round) settle(ctx context.Context, s step, calls [2]*running) error {
	if s.method.queues() && !calls[1].hasEnded() {
		for i, p := range r.peers {
			before, err := p.revision(r.rootAt(ctx, p))
			if err != nil {
				return err
			}
			calls[i].cancel()
			if i == 0 && r.at.enabled {
				if err := r.removeWaiter(ctx, p, s); err != nil {
					return err
				}
			}
			if err := r.until(ctx, func() (bool, error) {
				revision, err := p.revision(r.rootAt(ctx, p))
				r.at.revision = max(r.at.revision, revision)
				return revision > before, err
			}); err != nil {
				return fmt.Errorf("%s keeps the key of a canceled call: %w", p.name, err)
			}
		}
	}
	if compaction, ok := s.ask().(*pb.CompactionRequest); ok && r.at.compacted == compaction.Revision && !compaction.Physical {
		for _, p := range r.peers {
			if err := r.until(ctx, func() (bool, error) {
				hash, err := pb.NewMaintenanceClient(p.connection).HashKV(r.rootAt(ctx, p), &pb.HashKVRequest{Revision: compaction.Revision})
				return hash.GetCompactRevision() != compaction.Revision, err
			}); err != nil {
				return fmt.Errorf("%s does not finish its compaction: %w", p.name, err)
			}
		}
	}
	return nil
}

func (r *round) until(ctx context.Context, holds func() (bool, error)) error {
	for {
		held, err := holds()
		if held || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(lookInterval):
		}
	}
}

// looks returns the steps that compare the whole state.
func looks() (all []step) {
	for _, ask := range []struct {
		name string
		ask  proto.Message
	}{
		{"etcdserverpb.Maintenance/HashKV", &pb.HashKVRequest{}},
		{"etcdserverpb.KV/Range", &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}},
		{"etcdserverpb.Lease/LeaseLeases", &pb.LeaseLeasesRequest{}},
		{"etcdserverpb.Cluster/MemberList", &pb.MemberListRequest{Linearizable: true}},
		{"etcdserverpb.Maintenance/Alarm", &pb.AlarmRequest{}},
	} {
		all = append(all, step{method: methodNamed(ask.name), asks: []proto.Message{ask.ask}, asRoot: true})
	}
	return all
}
