package cluster

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

// wantNoAlarm writes through a member, so that an alarm that it has proposed before is applied.
func wantNoAlarm(t *testing.T, client *clientv3.Client) {
	t.Helper()
	put(t, client, 5, "later")
	if list, err := client.AlarmList(within(t)); err != nil || len(list.Alarms) > 0 {
		t.Fatal(list, err)
	}
}

// fillQuota writes with several clients at once, so that some puts are applied beyond the quota.
func fillQuota(t *testing.T, client *clientv3.Client) {
	var writers sync.WaitGroup
	for writer := range 16 {
		writers.Go(func() {
			var err error
			for i := 0; err == nil; i++ {
				_, err = client.Put(within(t), fmt.Sprintf("fill/%d/%d", writer, i), strings.Repeat("v", 100_000))
			}
			if !errors.Is(err, rpctypes.ErrNoSpace) {
				t.Error(err)
			}
		})
	}
	writers.Wait()
}

func TestAReturningMemberRaisesNoAlarmForThePast(t *testing.T) {
	tenet(t)
	c := server.ClusterFor(t, 3, "--quota-backend-bytes", "5000000")
	must(t, c.Members[2].Stop())
	client := c.ClientFor(t, leader(t, c, 0, 1))
	fillQuota(t, client)
	deleted, err := client.Delete(within(t), "fill/", clientv3.WithPrefix())
	must(t, err)
	_, err = client.Compact(within(t), deleted.Header.Revision, clientv3.WithCompactPhysical())
	must(t, err)
	_, err = client.AlarmDisarm(within(t), &clientv3.AlarmMember{})
	must(t, err)
	wantNoAlarm(t, client)
	must(t, c.Members[2].Again())
	wantNoAlarm(t, c.ClientFor(t, 2))
}

func TestAMemberWithASmallerQuotaRaisesTheAlarmWithoutClientsOfItsOwn(t *testing.T) {
	c := server.ClusterFor(t, 3)
	must(t, c.Members[2].Stop())
	c.SetState(2, "new", "--quota-backend-bytes", "2000000")
	must(t, c.Members[2].Again())
	fillQuota(t, c.ClientFor(t, leader(t, c, 0, 1, 2)%2))
	status, err := c.ClientFor(t, 0).Status(within(t), c.Members[0].Endpoint())
	if err != nil || status.DbSize > 1<<30 {
		t.Fatalf("only the default quota has stopped the writes: %v, %v", status, err)
	}
}

func TestASmallEmptyVolumeTakesWrites(t *testing.T) {
	volume := t.TempDir()
	c := server.ClusterWith(t, []string{tenet(t)}, server.Options{
		Flags: []string{"--data-dir", volume},
		Wrap: []string{
			"unshare", "--user", "--map-root-user", "--mount", "sh", "-c",
			`mount -t tmpfs -o size=64m,mode=700 tmpfs "$0" && exec "$@"`, volume,
		},
	})
	client := c.ClientFor(t)
	for i := range 100 {
		_, err := client.Put(within(t), fmt.Sprint(i), strings.Repeat("v", 100_000))
		must(t, err)
	}
	wantNoAlarm(t, client)
}

// TestOneFailedReadRaisesNoAlarm lets the first read of the store fail on each thread.
func TestOneFailedReadRaisesNoAlarm(t *testing.T) {
	binary := tenet(t)
	for _, calls := range []string{"preadv2", "preadv2,pread64"} {
		t.Run(calls, func(t *testing.T) {
			data := t.TempDir()
			c := server.ClusterWith(t, []string{binary}, server.Options{
				Flags: []string{"--data-dir", data},
				Wrap: []string{"sh", "-c", `exec strace -D -f -qq -o "$0/trace" ` +
					`$(printf -- '-P %s ' "$0"/member/store/*.segment) ` +
					`-e trace=` + calls + ` -e inject=` + calls + `:error=EIO:when=1 "$@"`, data},
			})
			member, client := c.Members[0], c.ClientFor(t)
			put(t, client, 1, "stored")
			must(t, errors.Join(member.Stop(), member.Again()))
			got, err := client.Get(within(t), "stored/0000")
			if err != nil || string(got.Kvs[0].Value) != "v0" {
				t.Fatal(got, err)
			}
			wantNoAlarm(t, client)
			server.Eventually(t, "no read has failed", func() error { return contains(data+"/trace", "INJECTED") })
		})
	}
}

func contains(path, text string) error {
	content, err := os.ReadFile(path)
	if err == nil && !strings.Contains(string(content), text) {
		return fmt.Errorf("%s lacks %q", path, text)
	}
	return err
}
