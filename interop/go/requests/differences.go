package requests

import (
	"net/http"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"
)

// difference is an intended difference. Every other difference is a bug in Tenet.
type difference struct {
	// The words in docs/reference/compatibility.md that give the reason.
	words string
	// about selects the steps that the difference affects.
	about func(step) bool
	// instead returns the request to send to the reference, if another request has the expected
	// response.
	instead func(step) step
	// want checks the response of the tested server, if no request is sent to the reference.
	want func(answer) bool
	// allows reports whether two responses may differ, if both servers get the same request.
	allows func(reference, tested answer) bool
}

var differences = []difference{
	{
		words: "A malformed message in a stream with JSON ends it",
		about: func(s step) bool { return s.json && s.raw != nil && s.method.asksMany },
		want:  endsWithReason,
	},
	{
		words: "A request with an `Origin`",
		about: func(s step) bool { return s.page != nil && s.page.name == "Origin" },
		want:  hasStatus("403 Forbidden"),
	},
	{
		words: "It is served only with GET",
		about: func(s step) bool {
			return s.page != nil && s.page.path == "/debug/vars" && s.page.verb == http.MethodOptions
		},
		want: hasStatus("405 Method Not Allowed"),
	},
	{
		words: "An Alarm with an action that does not exist",
		about: alarmsWithoutAction,
		want: func(a answer) bool {
			return isRejectedUser(a) || a.end == "" && !strings.Contains(a.String(), "alarms")
		},
	},
	{
		words: "A question about a lease that names none",
		about: func(s step) bool { return s.page != nil && namesNoLease(s.page) },
		want:  hasStatus("400 Bad Request"),
	},
	{
		words: "The port for peers takes paths as they are",
		about: func(s step) bool { return s.page != nil && s.page.toPeers && s.page.path == "/raft/stream" },
		want:  hasStatus("404 Not Found"),
	},
	{
		words: "is redirected as in etcd, but without a body",
		about: func(s step) bool { return s.page != nil && s.page.path == "//health" },
		allows: func(reference, tested answer) bool {
			return len(reference.lines) > 0 && hasStatus(reference.lines[0])(tested)
		},
	},
	{
		words: "MemberUpdate refuses URLs that no member can have",
		about: updatesToBadURLs,
		want:  func(a answer) bool { return a.end == `InvalidArgument "etcdserver: given member URLs are invalid"` },
	},
	{
		words: "A watch that begins at a compacted revision ends at once",
		about: cancelsWatchOfHistory,
		want:  func(a answer) bool { return strings.HasPrefix(a.end, "DeadlineExceeded ") },
	},
	{
		words:  "An Observe that cannot go on",
		about:  func(s step) bool { return s.method != nil && s.method.name == "v3electionpb.Election/Observe" },
		allows: func(reference, tested answer) bool { return reference.end == "" && isRejectedUser(tested) },
	},
	{
		words: "before the size of a change of roles",
		about: isLargeAuthRequest,
		allows: func(reference, tested answer) bool {
			return strings.Contains(reference.end, "request is too large") && isRejectedUser(tested)
		},
	},
	{
		words:   "A RangeStream that names a sort target but no order",
		about:   func(s step) bool { return streamOf(s) != nil && isSortedStream(streamOf(s)) },
		instead: asRange,
	},
}

// cancelsWatchOfHistory reports whether a stream has a watch from an earlier revision, which may be
// compacted, and a request to cancel a watch.
func cancelsWatchOfHistory(s step) bool {
	if s.method == nil || s.method.name != "etcdserverpb.Watch/Watch" || s.raw != nil {
		return false
	}
	begins, cancels := false, false
	for _, ask := range s.asks {
		request := ask.(*pb.WatchRequest)
		begins = begins || request.GetCreateRequest().GetStartRevision() != 0
		cancels = cancels || request.GetCancelRequest() != nil
	}
	return begins && cancels
}

// meantBy returns the intended difference that affects a step, or nil.
func meantBy(s step) *difference {
	for i := range differences {
		if differences[i].about(s) {
			return &differences[i]
		}
	}
	return nil
}

func streamOf(s step) *pb.RangeRequest {
	if s.method == nil || s.method.name != "etcdserverpb.KV/RangeStream" || s.raw != nil || len(s.asks) == 0 {
		return nil
	}
	return s.asks[0].(*pb.RangeRequest)
}

// isSortedStream reports whether a stream request is valid and sorted.
func isSortedStream(ask *pb.RangeRequest) bool {
	filters := ask.MinModRevision | ask.MaxModRevision | ask.MinCreateRevision | ask.MaxCreateRevision
	known := pb.RangeRequest_SortTarget_name[int32(ask.SortTarget)] != ""
	return ask.SortOrder == pb.RangeRequest_NONE && ask.SortTarget != pb.RangeRequest_KEY && known && filters == 0
}

func asRange(s step) step {
	s.method = methodNamed("etcdserverpb.KV/Range")
	s.asks = []proto.Message{proto.Clone(s.asks[0])}
	return s
}

func updatesToBadURLs(s step) bool {
	if s.method == nil || s.raw != nil {
		return false
	}
	ask, ok := s.ask().(*pb.MemberUpdateRequest)
	return ok && (len(ask.PeerURLs) == 0 || slices.ContainsFunc(ask.PeerURLs, func(url string) bool {
		return slices.Contains(badURLs, url)
	}))
}

// isRejectedUser reports whether a call was rejected because of its user.
func isRejectedUser(a answer) bool {
	return slices.ContainsFunc([]string{"user name is empty", "invalid auth token", "permission denied"}, func(why string) bool {
		return strings.Contains(a.end, why)
	})
}

func isLargeAuthRequest(s step) bool {
	return s.method != nil && strings.HasPrefix(s.method.name, "etcdserverpb.Auth/") &&
		(len(s.raw) > requestBytesMax || s.raw == nil && proto.Size(s.ask()) > requestBytesMax)
}

func alarmsWithoutAction(s step) bool {
	if s.method == nil || s.raw != nil {
		return false
	}
	ask, ok := s.ask().(*pb.AlarmRequest)
	return ok && pb.AlarmRequest_AlarmAction_name[int32(ask.Action)] == ""
}

// namesNoLease reports whether a page is a member's request about a lease without a lease ID.
func namesNoLease(p *page) bool {
	ask := &leasepb.LeaseInternalRequest{}
	return p.toPeers && p.path == "/leases/internal" && p.verb == http.MethodPost &&
		proto.Unmarshal([]byte(p.body), ask) == nil && ask.LeaseTimeToLiveRequest == nil
}

func hasStatus(status string) func(answer) bool {
	return func(a answer) bool { return len(a.lines) > 0 && a.lines[0] == status }
}
