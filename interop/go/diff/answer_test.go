package diff

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// Only the first events after etcd has opened a watch may lack previous values.
func TestPreviousValuesMayBeMissingAtTheBeginning(t *testing.T) {
	events := func(previous ...string) *pb.WatchResponse {
		answer := &pb.WatchResponse{}
		for _, value := range previous {
			event := &mvccpb.Event{Kv: &mvccpb.KeyValue{Key: []byte("key")}}
			if value != "" {
				event.PrevKv = &mvccpb.KeyValue{Value: []byte(value)}
			}
			answer.Events = append(answer.Events, event)
		}
		return answer
	}
	whole := events("a", "b", "c")
	created, resumed := []int{0}, []int{0, 1}
	for _, one := range []struct {
		openings          []int
		reference, tested *pb.WatchResponse
		same              bool
	}{
		{created, whole, whole, true},
		{created, events("", "b", "c"), whole, true},
		{created, events("", "", "c"), whole, true},
		{created, events("a", "", "c"), whole, false},
		{created, whole, events("", "b", "c"), false},
		{created, events("", "x", "c"), whole, false},
		{created, events("", "b"), whole, false},
		{resumed, events("a", "", "c"), whole, true},
		{resumed, events("a", "b", ""), whole, false},
		{resumed, whole, events("a", "", "c"), false},
		{nil, events("", "b", "c"), whole, false},
	} {
		reference := line{message: one.reference, openings: one.openings}
		if got := reference.sameMessage(one.tested); got != one.same {
			t.Errorf("%v, opened at %v, and %v: %v", one.reference, one.openings, one.tested, got)
		}
	}
}
