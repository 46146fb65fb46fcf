package diff

import (
	"context"
	"fmt"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// answer is the result of a step on one server, in the client's terms. It must be equal on both
// servers.
type answer struct {
	lines []line
	// An error, or a result that has no message.
	words string
}

type line struct {
	label   string
	message proto.Message
	// For the events of a watch: the index of the first one after each time that it was opened.
	openings []int
}

func failed(err error) answer {
	of := status.Convert(err)
	return answer{words: fmt.Sprintf("%v %q", of.Code(), of.Message())}
}

// equal compares the answer of the reference with another one. It does not format the messages, since
// there are many answers and few differences.
func (a answer) equal(other answer) bool {
	if a.words != other.words || len(a.lines) != len(other.lines) {
		return false
	}
	for i, line := range a.lines {
		if line.label != other.lines[i].label || !line.sameMessage(other.lines[i].message) {
			return false
		}
	}
	return true
}

// sameMessage allows for one race in etcd: it learns only after it has opened a watch that the watch
// wants previous values, so the first events may lack them, also those of a resumed watch.
func (reference line) sameMessage(tested proto.Message) bool {
	if proto.Equal(reference.message, tested) {
		return true
	}
	lacking, ok := reference.message.(*pb.WatchResponse)
	complete, both := tested.(*pb.WatchResponse)
	if !ok || !both || len(lacking.Events) != len(complete.Events) {
		return false
	}
	complete = proto.Clone(complete).(*pb.WatchResponse)
	for _, first := range reference.openings {
		for i := first; i < len(lacking.Events) && lacking.Events[i].PrevKv == nil; i++ {
			complete.Events[i].PrevKv = nil
		}
	}
	return proto.Equal(lacking, complete)
}

func (a answer) String() string {
	var parts []string
	if a.words != "" {
		parts = append(parts, a.words)
	}
	for _, line := range a.lines {
		parts = append(parts, strings.TrimSpace(line.label+" "+text(line.message)))
	}
	if len(parts) == 0 {
		return "nothing"
	}
	return strings.Join(parts, " | ")
}

// do plays a step, except those that concern a whole server.
func (s *seat) do(ctx context.Context, ask any) answer {
	ctx, cancel := context.WithTimeout(ctx, s.peer.patience())
	defer cancel()
	switch ask := ask.(type) {
	case quiet:
		return s.quiet(ctx)
	case notices:
		return s.notices(ctx)
	case *abandon:
		return s.abandon(ctx, ask)
	case *onWatch:
		return s.onWatch(ctx, s.outgoing(ask).(*onWatch))
	case shared:
		return s.race(ctx, ask)
	}
	return s.request(ctx, ask)
}

// request sends a request to the KV, Lease or Maintenance service.
func (s *seat) request(ctx context.Context, ask any) answer {
	if _, ok := ask.(*pb.CompactionRequest); ok {
		// The set of watches that a compaction affects must not depend on their speed.
		if err := s.settle(ctx); err != nil {
			return failed(err)
		}
		// etcd keeps no hash for a compaction that begins before the previous one is finished.
		if err := s.finishCompaction(ctx); err != nil {
			return failed(err)
		}
	}
	if hash, ok := ask.(*pb.HashKVRequest); ok {
		if s.isForgotten(hash.Revision) {
			return answer{words: notAsked}
		}
		if err := s.finishCompaction(ctx); err != nil {
			return failed(err)
		}
	}
	out := s.outgoing(ask)
	got := s.peer.call(ctx, s.peer.plant.asked(out).(proto.Message))
	if got.err != nil {
		return failed(got.err)
	}
	s.peer.plant.answered(out, got.message)
	s.follow(out, got.message)
	if _, ok := ask.(*pb.LeaseRevokeRequest); ok && s.shares() {
		if err := s.learnRevoke(ctx); err != nil {
			return failed(err)
		}
	}
	s.incoming(ask, got.message)
	normalize(ask.(proto.Message), got.message)
	return answer{lines: []line{{message: got.message}}}
}

// finishCompaction waits until the last compaction is finished. Its end changes the response to
// HashKV at its revision: the server then returns the stored hash, with the revision of the
// previous compaction.
func (s *seat) finishCompaction(ctx context.Context) error {
	for s.unfinished && s.compacted > s.forgotten {
		got := s.peer.call(ctx, &pb.HashKVRequest{Revision: s.compacted})
		if got.err != nil {
			return got.err
		}
		if got.message.(*pb.HashKVResponse).CompactRevision != s.compacted {
			break
		}
		select {
		case <-time.After(lookInterval):
		case <-ctx.Done():
			return fmt.Errorf("the compaction at %d is not finished", s.compacted)
		}
	}
	s.unfinished = false
	return nil
}

// isForgotten reports whether the hash at a revision was stored by a compaction before a restart.
func (s *seat) isForgotten(revision int64) bool {
	if revision == 0 {
		if s.zeroForgotten {
			return true
		}
		revision = s.newest
	}
	return revision > 0 && revision <= s.forgotten
}
