package diff

import (
	"bytes"
	"context"
	"fmt"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// A session is a watch stream to one server. How a server groups events into responses depends on
// timing. So a session splits the responses, checks what must always hold, and collects the events
// of each watch, which are compared when all have arrived. What must always hold:
//
//   - A watch gets nothing before its Created response and nothing after its end.
//   - Events arrive in the order of their revisions, each once, and none before the start revision.
//   - The events of one revision arrive in one response, or in its fragments if the watch asked for
//     them, and a fragment is not larger than the limit.
//   - The revision of a response is not below those of its events, and no older event follows a
//     progress notification.
//   - Only watches that asked for progress get responses without events.
type session struct {
	number int
	call   pb.Watch_WatchClient
	cancel context.CancelFunc
	peer   *peer
	ended  chan struct{}

	mu sync.Mutex
	// Closed and replaced when a response arrives.
	news chan struct{}
	// The create request without a response, in the server's terms.
	asked   *pb.WatchCreateRequest
	watches map[int64]*watch
	// Responses to requests, in order.
	control []*pb.WatchResponse
	// Revisions of responses to progress requests, and how many more may arrive.
	progress        []int64
	progressAllowed int
	broken          []string
	err             error
	// Watch IDs for which late responses may still arrive.
	unclean map[int64]bool
}

type watch struct {
	// In the server's terms.
	ask  *pb.WatchCreateRequest
	from int64
	// The number of journal entries that were checked for this watch, and the newest revision that it
	// must report.
	checked int
	due     int64

	// Events that were not compared yet, and those of an incomplete response.
	events []*mvccpb.Event
	parts  []*mvccpb.Event
	// The places in events at which the watch was created or resumed.
	openings []int
	// The newest revision up to which the watch is complete, and that of the last progress
	// notification.
	last, told int64
	// The newest revision of an event. A progress notification may be older than the events that are
	// known to have arrived, but not older than the last event before it.
	newest int64
	// The revision up to which the watch is known to be complete at this step on every server. A watch
	// is resumed from there, since its real progress when a server is killed depends on timing.
	settled int64
	// Canceled by a compaction. The ID stays in use.
	compacted bool
	// It had all events when progress was last requested.
	complete bool
	// Progress notifications up to this revision may be those of an earlier watch with its ID: etcd
	// keeps one that a cancellation overtook for the next watch with the ID, and after a restart it
	// chooses the IDs of resumed watches again.
	inherited int64
}

func (p *peer) open(number int) (*session, error) {
	ctx, cancel := context.WithCancel(context.Background())
	call, err := p.watch.Watch(ctx)
	if err != nil {
		cancel()
		return nil, err
	}
	s := &session{
		number: number, call: call, cancel: cancel, peer: p, ended: make(chan struct{}),
		news: make(chan struct{}), watches: map[int64]*watch{}, unclean: map[int64]bool{},
	}
	go s.receive()
	return s, nil
}

func (s *session) close() {
	s.cancel()
	<-s.ended
}

func (s *session) receive() {
	defer close(s.ended)
	for {
		response, err := s.call.Recv()
		responses := []*pb.WatchResponse{response}
		if err == nil {
			if err := s.peer.checkIdentity(response); err != nil {
				s.mu.Lock()
				s.breaks("%v", err)
				s.mu.Unlock()
			}
			responses = s.peer.plant.watched(s, response)
		}
		s.mu.Lock()
		for _, response := range responses {
			if err == nil {
				s.take(response)
			}
		}
		s.err = err
		close(s.news)
		s.news = make(chan struct{})
		s.mu.Unlock()
		if err != nil {
			return
		}
	}
}

func (s *session) watch(id int64) *watch {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.watches[id]
}

// wait waits until a condition holds. It is evaluated under the lock.
func (s *session) wait(ctx context.Context, condition func() bool) error {
	for {
		s.mu.Lock()
		holds, news, err := condition(), s.news, s.err
		s.mu.Unlock()
		switch {
		case holds:
			return nil
		case err != nil:
			return fmt.Errorf("stream %d ended: %w", s.number, err)
		}
		select {
		case <-news:
		case <-ctx.Done():
			return fmt.Errorf("stream %d: an expected response is missing", s.number)
		}
	}
}

func (s *session) breaks(format string, args ...any) {
	s.broken = append(s.broken, fmt.Sprintf(format, args...))
}

func (s *session) take(r *pb.WatchResponse) {
	w := s.watches[r.WatchId]
	switch {
	case r.Created:
		s.takeCreated(r)
	case r.Canceled && w == nil:
		s.breaks("%d: a cancellation of an unknown watch", r.WatchId)
	case r.Canceled:
		if len(w.parts) > 0 {
			s.breaks("%d: canceled within a revision", r.WatchId)
		}
		s.control = append(s.control, r)
		if r.CompactRevision != 0 {
			w.compacted = true
		} else {
			delete(s.watches, r.WatchId)
		}
	case r.WatchId == -1 && len(r.Events) == 0:
		s.takeProgress(r)
	case w == nil:
		if !s.unclean[r.WatchId] {
			s.breaks("%d: a response for an unknown watch", r.WatchId)
		}
	case w.compacted:
		s.breaks("%d: a response after the cancellation", r.WatchId)
	default:
		s.takeEvents(w, r)
	}
}

func (s *session) takeCreated(r *pb.WatchResponse) {
	s.control = append(s.control, r)
	if len(r.Events) > 0 {
		s.breaks("%d: events in a Created response", r.WatchId)
	}
	if s.asked == nil {
		s.breaks("%d: a Created response without a request", r.WatchId)
		return
	}
	if !r.Canceled {
		from := s.asked.StartRevision
		if from == 0 {
			from = r.Header.GetRevision() + 1
		}
		w := &watch{ask: s.asked, from: from, last: from - 1, settled: from - 1, openings: []int{0}}
		if s.peer.name == referenceName && s.unclean[r.WatchId] {
			w.inherited = r.Header.GetRevision()
		}
		s.watches[r.WatchId] = w
	}
	s.asked = nil
}

// beginProgress must be called before progress is requested, when all watches have all events.
func (s *session) beginProgress() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress = nil
	for _, w := range s.watches {
		w.complete = true
	}
}

// takeProgress takes a response for all watches of the stream. If progress had to be requested twice,
// etcd may send the second response after the Created response of a later watch, which it does not
// cover.
func (s *session) takeProgress(r *pb.WatchResponse) {
	revision := r.Header.GetRevision()
	if s.progressAllowed == 0 {
		s.breaks("a progress response without a request")
		return
	}
	s.progressAllowed--
	s.progress = append(s.progress, revision)
	for _, w := range s.watches {
		if w.complete {
			w.told = max(w.told, revision)
		}
	}
}

func (s *session) takeEvents(w *watch, r *pb.WatchResponse) {
	id, revision := r.WatchId, r.Header.GetRevision()
	if len(r.Events) == 0 {
		switch {
		case !w.ask.ProgressNotify && revision > w.inherited:
			s.breaks("%d: a progress notification without asking for them", id)
		case len(w.parts) > 0 || revision < w.newest:
			s.breaks("%d: a progress notification for revision %d before all earlier events", id, revision)
		}
		w.told = max(w.told, revision)
		s.peer.count(&s.peer.told)
		return
	}
	if r.Fragment {
		s.peer.count(&s.peer.fragments)
	}
	if r.Fragment && !w.ask.Fragment {
		s.breaks("%d: a fragment without asking for fragments", id)
	}
	// In etcd 3.7.1, the option takes effect only after the watch has begun, so the first response is
	// sometimes sent as a whole. A resumed watch has older events, but no newest one yet.
	tooEarly := s.peer.name == referenceName && w.newest == 0
	if w.ask.Fragment && len(r.Events) > 1 && proto.Size(r) > fragmentBytesMax && !tooEarly {
		s.breaks("%d: a response of %d bytes, above the limit for fragments", id, proto.Size(r))
	}
	w.parts = append(w.parts, r.Events...)
	if r.Fragment {
		return
	}
	whole := w.parts
	w.parts = nil
	newest := w.last
	for _, event := range whole {
		at := event.GetKv().GetModRevision()
		overtaken := at <= w.told && w.told > w.inherited
		if at <= w.last || at < newest || at > revision || overtaken {
			s.breaks("%d: an event of revision %d in a response of %d, after %d and progress to %d",
				id, at, revision, newest, w.told)
		}
		newest = max(newest, at)
	}
	w.last, w.newest = newest, newest
	w.events = append(w.events, whole...)
}

// wants reports whether a watch must report a change.
func (w *watch) wants(c change) bool {
	for _, filter := range w.ask.Filters {
		if filter == pb.WatchCreateRequest_NOPUT && !c.isDelete || filter == pb.WatchCreateRequest_NODELETE && c.isDelete {
			return false
		}
	}
	key, end := w.ask.Key, w.ask.RangeEnd
	if len(key) == 0 {
		key = []byte{0}
	}
	switch {
	case c.revision < w.from:
		return false
	case len(end) == 0:
		return bytes.Equal(c.key, key)
	case len(end) == 1 && end[0] == 0:
		return bytes.Compare(c.key, key) >= 0
	}
	return bytes.Compare(c.key, key) >= 0 && bytes.Compare(c.key, end) < 0
}

// change is an event of the journal.
type change struct {
	revision int64
	key      []byte
	isDelete bool
}
