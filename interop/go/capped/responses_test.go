package capped

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"tenet.test/interop/server"
)

func TestUnreadProgressRequestsHaveToWait(t *testing.T) {
	s := start(t)
	stream := watch(t, s.stalled(t), watchUnder("a/"))
	// Several times what the windows of both sides take.
	const tooMany = 600_000
	var sent atomic.Int64
	go func() {
		for sent.Load() < tooMany && stream.Send(progress) == nil {
			sent.Add(1)
		}
	}()
	for before := int64(-1); before != sent.Load(); time.Sleep(500 * time.Millisecond) {
		before = sent.Load()
	}
	if sent.Load() >= tooMany {
		t.Fatalf("the server has taken %d requests whose responses are not read", sent.Load())
	}
	// Each still gets its response.
	for range sent.Load() {
		ok(t)(stream.Recv())
	}
}

func TestTransactionsOfManyRanges(t *testing.T) {
	s := start(t)
	fill(t, s.kv, "a/", 50_000, 200, 0)
	all, sorted := under("a/"), under("a/")
	sorted.SortTarget, sorted.SortOrder = pb.RangeRequest_VALUE, pb.RangeRequest_DESCEND
	first, last := &pb.PutRequest{Key: []byte("a/first")}, &pb.PutRequest{Key: []byte("a/last")}
	for _, txn := range []*pb.TxnRequest{txnOf(all, 127), txnOf(first, all, 126), txnOf(all, 126, last), txnOf(first, sorted, 3)} {
		ok(t)(unread(t, s.stalled(t), 1, "KV/Txn", txn)[0].Header())
	}
	// No revision shows the keys as these ranges do.
	_, err := s.kv.Txn(within(t), txnOf(first, all, 125, last))
	if err == nil || !strings.Contains(err.Error(), "the transaction was applied") {
		t.Errorf("ranges between two writes: %v", err)
	}
}

func TestUnreadTransactions(t *testing.T) {
	s := start(t)
	fill(t, s.kv, "a/", 500, 100_000, 0)
	streams := unread(t, s.stalled(t), 20, "KV/Txn", txnOf(under("a/")))
	for _, stream := range streams {
		ok(t)(stream.Header())
	}
	var response pb.TxnResponse
	ok(t)(nil, streams[0].RecvMsg(&response))
	if got := len(response.Responses[0].GetResponseRange().Kvs); got != 500 {
		t.Errorf("%d keys after the pause", got)
	}
}

func TestUnreadWatchesOfALargeDelete(t *testing.T) {
	s := start(t)
	fill(t, s.kv, "a/", 2_000, 10_000, 0)
	connection := s.stalled(t)
	var streams []pb.Watch_WatchClient
	for range 200 {
		streams = append(streams, watch(t, connection, watchUnder("a/")))
	}
	ok(t)(s.kv.DeleteRange(within(t), deleteUnder("a/")))
	s.settle(10 * time.Second)
	for _, stream := range []pb.Watch_WatchClient{streams[0], streams[199]} {
		if response, err := stream.Recv(); err != nil || len(response.Events) != 2_000 {
			t.Fatalf("%d events after the pause: %v", len(response.GetEvents()), err)
		}
	}
}

func TestStalledReadersDoNotKeepDeletedFiles(t *testing.T) {
	const quota = 100 << 20
	s := start(t, "--quota-backend-bytes", fmt.Sprint(quota))
	connection := s.stalled(t)
	for range 8 {
		fill(t, s.kv, "a/", 250, 100_000, 0)
		ok(t)(unread(t, connection, 1, "KV/Range", under("a/"))[0].Header())
		s.compact(t)
		ok(t)(pb.NewMaintenanceClient(s.connection).Defragment(within(t), &pb.DefragmentRequest{}))
	}
	server.Eventually(t, "deleted files are closed", func() error {
		links, err := filepath.Glob(s.proc("fd/*"))
		var kept int64
		for _, link := range links {
			target, _ := os.Readlink(link)
			if file, err := os.Stat(link); err == nil && strings.HasSuffix(target, "(deleted)") {
				kept += file.Size()
			}
		}
		if kept > quota/2 {
			return fmt.Errorf("%d MB are open", kept/1e6)
		}
		return err
	})
}

func (s *capped) compact(t *testing.T) {
	t.Helper()
	written, err := s.kv.Put(within(t), &pb.PutRequest{Key: []byte("compacted")})
	ok(t)(nil, err)
	ok(t)(s.kv.Compact(within(t), &pb.CompactionRequest{Revision: written.Header.Revision, Physical: true}))
}

func TestRewritingOneLargeKey(t *testing.T) {
	s := start(t)
	put := &pb.PutRequest{Key: []byte("a"), Value: valueOf(1e6, 0)}
	for range 16 {
		for range 50 {
			ok(t)(s.kv.Put(within(t), put))
		}
		s.compact(t)
	}
}

// TestLongResponsesEqualEtcds compares responses that are read while they are sent, also while other clients
// have used up the memory for responses.
func TestLongResponsesEqualEtcds(t *testing.T) {
	etcd, err := server.Start(server.Options{Binary: server.Etcd(t), Folder: t.TempDir()})
	ok(t)(nil, err)
	t.Cleanup(etcd.Close)
	s := start(t)
	reference, tested := server.RawOf(t, etcd), s.stalled(t)
	for _, isUsedUp := range []bool{false, true} {
		want, got := longResponses(t, reference, false), longResponses(t, tested, true)
		if len(got) != len(want) {
			t.Fatalf("%d responses, want %d", len(got), len(want))
		}
		for at := range want {
			if !proto.Equal(got[at], want[at]) {
				t.Errorf("response %d differs (budget used up: %v)", at, isUsedUp)
			}
		}
		for _, stream := range unread(t, s.stalled(t), 100, "KV/Range", under("one/")) {
			ok(t)(stream.Header())
		}
		s.settle(time.Second)
	}
}

// longResponses writes keys, and returns the responses to calls and watches of them, without the ids of the server.
// The last watch can start after its events. That is not asked of etcd, which then does not always send the same.
func longResponses(t *testing.T, connection *grpc.ClientConn, fromPast bool) (all []proto.Message) {
	kv, ctx, large := pb.NewKVClient(connection), within(t), grpc.MaxCallRecvMsgSize(1<<30)
	add := func(response proto.Message, err error) {
		t.Helper()
		ok(t)(nil, errors.Join(err, protorange.Range(response.ProtoReflect(), clearIDs)))
		all = append(all, response)
	}
	fill(t, kv, "one/", 1, 1e6, 0)
	fill(t, kv, "a/large/", 30, 100_000, 0)
	fill(t, kv, "a/small/", 2_000, 100, 0)
	keys, one := under("a/"), &pb.RangeRequest{Key: []byte("one/0000000")}
	sorted, limited := under("a/"), under("a/")
	sorted.SortTarget, sorted.SortOrder = pb.RangeRequest_VALUE, pb.RangeRequest_ASCEND
	sorted.Key, sorted.RangeEnd = under("a/large/").Key, under("a/large/").RangeEnd
	limited.Limit, limited.KeysOnly = 1_500, true
	first, last := &pb.PutRequest{Key: []byte("a/first"), PrevKv: true}, &pb.PutRequest{Key: []byte("a/last")}
	replace := &pb.PutRequest{Key: one.Key, Value: valueOf(1e6, 1), PrevKv: true}
	add(kv.Range(ctx, one, large))
	for _, txn := range []*pb.TxnRequest{
		txnOf(one, keys, sorted, limited, sorted, under("none/")),
		txnOf(keys, first, limited, txnOf(keys, sorted, replace), last, keys, one),
	} {
		add(kv.Txn(ctx, txn, large))
	}
	fragmented := watchUnder("a/")
	fragmented.Fragment = true
	streams := []pb.Watch_WatchClient{watch(t, connection, watchUnder("a/")), watch(t, connection, fragmented)}
	if !fromPast {
		streams = append(streams, watch(t, connection, fragmented))
	}
	deleted, err := kv.Txn(ctx, txnOf(deleteUnder("a/"), keys), large)
	add(deleted, err)
	if fromPast {
		fragmented.StartRevision = deleted.Header.Revision
		streams = append(streams, watch(t, connection, fragmented))
	}
	for _, stream := range streams {
		for isFragment := true; isFragment; {
			response, err := stream.Recv()
			add(response, err)
			isFragment = response.Fragment
		}
	}
	fill(t, kv, "a/", 100, 1_000, 0)
	add(kv.DeleteRange(ctx, deleteUnder("a/"), large))
	return all
}

func clearIDs(values protopath.Values) error {
	if message, is := values.Index(-1).Value.Interface().(protoreflect.Message); is {
		if header, is := message.Interface().(*pb.ResponseHeader); is {
			header.ClusterId, header.MemberId, header.RaftTerm = 0, 0, 0
		}
	}
	return nil
}

// TestReadersOfOneLargeValue checks that clients that read are not cut off, however many there are.
func TestReadersOfOneLargeValue(t *testing.T) {
	s := start(t)
	fill(t, s.kv, "one/", 1, 1e6, 0)
	streams := unread(t, s.stalled(t), 700, "KV/Range", &pb.RangeRequest{Key: []byte("one/0000000")})
	s.settle(10 * time.Second)
	each(t, len(streams), func(_ context.Context, n int) (any, error) {
		return nil, streams[n].RecvMsg(&pb.RangeResponse{})
	})
}
