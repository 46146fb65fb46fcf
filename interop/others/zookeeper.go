package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/go-zookeeper/zk"
)

type zooKeeperStore struct{}

// The limits of connections and outstanding requests are raised, so that no client is throttled.
const zooKeeperConfig = `dataDir=%s
clientPortAddress=127.0.0.1
clientPort=%d
tickTime=2000
initLimit=10
syncLimit=5
forceSync=yes
maxClientCnxns=0
globalOutstandingLimit=10000
admin.enableServer=false
`

// onlyC1 lets the JIT finish within the warm-up. C2 does not when three JVMs share a core, and
// until then ZooKeeper costs more than without it.
const onlyC1 = "-XX:TieredStopAtLevel=1"

const anyVersion = -1

func (zooKeeperStore) configure(jars string, self member, all []member) ([]string, error) {
	java, err := exec.LookPath("java")
	if err != nil {
		return nil, fmt.Errorf("%w; install it with `apt-get install default-jre-headless`", err)
	}
	config := fmt.Appendf(nil, zooKeeperConfig, self.folder, self.clientPort)
	for _, m := range all {
		config = fmt.Appendf(config, "server.%d=%s:%d\n", m.id, address(m.peerPort), m.electionPort)
	}
	path := filepath.Join(self.folder, "zoo.cfg")
	err = errors.Join(
		os.WriteFile(path, config, 0o600),
		os.WriteFile(filepath.Join(self.folder, "myid"), fmt.Append(nil, self.id), 0o600))
	return []string{
		java, "-Xms1g", "-Xmx1g", "-XX:-UsePerfData", onlyC1, "-cp", filepath.Join(jars, "*"),
		"org.apache.zookeeper.server.quorum.QuorumPeerMain", path,
	}, err
}

func (zooKeeperStore) connect(_ context.Context, address string) (connection, error) {
	conn, _, err := zk.Connect([]string{address}, 30*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
	return zooKeeperConnection{conn}, err
}

type zooKeeperConnection struct {
	conn *zk.Conn
}

func (c zooKeeperConnection) put(_ context.Context, key string, value []byte) error {
	_, err := c.conn.Set("/"+key, value, anyVersion)
	if errors.Is(err, zk.ErrNoNode) {
		_, err = c.conn.Create("/"+key, value, zk.FlagPersistent, zk.WorldACL(zk.PermAll))
	}
	return err
}

func (c zooKeeperConnection) get(_ context.Context, key string) ([]byte, error) {
	value, _, err := c.conn.Get("/" + key)
	return value, err
}

// getCurrent is weaker than a linearizable read: the leader answers a sync without a quorum.
func (c zooKeeperConnection) getCurrent(ctx context.Context, key string) ([]byte, error) {
	if _, err := c.conn.Sync("/" + key); err != nil {
		return nil, err
	}
	return c.get(ctx, key)
}

// watch reads after each event, since events have no value. That read also renews the watch.
func (c zooKeeperConnection) watch(ctx context.Context, key string) (func() ([]byte, error), error) {
	_, _, changed, err := c.conn.ExistsW("/" + key)
	return func() (value []byte, err error) {
		select {
		case <-changed:
			value, _, changed, err = c.conn.GetW("/" + key)
			return value, err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}, err
}

func (c zooKeeperConnection) close() { c.conn.Close() }
