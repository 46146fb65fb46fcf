package record

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"tenet.test/interop/lines"
)

// The timeouts of a call. The short one can expire while the server is paused, the long one does
// not.
var callTimeouts = []time.Duration{700 * time.Millisecond, 5 * time.Second}

// client sends one request after another, with the retries of the official client.
type client struct {
	run    *Recorder
	id     int
	random *rand.Rand
	kv     pb.KVClient
	lease  pb.LeaseClient
	// The stream for renewals; nil after an error.
	renewals     pb.Lease_LeaseKeepAliveClient
	stopRenewals context.CancelFunc
	written      int
}

func newClient(r *Recorder, id int, connection *clientv3.Client) *client {
	return &client{
		run: r, id: id,
		random: rand.New(rand.NewPCG(r.config.Seed, uint64(id)+1000)),
		kv:     clientv3.RetryKVClient(connection),
		// This is not the official lease client, which repeats grants and revokes whose responses were
		// lost, and returns the result of the repetition.
		lease: pb.NewLeaseClient(connection.ActiveConnection()),
	}
}

// Average pause of a client after a request without a response. A partitioned member keeps failing,
// and with too many requests of unknown outcome almost any order would be valid.
const discouraged = 60 * time.Millisecond

// client sends random requests until the load ends.
func (r *Recorder) client(ctx context.Context, id int) {
	at := id % len(r.config.Servers)
	connection, err := r.config.Servers[at].Client()
	if err != nil {
		r.fail(err)
		return
	}
	defer connection.Close()
	c := newClient(r, id, connection)
	defer c.dropRenewals()
	for !r.ended() {
		r.wait(ctx, at)
		op := c.ask(ctx, c.draw())
		if op.ID >= r.config.Operations {
			r.end()
		}
		if op.Answer == nil {
			time.Sleep(time.Duration(c.random.Int64N(2 * int64(discouraged))))
			continue
		}
		c.learn(op)
		if r.config.Pause > 0 {
			time.Sleep(time.Duration(c.random.Int64N(2 * int64(r.config.Pause))))
		}
	}
}

// ask sends a request and records it.
func (c *client) ask(ctx context.Context, request lines.Request) lines.Op {
	timeout := callTimeouts[c.random.IntN(len(callTimeouts))]
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	op := lines.Op{ID: c.run.nextOp.Add(1), Client: c.id, Call: c.run.now(), Request: request}
	revision, answer, err := c.send(ctx, request)
	op.Return = c.run.now()
	if err != nil {
		answer, err = refusal(err)
		if err != nil {
			c.run.fail(err)
		}
	}
	op.Revision, op.Answer = revision, answer
	c.run.saw(revision)
	c.run.write(lines.Line{Op: &op})
	return op
}

// insist sends requests until one gets a response.
func (c *client) insist(ctx context.Context, request func() lines.Request) (lines.Op, error) {
	for end := time.Now().Add(answerTimeout); time.Now().Before(end); time.Sleep(discouraged) {
		if op := c.ask(ctx, request()); op.Answer != nil {
			return op, nil
		}
	}
	return lines.Op{}, fmt.Errorf("no response within %v after all faults had ended", answerTimeout)
}

// refusal converts an error to a rejection, or to nil if the outcome is unknown. It returns errors
// that the load must not cause.
func refusal(err error) (*lines.Answer, error) {
	switch status.Code(err) {
	case codes.NotFound:
		return &lines.Answer{Refused: lines.LeaseNotFound}, nil
	case codes.FailedPrecondition:
		// A member that has rejoined is a learner at first.
		if status.Convert(err).Message() == "etcdserver: rpc not supported for learner" {
			return nil, nil
		}
		return &lines.Answer{Refused: lines.LeaseExists}, nil
	case codes.OutOfRange:
		if status.Convert(err).Message() == "etcdserver: mvcc: required revision has been compacted" {
			return &lines.Answer{Refused: lines.Compacted}, nil
		}
		return &lines.Answer{Refused: lines.Future}, nil
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		return nil, nil
	case codes.Unknown:
		// etcd returns this error when the leader has changed.
		if status.Convert(err).Message() == "raft proposal dropped" {
			return nil, nil
		}
	}
	return nil, err
}

// learn updates the pool of leases that later requests use.
func (c *client) learn(op lines.Op) {
	switch {
	case op.Request.Grant != nil && op.Answer.Grant != nil:
		c.run.leases.add(op.Answer.Grant.Lease)
	case op.Request.KeepAlive != nil && op.Answer.Lease.TTL <= 0,
		op.Request.Revoke != nil:
		// A lease that is gone stays in the pool for a while, so that it is used again.
		if c.random.IntN(3) == 0 {
			id := op.Request.KeepAlive
			if id == nil {
				id = op.Request.Revoke
			}
			c.run.leases.drop(id.Lease)
		}
	}
}

// leasePool holds the leases that all clients share.
type leasePool struct {
	lock sync.Mutex
	ids  []int64
}

// leasesMax is the size of the pool.
const leasesMax = 24

func (p *leasePool) add(id int64) {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.ids = append(p.ids, id)
	if len(p.ids) > leasesMax {
		p.ids = p.ids[1:]
	}
}

func (p *leasePool) drop(id int64) {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.ids = slices.DeleteFunc(p.ids, func(other int64) bool { return other == id })
}

func (p *leasePool) any(random *rand.Rand) (int64, bool) {
	p.lock.Lock()
	defer p.lock.Unlock()
	if len(p.ids) == 0 {
		return 0, false
	}
	return p.ids[random.IntN(len(p.ids))], true
}
