// Package capped tests that no client drives a server out of memory, or makes it work much harder than its
// requests need. Each test starts its own server on the loopback interface, and kills it when its resident
// memory passes the cap. A cgroup would do the same, but not every machine lets a test create one.
//
// SERVER is the path of Tenet. ETCD is that of etcd, whose responses are compared with Tenet's.
package capped

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"tenet.test/interop/server"
)

const (
	capBytes = 512_000_000
	// A limit for calls that must succeed. It only keeps a broken server from hanging the test.
	patience = 3 * time.Minute
)

// capped is a server with a cap, and a client of it that reads its responses.
type capped struct {
	*server.Server
	connection *grpc.ClientConn
	kv         pb.KVClient
}

func start(t *testing.T, flags ...string) *capped {
	t.Helper()
	own := server.For(t, append([]string{"--bcrypt-cost", "4", "--log-level", "error"}, flags...)...)
	connection := server.RawOf(t, own)
	s := &capped{own, connection, pb.NewKVClient(connection)}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ; t.Context().Err() == nil; time.Sleep(10 * time.Millisecond) {
			if peak := s.peakBytes(); peak > capBytes {
				t.Errorf("the server was killed at %d MB", peak/1e6)
				syscall.Kill(s.ProcessID(), syscall.SIGKILL)
				return
			}
		}
	}()
	t.Cleanup(func() {
		<-ended
		t.Logf("peak: %d MB", s.peakBytes()/1e6)
	})
	return s
}

func (s *capped) proc(name string) string { return fmt.Sprintf("/proc/%d/%s", s.ProcessID(), name) }

// peakBytes returns the most resident memory that the server has had, or 0 once it has ended.
func (s *capped) peakBytes() int64 { return s.statusBytes("VmHWM:") }

// rest waits until the server has returned most of the memory of its last load, which takes it a few seconds.
func (s *capped) rest(t *testing.T) {
	t.Helper()
	server.Eventually(t, "memory is returned", func() error {
		if bytes := s.statusBytes("VmRSS:"); bytes > capBytes*2/5 {
			return fmt.Errorf("%d MB are resident", bytes/1e6)
		}
		return nil
	})
}

func (s *capped) statusBytes(name string) int64 {
	status, _ := os.ReadFile(s.proc("status"))
	_, rest, _ := strings.Cut(string(status), name)
	var kilobytes int64
	fmt.Sscan(rest, &kilobytes)
	return kilobytes * 1024
}

// ticks returns the CPU time of the server in hundredths of a second.
func (s *capped) ticks() (sum int) {
	stat, _ := os.ReadFile(s.proc("stat"))
	if fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])); len(fields) > 12 {
		user, _ := strconv.Atoi(fields[11])
		system, _ := strconv.Atoi(fields[12])
		sum = user + system
	}
	return sum
}

// settle waits until the server has nothing to do, but no longer than a limit.
func (s *capped) settle(most time.Duration) {
	for end, before := time.Now().Add(most), -1; time.Now().Before(end); time.Sleep(60 * time.Millisecond) {
		now := s.ticks()
		if now == before {
			return
		}
		before = now
	}
}

// work returns the CPU time that the server takes for something.
func (s *capped) work(do func()) int {
	before := s.ticks()
	do()
	s.settle(10 * time.Second)
	return s.ticks() - before
}

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// ok returns a function that ends the test if a call has failed.
func ok(t *testing.T) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
}

// each makes calls from several goroutines, and ends the test if one fails.
func each(t *testing.T, count int, call func(ctx context.Context, n int) (any, error)) {
	t.Helper()
	group, ctx := errgroup.WithContext(within(t))
	group.SetLimit(32)
	for n := range count {
		group.Go(func() error {
			_, err := call(ctx, n)
			return err
		})
	}
	ok(t)(nil, group.Wait())
}

// valueOf returns a value whose bytes depend on their position.
func valueOf(size, seed int) []byte {
	value := make([]byte, size)
	for at := range value {
		value[at] = byte((at + seed) % 251)
	}
	return value
}

// fill writes keys under a prefix that ends with a slash, in the same revisions on any server.
func fill(t *testing.T, kv pb.KVClient, prefix string, keys, valueBytes int, lease int64) {
	t.Helper()
	txn := &pb.TxnRequest{}
	for n := range keys {
		txn.Success = append(txn.Success, op(&pb.PutRequest{Key: fmt.Appendf(nil, "%s%07d", prefix, n), Value: valueOf(valueBytes, n), Lease: lease}))
		if count := len(txn.Success); count == 128 || (count+1)*valueBytes > 1e6 || n == keys-1 {
			ok(t)(kv.Txn(within(t), txn))
			txn.Success = nil
		}
	}
}

// under returns the range of a prefix that ends with a slash.
func under(prefix string) *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(strings.TrimSuffix(prefix, "/") + "0")}
}

func deleteUnder(prefix string) *pb.DeleteRangeRequest {
	return &pb.DeleteRangeRequest{Key: under(prefix).Key, RangeEnd: under(prefix).RangeEnd, PrevKv: true}
}

func watchUnder(prefix string) *pb.WatchCreateRequest {
	return &pb.WatchCreateRequest{Key: under(prefix).Key, RangeEnd: under(prefix).RangeEnd, PrevKv: true}
}

func create(request *pb.WatchCreateRequest) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}
}

var progress = &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}

func op(request any) *pb.RequestOp {
	switch request := request.(type) {
	case *pb.RangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: request}}
	case *pb.PutRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: request}}
	case *pb.DeleteRangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: request}}
	}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: request.(*pb.TxnRequest)}}
}

// txnOf returns a transaction of requests. A number stands for so many more of the request before it.
func txnOf(requests ...any) *pb.TxnRequest {
	txn := &pb.TxnRequest{}
	for at, request := range requests {
		count, isCount := request.(int)
		if !isCount {
			txn.Success = append(txn.Success, op(request))
		}
		for range count {
			txn.Success = append(txn.Success, op(requests[at-1]))
		}
	}
	return txn
}

// stalled connects a client that reads its socket, but only the first window of each response.
func (s *capped) stalled(t *testing.T) *grpc.ClientConn {
	return s.dial(t, grpc.WithStaticStreamWindowSize(64<<10), grpc.WithStaticConnWindowSize(1<<30))
}

// deaf connects a client that has large windows, and reads nothing after the settings of the server.
func (s *capped) deaf(t *testing.T) *grpc.ClientConn {
	return s.dial(t, grpc.WithStaticStreamWindowSize(1<<30), grpc.WithStaticConnWindowSize(1<<30),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			socket, err := net.Dial("tcp", s.Address())
			return &deafSocket{Conn: socket, ended: t.Context().Done()}, err
		}))
}

type deafSocket struct {
	net.Conn
	bytes int
	ended <-chan struct{}
}

func (d *deafSocket) Read(into []byte) (int, error) {
	if d.bytes > 200 {
		<-d.ended
		return 0, net.ErrClosed
	}
	n, err := d.Conn.Read(into)
	d.bytes += n
	return n, err
}

func (s *capped) dial(t *testing.T, options ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	connection, err := grpc.NewClient(s.Address(), append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	ok(t)(nil, err)
	t.Cleanup(func() { connection.Close() })
	return connection
}

// unread starts calls with one request each.
func unread(t *testing.T, connection *grpc.ClientConn, count int, method string, request any) (streams []grpc.ClientStream) {
	t.Helper()
	ctx := within(t)
	for range count {
		stream, err := connection.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/etcdserverpb."+method, grpc.MaxCallRecvMsgSize(1<<30))
		ok(t)(nil, err)
		ok(t)(nil, stream.SendMsg(request))
		streams = append(streams, stream)
	}
	return streams
}

// watch opens a stream with one watch.
func watch(t *testing.T, connection *grpc.ClientConn, request *pb.WatchCreateRequest) pb.Watch_WatchClient {
	t.Helper()
	stream, err := pb.NewWatchClient(connection).Watch(within(t), grpc.MaxCallRecvMsgSize(1<<30))
	ok(t)(nil, err)
	ok(t)(nil, stream.Send(create(request)))
	ok(t)(stream.Recv())
	return stream
}
