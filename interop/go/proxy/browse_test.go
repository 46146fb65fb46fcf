package proxy

import (
	"errors"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// own calls one of Tenet's own methods for all keys, and returns the error of its first response.
func own(t *testing.T, client *clientv3.Client, method string) error {
	description := &grpc.StreamDesc{ServerStreams: true}
	stream, err := client.ActiveConnection().NewStream(within(t), description, "/tenetpb."+method)
	if err != nil {
		return err
	}
	// The first field of each request is a span; this one has a zero byte as key and as end.
	if err := stream.SendMsg(wrapperspb.Bytes([]byte{0x0a, 1, 0, 0x12, 1, 0})); err != nil {
		return err
	}
	return stream.RecvMsg(&emptypb.Empty{})
}

func TestBrowsingDoesNotLeaveANamespace(t *testing.T) {
	front, _ := one(t, "--namespace", "team/")
	client := front.ClientFor(t)
	for _, method := range []string{
		"Browse/Children", "Browse/Outline", "Browse/Search", "Browse/History", "Browse/Changes",
		"Overview/Caller", "Insight/Slow",
	} {
		err := own(t, client, method)
		if status.Code(err) != codes.Unimplemented || !strings.Contains(err.Error(), "call a member") {
			t.Errorf("%s: %v", method, err)
		}
	}
}

func TestOnlyRootSeesWhatAProxyServes(t *testing.T) {
	front, _ := one(t)
	anybody, ctx := front.ClientFor(t), within(t)
	top := func(client *clientv3.Client) error {
		return client.ActiveConnection().Invoke(ctx, "/tenetpb.Insight/Top", &emptypb.Empty{}, &emptypb.Empty{})
	}
	as := func(name string) *clientv3.Client {
		return front.ClientFor(t, func(config *clientv3.Config) { config.Username, config.Password = name, "secret" })
	}
	open := top(anybody)
	_, ann := anybody.UserAdd(ctx, "ann", "secret")
	_, root := anybody.UserAdd(ctx, "root", "secret")
	_, granted := anybody.UserGrantRole(ctx, "root", "root")
	_, enabled := anybody.AuthEnable(ctx)
	if err := errors.Join(open, ann, root, granted, enabled, top(as("root"))); err != nil {
		t.Fatal(err)
	}
	if err := top(as("ann")); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a user: %v", err)
	}
	if err := top(anybody); status.Code(err) != codes.InvalidArgument {
		t.Errorf("without a token: %v", err)
	}
}
