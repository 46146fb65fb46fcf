package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// natsStore is a bucket of JetStream with a replica on each member.
type natsStore struct{}

// Without `sync_interval: always`, JetStream acknowledges first and syncs every two minutes.
const natsConfig = `server_name: m%d
listen: %q
jetstream { store_dir: %q, sync_interval: always }
cluster { name: others, listen: %q, routes: [%s] }
`

func (natsStore) configure(program string, self member, all []member) ([]string, error) {
	var routes []string
	for _, m := range all {
		routes = append(routes, fmt.Sprintf(`"nats://%s"`, address(m.peerPort)))
	}
	config := fmt.Appendf(nil, natsConfig,
		self.id, address(self.clientPort), self.folder, address(self.peerPort), strings.Join(routes, ","))
	path := filepath.Join(self.folder, "nats.conf")
	return []string{program, "--config", path}, os.WriteFile(path, config, 0o600)
}

func (natsStore) connect(ctx context.Context, address string) (connection, error) {
	conn, err := nats.Connect(address, nats.NoReconnect())
	if err != nil {
		return nil, err
	}
	kv, err := openBucket(ctx, conn)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return natsConnection{conn, kv}, nil
}

func openBucket(ctx context.Context, conn *nats.Conn) (jetstream.KeyValue, error) {
	streams, err := jetstream.New(conn)
	if err != nil {
		return nil, err
	}
	bucket := jetstream.KeyValueConfig{Bucket: "b", Replicas: memberCount, Storage: jetstream.FileStorage}
	return streams.CreateKeyValue(ctx, bucket)
}

type natsConnection struct {
	conn *nats.Conn
	kv   jetstream.KeyValue
}

func (c natsConnection) put(ctx context.Context, key string, value []byte) error {
	_, err := c.kv.Put(ctx, key, value)
	return err
}

func (c natsConnection) get(ctx context.Context, key string) ([]byte, error) {
	entry, err := c.kv.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	return entry.Value(), nil
}

func (c natsConnection) watch(ctx context.Context, key string) (func() ([]byte, error), error) {
	watcher, err := c.kv.Watch(ctx, key, jetstream.UpdatesOnly())
	return func() ([]byte, error) {
		entry := <-watcher.Updates()
		if entry == nil {
			return nil, errors.New("the watch has ended")
		}
		return entry.Value(), nil
	}, err
}

func (c natsConnection) close() { c.conn.Close() }
