package rolling

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"tenet.test/interop/certs"
	"tenet.test/interop/server"
)

// The time under load after each replaced member; ROLLING_PAUSE makes it longer.
const defaultPause = 500 * time.Millisecond

// TestMembersAreReplacedUnderLoad replaces three members of etcd by the server under test, on their
// own data, and back. It prints a line for each step.
func TestMembersAreReplacedUnderLoad(t *testing.T) {
	t.Setenv("ETCD_VERIFY", "all")
	t.Run("plain", func(t *testing.T) { replaceAll(t, server.Etcd(t), server.Options{}, false) })
	t.Run("TLS and users", func(t *testing.T) { replaceAll(t, server.Etcd(t), secured(t), true) })
	t.Run("etcd 3.6", func(t *testing.T) { replaceAll(t, olderEtcd(t), server.Options{}, false) })
}

func replaceAll(t *testing.T, etcd string, options server.Options, users bool) {
	tested, err := server.Binary()
	if err != nil {
		t.Fatal(err)
	}
	c := server.ClusterWith(t, []string{etcd, etcd, etcd}, options)
	user := clientv3.Config{}
	if users {
		user = addUsers(t, c)
	}
	admin := clientFor(t, c, options, user)
	l := begin(clientFor(t, c, options, user), clientFor(t, c, options, user), 5*time.Millisecond)
	for _, program := range []string{tested, etcd} {
		if release(program) == "3.6" {
			downgrade(t, c, admin)
		}
		for step, at := range leaderLast(t, c, admin) {
			before := len(l.failures())
			if step == 2 {
				moveLeader(t, c, clientFor(t, c, options, user, at), at)
			}
			took := replace(t, c.Members[at], program, tested)
			hash := equalHash(t, c, admin)
			l.settle()
			failed := l.failures()[before:]
			fmt.Printf("member %d runs %s after %.1f s: %d writes, hash %d everywhere, errors: %q\n",
				at, filepath.Base(program), took.Seconds(), l.answered.Load(), hash, failed)
			if users && step == 2 {
				failed = slices.DeleteFunc(failed, isInterruptedLogin)
			}
			// An etcd that gives up the leadership drops the writes that it is working on and those
			// that others forward to it, also in a cluster of its own. So there is one such step,
			// and its errors do not count.
			if etcdLed := program == tested && step == 2; len(failed) > 0 && !etcdLed {
				t.Errorf("requests have failed: %q", failed)
			}
			time.Sleep(durationFrom(t, "ROLLING_PAUSE", defaultPause))
		}
	}
	if err := errors.Join(l.end(), l.inOrder()); err != nil {
		t.Error(err)
	}
}

// isInterruptedLogin recognizes a login at etcd during a change of the leader. The client logs in
// again when a restarted member has forgotten its token, and reports the error as that of the put.
// No put itself gets it.
func isInterruptedLogin(failure string) bool {
	return strings.HasSuffix(failure, rpctypes.ErrLeaderChanged.Error())
}

// replace stops a member and starts another program on its data. It returns how long that took.
func replace(t *testing.T, member *server.Server, program, tested string) time.Duration {
	t.Helper()
	since := time.Now()
	if err := member.Stop(); err != nil {
		t.Fatal(err)
	}
	if member.Program() == tested && program != tested {
		command := exec.Command(tested, "util", "migrate", "--data-dir", member.DataFolder(), "--to", "etcd-"+release(program))
		if said, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, said)
		}
	}
	member.SetBinary(program)
	if err := member.Again(); err != nil {
		t.Fatal(err)
	}
	return time.Since(since)
}

// leaderLast returns the places of the members, that of the leader last.
func leaderLast(t *testing.T, c *server.Cluster, admin *clientv3.Client) []int {
	t.Helper()
	var order []int
	leader := -1
	for at, member := range c.Members {
		status, err := admin.Status(t.Context(), member.Endpoint())
		if err != nil {
			t.Fatal(err)
		}
		if status.Leader == status.Header.MemberId {
			leader = at
		} else {
			order = append(order, at)
		}
	}
	if leader < 0 {
		t.Fatal("no member leads")
	}
	return append(order, leader)
}

// moveLeader gives the leadership of the member at a place to the next one.
func moveLeader(t *testing.T, c *server.Cluster, leader *clientv3.Client, at int) {
	t.Helper()
	next, err := leader.Status(t.Context(), c.Members[(at+1)%3].Endpoint())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := leader.MoveLeader(t.Context(), next.Header.MemberId); err != nil {
		t.Fatal(err)
	}
}

// olderEtcd returns the path of etcd 3.6.
func olderEtcd(t *testing.T) string {
	t.Helper()
	for path := range strings.FieldsSeq(os.Getenv("OLDER")) {
		if release(path) == "3.6" {
			return path
		}
	}
	t.Fatal("OLDER does not name etcd 3.6: set it to the path of etcd-3.6.X")
	return ""
}

// release returns the minor version of a program, by its name.
func release(program string) string {
	if strings.HasPrefix(filepath.Base(program), "etcd-3.6.") {
		return "3.6"
	}
	return "3.7"
}

// downgrade lowers the version of a cluster from 3.7 to 3.6.
func downgrade(t *testing.T, c *server.Cluster, admin *clientv3.Client) {
	t.Helper()
	awaitVersion(t, c, admin, "3.7.0")
	server.Eventually(t, "no downgrade", func() error {
		if _, err := admin.Downgrade(briefly(t), clientv3.DowngradeEnable, "3.6"); err != nil {
			// An earlier call may have taken effect after it failed.
			return hasVersion(t, c, admin, "3.6.0")
		}
		return nil
	})
	awaitVersion(t, c, admin, "3.6.0")
}

// awaitVersion waits until all members have a storage version.
func awaitVersion(t *testing.T, c *server.Cluster, admin *clientv3.Client, version string) {
	t.Helper()
	server.Eventually(t, "not at "+version, func() error { return hasVersion(t, c, admin, version) })
}

func hasVersion(t *testing.T, c *server.Cluster, admin *clientv3.Client, version string) error {
	for at, member := range c.Members {
		status, err := admin.Status(briefly(t), member.Endpoint())
		if err != nil {
			return err
		}
		if status.StorageVersion != version {
			return fmt.Errorf("member %d: %v", at, status)
		}
	}
	return nil
}

// briefly returns the context for one call.
func briefly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
	t.Cleanup(cancel)
	return ctx
}

// durationFrom returns the duration in an environment variable, if it is set.
func durationFrom(t *testing.T, variable string, otherwise time.Duration) time.Duration {
	text := os.Getenv(variable)
	if text == "" {
		return otherwise
	}
	duration, err := time.ParseDuration(text)
	if err != nil {
		t.Fatalf("%s: %v", variable, err)
	}
	return duration
}

// secured returns the flags for TLS with clients and between members.
func secured(t *testing.T) server.Options {
	t.Helper()
	authority := certs.New(t)
	own := authority.Issue(t, "member", certs.Holder{})
	pool := x509.NewCertPool()
	file, err := os.ReadFile(authority.File)
	if err != nil || !pool.AppendCertsFromPEM(file) {
		t.Fatal("no authority: ", err)
	}
	return server.Options{
		PeerTLS: []string{
			"--peer-cert-file", own.Cert, "--peer-key-file", own.Key,
			"--peer-client-cert-auth", "--peer-trusted-ca-file", authority.File,
		},
		ClientTLS: []string{"--cert-file", own.Cert, "--key-file", own.Key},
		Trust:     &tls.Config{RootCAs: pool},
		Flags:     []string{"--bcrypt-cost", "4"},
	}
}

// addUsers enables authentication and returns the credentials of root.
func addUsers(t *testing.T, c *server.Cluster) clientv3.Config {
	t.Helper()
	client := c.ClientFor(t)
	ctx := t.Context()
	_, added := client.UserAdd(ctx, "root", "secret")
	_, granted := client.UserGrantRole(ctx, "root", "root")
	_, enabled := client.AuthEnable(ctx)
	for _, err := range []error{added, granted, enabled} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return clientv3.Config{Username: "root", Password: "secret"}
}

// clientFor connects a client that knows the members at these places, or all.
func clientFor(t *testing.T, c *server.Cluster, options server.Options, user clientv3.Config, places ...int) *clientv3.Client {
	t.Helper()
	user.Endpoints = c.Endpoints(places...)
	user.TLS = options.Trust
	user.DialTimeout = callTimeout
	user.Logger = zap.NewNop()
	client, err := clientv3.New(user)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// equalHash waits until all members have the present revision, compares their hashes of it, and
// returns the hash.
func equalHash(t *testing.T, c *server.Cluster, client *clientv3.Client) uint32 {
	t.Helper()
	var hash uint32
	server.Eventually(t, "all members have the same hash", func() error {
		now, err := client.Get(briefly(t), "nothing")
		if err != nil {
			return err
		}
		var compacted int64
		for at, member := range c.Members {
			own, err := client.HashKV(briefly(t), member.Endpoint(), now.Header.Revision)
			if err != nil {
				return err
			}
			if at > 0 && own.CompactRevision != compacted {
				return fmt.Errorf("member %d is compacted at %d, not %d", at, own.CompactRevision, compacted)
			}
			if at > 0 && own.Hash != hash {
				t.Fatalf("at revision %d, member %d has the hash %d, not %d", now.Header.Revision, at, own.Hash, hash)
			}
			hash, compacted = own.Hash, own.CompactRevision
		}
		return nil
	})
	return hash
}
