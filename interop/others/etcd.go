package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// etcdStore is etcd or Tenet. The client is etcd's gRPC stubs without clientv3's layers for
// retries and balancing, because the load generator has only one core.
type etcdStore struct{}

// windowBytes is fixed, since grpc-go otherwise sends pings to size its flow control windows.
const windowBytes = 1 << 20

func (etcdStore) configure(program string, self member, all []member) ([]string, error) {
	var peers []string
	for _, m := range all {
		peers = append(peers, fmt.Sprintf("m%d=http://%s", m.id, address(m.peerPort)))
	}
	client, peer := "http://"+address(self.clientPort), "http://"+address(self.peerPort)
	return []string{
		program,
		fmt.Sprintf("--name=m%d", self.id),
		"--log-level=error",
		"--data-dir=" + filepath.Join(self.folder, "data"),
		"--listen-client-urls=" + client,
		"--advertise-client-urls=" + client,
		"--listen-peer-urls=" + peer,
		"--initial-advertise-peer-urls=" + peer,
		"--initial-cluster=" + strings.Join(peers, ","),
	}, nil
}

func (etcdStore) connect(_ context.Context, address string) (connection, error) {
	conn, err := grpc.NewClient("passthrough:///"+address,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithStaticConnWindowSize(windowBytes),
		grpc.WithStaticStreamWindowSize(windowBytes))
	if err != nil {
		return nil, err
	}
	return etcdConnection{conn, pb.NewKVClient(conn)}, nil
}

type etcdConnection struct {
	conn *grpc.ClientConn
	kv   pb.KVClient
}

func (c etcdConnection) put(ctx context.Context, key string, value []byte) error {
	_, err := c.kv.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: value})
	return err
}

func (c etcdConnection) get(ctx context.Context, key string) ([]byte, error) {
	return c.read(ctx, &pb.RangeRequest{Key: []byte(key), Serializable: true})
}

func (c etcdConnection) getCurrent(ctx context.Context, key string) ([]byte, error) {
	return c.read(ctx, &pb.RangeRequest{Key: []byte(key)})
}

func (c etcdConnection) read(ctx context.Context, request *pb.RangeRequest) ([]byte, error) {
	response, err := c.kv.Range(ctx, request)
	if err != nil {
		return nil, err
	}
	if len(response.Kvs) == 0 {
		return nil, fmt.Errorf("key %s is missing", request.Key)
	}
	return response.Kvs[0].Value, nil
}

func (c etcdConnection) watch(ctx context.Context, key string) (func() ([]byte, error), error) {
	stream, err := pb.NewWatchClient(c.conn).Watch(ctx)
	if err != nil {
		return nil, err
	}
	create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}
	if err := stream.Send(&pb.WatchRequest{RequestUnion: create}); err != nil {
		return nil, err
	}
	if _, err := stream.Recv(); err != nil {
		return nil, err
	}
	return func() ([]byte, error) {
		response, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		if len(response.Events) != 1 {
			return nil, fmt.Errorf("got %d events for one put", len(response.Events))
		}
		return response.Events[0].Kv.Value, nil
	}, nil
}

func (c etcdConnection) close() { c.conn.Close() }
