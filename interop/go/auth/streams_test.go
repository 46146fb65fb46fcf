package auth

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	electionpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"tenet.test/interop/server"
)

// streams open a call that goes on. Each returns a function that reports whether the call delivers more.
var streams = map[string]func(*testing.T, context.Context, *grpc.ClientConn) func() bool{
	"watch": func(t *testing.T, ctx context.Context, connection *grpc.ClientConn) func() bool {
		stream, err := pb.NewWatchClient(connection).Watch(ctx)
		check(t, err)
		check(t, stream.Send(watchOfLeader))
		_, err = stream.Recv()
		check(t, err)
		return func() bool {
			response, _ := stream.Recv()
			return len(response.GetEvents()) > 0
		}
	},
	"observe": func(t *testing.T, ctx context.Context, connection *grpc.ClientConn) func() bool {
		stream, err := electionpb.NewElectionClient(connection).Observe(ctx, &electionpb.LeaderRequest{Name: []byte("a")})
		check(t, err)
		_, err = stream.Recv()
		check(t, err)
		return func() bool {
			_, err := stream.Recv()
			return err == nil
		}
	},
	"keep-alive": func(t *testing.T, ctx context.Context, connection *grpc.ClientConn) func() bool {
		stream, err := pb.NewLeaseClient(connection).LeaseKeepAlive(ctx)
		check(t, err)
		return func() bool {
			stream.Send(&pb.LeaseKeepAliveRequest{ID: 7})
			_, err := stream.Recv()
			return err == nil
		}
	},
	"snapshot": func(t *testing.T, ctx context.Context, connection *grpc.ClientConn) func() bool {
		stream, err := pb.NewMaintenanceClient(connection).Snapshot(ctx, &pb.SnapshotRequest{})
		check(t, err)
		return firstThenRest(stream)
	},
	"range stream": func(t *testing.T, ctx context.Context, connection *grpc.ClientConn) func() bool {
		stream, err := pb.NewKVClient(connection).RangeStream(ctx, &pb.RangeRequest{Key: []byte("b"), RangeEnd: []byte("c")})
		check(t, err)
		return firstThenRest(stream)
	},
}

var watchOfLeader = &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("a/1")}}}

// firstThenRest returns a function that reads one response, and all others when it is called again.
func firstThenRest[T any](stream grpc.ServerStreamingClient[T]) func() bool {
	hasBegun := false
	return func() bool {
		_, err := stream.Recv()
		for hasBegun && err == nil {
			_, err = stream.Recv()
		}
		hasBegun = true
		return err == nil || errors.Is(err, io.EOF)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestStreamsEndWithTheirLogin checks that no stream outlives the password or the user that it began with, and
// that the streams of other users go on.
func TestStreamsEndWithTheirLogin(t *testing.T) {
	for kind, token := range map[string]string{"simple": "simple", "jwt": "jwt,sign-method=HS256,priv-key=" + keysFor(t, "HS256").private} {
		t.Run(kind, func(t *testing.T) {
			s := start(t, "tested", token)
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			defer cancel()
			// More than the windows of a client and a proxy take.
			for n := range 160 {
				s.putAsRoot(t, ctx, fmt.Sprint("b", n), 100_000)
			}
			proxy := server.FrontFor(t, s.Program(), "grpc-proxy", "--endpoints", s.Address())
			for route, address := range map[string]string{"member": s.Address(), "proxy": proxy.Address} {
				for _, change := range []string{"password", "deletion"} {
					t.Run(route+"/"+change, func(t *testing.T) { s.endLogin(t, ctx, address, route+change, change) })
				}
			}
		})
	}
}

// as returns a context with a new token of a user.
func (s *side) as(t *testing.T, ctx context.Context, user string) context.Context {
	t.Helper()
	token, err := s.login(ctx, user)
	check(t, err)
	return as(ctx, token)
}

func (s *side) putAsRoot(t *testing.T, ctx context.Context, key string, valueBytes int) {
	t.Helper()
	_, err := pb.NewKVClient(s.connection).Put(s.as(t, ctx, "root"), &pb.PutRequest{Key: []byte(key), Value: make([]byte, valueBytes)})
	check(t, err)
}

func (s *side) endLogin(t *testing.T, ctx context.Context, address, user, change string) {
	auth := pb.NewAuthClient(s.connection)
	add := func() {
		_, added := auth.UserAdd(s.as(t, ctx, "root"), &pb.AuthUserAddRequest{Name: user, Password: password})
		_, granted := auth.UserGrantRole(s.as(t, ctx, "root"), &pb.AuthUserGrantRoleRequest{User: user, Role: "root"})
		check(t, errors.Join(added, granted))
	}
	add()
	write := func() { s.putAsRoot(t, ctx, "a/1", 1) }
	write()
	type opened struct {
		name, user string
		delivers   func() bool
	}
	var all []opened
	for name, open := range streams {
		// The other user is the first, so that a proxy could share its watch.
		for _, who := range []string{"root", user} {
			connection, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()),
				grpc.WithStaticStreamWindowSize(64<<10), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)))
			check(t, err)
			defer connection.Close()
			ctx, cancel := context.WithCancel(s.as(t, ctx, who))
			defer cancel()
			all = append(all, opened{name, who, open(t, ctx, connection)})
		}
	}
	write()
	for _, stream := range all {
		if !stream.delivers() {
			t.Fatalf("the %s of %s delivers nothing", stream.name, stream.user)
		}
	}
	if change == "password" {
		_, err := auth.UserChangePassword(s.as(t, ctx, "root"), &pb.AuthUserChangePasswordRequest{Name: user, Password: "other"})
		check(t, err)
	} else {
		_, err := auth.UserDelete(s.as(t, ctx, "root"), &pb.AuthUserDeleteRequest{Name: user})
		check(t, err)
		add()
	}
	write()
	for _, stream := range all {
		if delivers := stream.delivers(); delivers != (stream.user == "root") {
			t.Errorf("the %s of %s goes on: %v", stream.name, stream.user, delivers)
		}
	}
}
