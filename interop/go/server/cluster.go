package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// Cluster is a cluster of servers. The place of a member is its index in Members.
type Cluster struct {
	Members []*Server
	folder  string
	// The options that all members share.
	common Options
	wrap   func(folder string) []string
}

// ClusterFor starts a new cluster of the server under test, for one test. If the test fails, it
// prints the end of each member's log.
func ClusterFor(t testing.TB, size int, flags ...string) *Cluster {
	t.Helper()
	binary, err := Binary()
	if err != nil {
		t.Fatal(err)
	}
	binaries := make([]string, size)
	for i := range binaries {
		binaries[i] = binary
	}
	return ClusterOf(t, binaries, flags...)
}

// ClusterOf is ClusterFor with a program for each member.
func ClusterOf(t testing.TB, binaries []string, flags ...string) *Cluster {
	t.Helper()
	return ClusterWith(t, binaries, Options{Flags: flags})
}

// ClusterWith is ClusterOf with shared options.
func ClusterWith(t testing.TB, binaries []string, common Options) *Cluster {
	t.Helper()
	c := Unstarted(t, binaries, common)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	return c
}

// Unstarted is ClusterWith, but starts no member.
func Unstarted(t testing.TB, binaries []string, common Options) *Cluster {
	t.Helper()
	c := &Cluster{folder: t.TempDir(), common: common}
	t.Cleanup(func() {
		for i, member := range c.Members {
			if t.Failed() {
				t.Logf("member %d: %s", i, member.LogTail())
			}
		}
		c.Close()
	})
	if err := c.prepareAll(binaries); err != nil {
		t.Fatal(err)
	}
	return c
}

// SetState sets the flags of a member, with the given --initial-cluster-state and additional flags.
func (c *Cluster) SetState(at int, state string, more ...string) {
	c.Members[at].options.Flags = append(c.flagsOf(at, state), more...)
}

// SetFlags replaces all flags of a member but those for its addresses and data. It has no
// --initial-cluster then.
func (c *Cluster) SetFlags(at int, flags ...string) {
	c.Members[at].options.Flags = append([]string{"--initial-cluster="}, flags...)
}

// Setup describes a cluster that is independent of a test.
type Setup struct {
	// Binaries are the programs of the members.
	Binaries []string
	// Folder holds the data and logs. The caller removes it.
	Folder string
	Flags  []string
	// Front is optional and proxies the traffic between members (see Options).
	Front func(behind string) (string, error)
	// Wrap is optional and returns the command that runs the member in a given folder.
	Wrap func(folder string) []string
}

// NewCluster assigns addresses to the members. It starts none.
func NewCluster(setup Setup) (*Cluster, error) {
	common := Options{Flags: setup.Flags, Front: setup.Front}
	c := &Cluster{folder: setup.Folder, common: common, wrap: setup.Wrap}
	return c, c.prepareAll(setup.Binaries)
}

// Close kills all members.
func (c *Cluster) Close() {
	for _, member := range c.Members {
		member.Close()
	}
}

// prepareAll assigns addresses to all members, and then sets the flags that contain them.
func (c *Cluster) prepareAll(binaries []string) error {
	for _, binary := range binaries {
		if _, err := c.prepare(binary, c.common); err != nil {
			return err
		}
	}
	for i, member := range c.Members {
		member.options.Flags = c.flagsOf(i, "new")
	}
	return nil
}

// Start starts all members for the first time and waits until they are ready.
func (c *Cluster) Start() error {
	for _, member := range c.Members {
		if err := member.Launch(); err != nil {
			return err
		}
	}
	return c.WaitUntilReady()
}

// WaitUntilReady waits until every member answers linearizable reads.
func (c *Cluster) WaitUntilReady() error {
	for i, member := range c.Members {
		if err := member.WaitUntilReady(); err != nil {
			return fmt.Errorf("member %d: %w", i, err)
		}
	}
	return nil
}

func (c *Cluster) prepare(binary string, options Options) (*Server, error) {
	folder := filepath.Join(c.folder, fmt.Sprintf("m%d", len(c.Members)))
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return nil, err
	}
	options.Binary, options.Folder = binary, folder
	if c.wrap != nil {
		options.Wrap = c.wrap(folder)
	}
	member, err := prepare(options)
	if err == nil {
		c.Members = append(c.Members, member)
	}
	return member, err
}

// Name returns the name of the member at a place.
func (c *Cluster) Name(at int) string { return fmt.Sprintf("m%d", at) }

// InitialCluster returns the value of --initial-cluster with all current members.
func (c *Cluster) InitialCluster() string {
	var initial []string
	for i, member := range c.Members {
		initial = append(initial, c.Name(i)+"="+member.PeerURL())
	}
	return strings.Join(initial, ",")
}

// flagsOf returns the flags of the member at a place.
func (c *Cluster) flagsOf(at int, state string) []string {
	return append([]string{
		"--name", c.Name(at),
		"--initial-cluster", c.InitialCluster(),
		"--initial-cluster-state", state,
	}, c.common.Flags...)
}

// Prepare assigns addresses to an additional member, so that it can be added to the cluster.
func (c *Cluster) Prepare(t testing.TB, binary string) *Server {
	t.Helper()
	return c.PrepareWith(t, binary, c.common)
}

// PrepareWith is Prepare with the member's own options. Flags are still set by the cluster.
func (c *Cluster) PrepareWith(t testing.TB, binary string, options Options) *Server {
	t.Helper()
	member, err := c.prepare(binary, options)
	if err != nil {
		t.Fatal(err)
	}
	member.options.Flags = c.flagsOf(len(c.Members)-1, "existing")
	return member
}

// LaunchAdded starts the member that was added last. It asks any of the others for the members, so
// all of them must have applied its addition.
func (c *Cluster) LaunchAdded(t testing.TB) {
	t.Helper()
	last := len(c.Members) - 1
	for _, member := range c.Members[:last] {
		if err := member.WaitUntilReady(); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Members[last].Launch(); err != nil {
		t.Fatal(err)
	}
}

// Endpoints returns the endpoints of some members, or of all.
func (c *Cluster) Endpoints(places ...int) []string {
	if len(places) == 0 {
		for i := range c.Members {
			places = append(places, i)
		}
	}
	var endpoints []string
	for _, i := range places {
		endpoints = append(endpoints, c.Members[i].Endpoint())
	}
	return endpoints
}

// ClientFor connects the official client to some members, or to all.
func (c *Cluster) ClientFor(t testing.TB, places ...int) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{
		Endpoints: c.Endpoints(places...), TLS: c.common.Trust, Logger: zap.NewNop(),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}
