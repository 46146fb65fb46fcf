package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"tenet.test/interop/server"
)

// userOf returns a client that logs in as a user. The passwords of these tests are the names.
func userOf(t *testing.T, c *server.Cluster, name string, places ...int) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{
		Endpoints: c.Endpoints(places...), Username: name, Password: name, DialTimeout: patience,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// addUser adds a user with a role of the same name, which may read and write the keys that begin
// with the name.
func addUser(t *testing.T, client *clientv3.Client, name string) {
	t.Helper()
	kind := clientv3.PermissionType(clientv3.PermReadWrite)
	for _, step := range []func() error{
		func() error { _, err := client.RoleAdd(within(t), name); return err },
		func() error { _, err := client.UserAdd(within(t), name, name); return err },
		func() error { _, err := client.UserGrantRole(within(t), name, name); return err },
		func() error {
			end := clientv3.GetPrefixRangeEnd(name)
			_, err := client.RoleGrantPermission(within(t), name, name, end, kind)
			return err
		},
	} {
		if err := step(); err != nil {
			t.Fatalf("user %s: %v", name, err)
		}
	}
}

// changeARight grants a role any kind of right to some of the keys that begin with c, or revokes it.
func changeARight(t *testing.T, root *clientv3.Client, random *rand.Rand) error {
	t.Helper()
	role := []string{"ann", "bob"}[random.IntN(2)]
	key, end := fmt.Sprint("c", random.IntN(3)), []string{"", "c4"}[random.IntN(2)]
	if _, err := root.RoleRevokePermission(within(t), role, key, end); !errors.Is(err, rpctypes.ErrPermissionNotGranted) {
		return err
	}
	_, err := root.RoleGrantPermission(within(t), role, key, end, clientv3.PermissionType(random.IntN(3)))
	return err
}

// TestMembersOfBothDecideAlikeAboutUsers sends allowed and forbidden requests of several users to
// all members, while rights change and authentication is disabled and enabled. A member that decided
// otherwise would have other keys.
func TestMembersOfBothDecideAlikeAboutUsers(t *testing.T) {
	t.Setenv("ETCD_VERIFY", "all")
	program := etcd(t)
	binary, err := server.Binary()
	if err != nil {
		t.Fatal(err)
	}
	c := server.ClusterOf(t, []string{binary, program, binary})
	leader(t, c, 0, 1, 2)
	first := c.ClientFor(t, 0)
	for _, name := range []string{"root", "ann", "bob"} {
		addUser(t, first, name)
	}
	if _, err := first.AuthEnable(within(t)); err != nil {
		t.Fatal(err)
	}
	root := userOf(t, c, "root", 0, 1, 2)
	var clients []*clientv3.Client
	for place := range 3 {
		for _, name := range []string{"root", "ann", "bob"} {
			clients = append(clients, userOf(t, c, name, place))
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	denied := 0
	for step := range 600 {
		key := []string{"ann", "bob", "c"}[random.IntN(3)] + fmt.Sprint(random.IntN(5))
		client := clients[random.IntN(len(clients))]
		put, remove := clientv3.OpPut(key, fmt.Sprint(step)), clientv3.OpDelete("ann3", clientv3.WithRange("ann5"))
		var err error
		switch random.IntN(4) {
		case 0:
			_, err = client.Txn(within(t)).If(clientv3.Compare(clientv3.Version(key), ">", 0)).Then(put).Else(remove).Commit()
		case 1:
			_, err = client.Do(within(t), remove)
		default:
			_, err = client.Do(within(t), put)
		}
		switch {
		case errors.Is(err, rpctypes.ErrPermissionDenied):
			denied++
		case err != nil:
			t.Fatalf("step %d: %v", step, err)
		}
		switch {
		case step%200 == 130:
			_, err = root.AuthDisable(within(t))
		case step%200 == 150:
			_, err = first.AuthEnable(within(t))
		case step%20 == 5:
			err = changeARight(t, root, random)
		default:
			err = nil
		}
		if err != nil {
			t.Fatalf("after step %d: %v", step, err)
		}
		if step%100 == 99 {
			// From now on bob may write what begins with c, or no longer.
			if step%200 == 99 {
				_, err = root.UserGrantRole(within(t), "bob", "ann")
			} else {
				_, err = root.UserRevokeRole(within(t), "bob", "ann")
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	if denied < 100 {
		t.Errorf("only %d requests were denied", denied)
	}
	agreeFor(t, c, root, 0, 1, 2)
	want := rightsAt(t, c, 1)
	for _, place := range []int{0, 2} {
		if got := rightsAt(t, c, place); got != want {
			t.Errorf("member %d has %s, etcd %s", place, got, want)
		}
	}
}

// rightsAt returns the auth revision, users and roles of one member, which HashKV does not cover.
func rightsAt(t *testing.T, c *server.Cluster, place int) string {
	t.Helper()
	root := userOf(t, c, "root", place)
	status, err := root.AuthStatus(within(t))
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprint("revision ", status.AuthRevision)
	for _, name := range []string{"ann", "bob"} {
		user, ofUser := root.UserGet(within(t), name)
		role, ofRole := root.RoleGet(within(t), name)
		if err := errors.Join(ofUser, ofRole); err != nil {
			t.Fatal(err)
		}
		text += fmt.Sprint(", ", name, user.Roles, role.Perm)
	}
	return text
}

// TestEnablingAuthenticationFailsNoRequest enables authentication under load. Clients that have a
// user notice nothing.
func TestEnablingAuthenticationFailsNoRequest(t *testing.T) {
	c := server.ClusterFor(t, 3)
	leader(t, c, 0, 1, 2)
	first := c.ClientFor(t, 0)
	addUser(t, first, "root")
	addUser(t, first, "ann")
	ctx, stop := context.WithCancel(within(t))
	var work sync.WaitGroup
	counts := make([]atomic.Int64, 12)
	for n := range counts {
		client := userOf(t, c, "ann", n%3)
		work.Go(func() {
			for ctx.Err() == nil {
				key := fmt.Sprintf("ann/%d", n)
				if _, err := client.Put(ctx, key, "v"); err != nil && ctx.Err() == nil {
					t.Errorf("put %d of client %d: %v", counts[n].Load(), n, err)
					return
				}
				if _, err := client.Get(ctx, key); err != nil && ctx.Err() == nil {
					t.Errorf("get %d of client %d: %v", counts[n].Load(), n, err)
					return
				}
				counts[n].Add(1)
			}
		})
	}
	time.Sleep(time.Second)
	if _, err := first.AuthEnable(within(t)); err != nil {
		t.Fatal(err)
	}
	var before [12]int64
	for n := range counts {
		before[n] = counts[n].Load()
	}
	time.Sleep(2 * time.Second)
	stop()
	work.Wait()
	for n := range counts {
		if counts[n].Load() <= before[n] {
			t.Errorf("client %d did nothing after authentication was enabled", n)
		}
	}
	if _, err := first.Get(within(t), "ann/0"); !errors.Is(err, rpctypes.ErrUserEmpty) {
		t.Errorf("a client without a user got %v", err)
	}
}
