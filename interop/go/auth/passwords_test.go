package auth

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// from returns the same server, reached from another address of the loopback interface.
func (s *side) from(t *testing.T, address string) *side {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
	connection, err := grpc.NewClient(s.connection.Target(),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, target string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", target)
		}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = connection.Close() })
	return &side{s.name, s.Server, connection}
}

// TestALoginDoesNotWaitForABurstOfWrongPasswords sends all wrong passwords before the first has
// failed. etcd is not tested: it slows nobody down.
func TestALoginDoesNotWaitForABurstOfWrongPasswords(t *testing.T) {
	const burst = 300
	s := start(t, "tested", "simple", "--bcrypt-cost", "10")
	ctx, cancel := context.WithCancel(t.Context())
	var calls sync.WaitGroup
	defer calls.Wait()
	defer cancel()
	var checked atomic.Int32
	for n := range burst {
		calls.Go(func() {
			request := &pb.AuthenticateRequest{Name: "alice", Password: fmt.Sprint("guess ", n)}
			_, err := pb.NewAuthClient(s.connection).Authenticate(ctx, request)
			if errors.Is(rpctypes.Error(err), rpctypes.ErrAuthFailed) {
				checked.Add(1)
			}
		})
	}
	until(t, "a wrong password is rejected", func() bool { return checked.Load() > 0 })
	if _, err := s.from(t, "127.0.0.2").login(ctx, "alice"); err != nil {
		t.Fatal(err)
	}
	if before := checked.Load(); before > burst/2 {
		t.Fatalf("the right password waited for %d of %d wrong ones", before, burst)
	}
}
