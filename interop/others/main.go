// Command others measures a cluster of Tenet, etcd, ZooKeeper or NATS JetStream KV on the same
// work, and prints a JSON report for each scenario. `cargo xtask compare --group others` runs it.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"
)

// A store says how to start the members of one product, and how to connect to them.
type store interface {
	// configure writes the files that a member needs, and returns its command line.
	configure(program string, self member, all []member) ([]string, error)
	// connect may fail until the cluster has a leader.
	connect(ctx context.Context, address string) (connection, error)
}

// A connection leads to one member. Concurrent calls are pipelined on it.
type connection interface {
	put(ctx context.Context, key string, value []byte) error
	// get may return a stale value.
	get(ctx context.Context, key string) ([]byte, error)
	// watch returns once the watch is registered. Each call of next waits for a new value.
	watch(ctx context.Context, key string) (next func() ([]byte, error), err error)
	close()
}

// A currentReader is a connection whose member can catch up with the leader before a read.
type currentReader interface {
	getCurrent(ctx context.Context, key string) ([]byte, error)
}

var stores = map[string]store{
	"tenet":     etcdStore{},
	"etcd":      etcdStore{},
	"zookeeper": zooKeeperStore{},
	"nats":      natsStore{},
}

var (
	storeName = flag.String("store", "", "tenet, etcd, zookeeper or nats")
	program   = flag.String("program", "", "the server; for ZooKeeper, the folder of its jars")
	parent    = flag.String("folder", os.TempDir(), "where the temporary data folder is created")
	core      = flag.String("core", "0", "the core that the members share")
	duration  = flag.Duration("time", 2*time.Second, "how long each scenario is measured")
	warmUp    = flag.Duration("warm-up", 0, "how long the scenarios run before the first measurement")
)

func main() {
	flag.Parse()
	// Garbage collection in the load generator would count as latency of the store.
	debug.SetGCPercent(800)
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "others:", err)
		os.Exit(1)
	}
}

func run() error {
	store, known := stores[*storeName]
	if !known || *program == "" || *duration <= 0 {
		return errors.New("needs a known -store, its -program and a positive -time; see -help")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, fail := context.WithCancelCause(ctx)
	// A deadline in the context would be sent with each gRPC call, and cost only those servers.
	limit := 2*time.Minute + *warmUp + 10**duration
	time.AfterFunc(limit, func() { fail(fmt.Errorf("not finished after %v", limit)) })

	cluster := &cluster{store: store, fail: fail}
	defer cluster.stop()
	if err := cluster.start(ctx, *program, *parent, *core); err != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	results, err := measureAll(ctx, cluster, *warmUp, *duration)
	if err != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	return json.NewEncoder(os.Stdout).Encode(results)
}
