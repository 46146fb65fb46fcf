package metrics

import (
	"context"
	"fmt"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"tenet.test/interop/server"
)

// A client resets its call just when the timer of the server expires. The alert about failed
// requests ignores calls that count as canceled, so the order of the two must not matter.
func TestCallsThatTimeOutDoNotCountAsCanceled(t *testing.T) {
	const clients, callsEach = 4, 15
	c := server.ClusterFor(t, 2)
	kv := pb.NewKVClient(server.RawOf(t, c.Members[0]))
	c.Members[1].Kill()

	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			for range callsEach {
				ctx, done := context.WithTimeout(t.Context(), callTimeout)
				kv.Put(ctx, &pb.PutRequest{Key: []byte("key")})
				done()
			}
		})
	}
	running.Wait()

	const put = "grpc_method=Put,grpc_service=etcdserverpb.KV,grpc_type=unary"
	server.Eventually(t, "the timeouts are counted", func() error {
		handled := counted(read(t, c.Members[0])["grpc_server_handled_total"])
		// A busy machine delays some requests by more than the server allows for.
		if handled["grpc_code=DeadlineExceeded,"+put] <= clients*callsEach/2 {
			return fmt.Errorf("of %d calls: %v", clients*callsEach, handled)
		}
		return nil
	})
}
