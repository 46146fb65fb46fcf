package backup

import (
	"errors"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

func TestAWatcherThatResumesAfterARestoreStartsAgain(t *testing.T) {
	tested, real := sides(t)
	if tested.server == real.server {
		t.Skip("etcdutl needs flags for that")
	}
	first := start(t, tested, t.TempDir())
	putKey(t, first, "a")
	snapshot := save(t, tested.ctl, first)
	putKey(t, first, "b")
	seen, err := server.CurrentRevision(t.Context(), server.ClientOf(t, first))
	must(t, err)

	var revisions [2]int64
	for member := range revisions {
		restored := start(t, tested, restoreAsTyped(t, tested, snapshot))
		client := server.ClientOf(t, restored)
		revisions[member], err = server.CurrentRevision(t.Context(), client)
		must(t, err)
		putKey(t, restored, "missed")
		putKey(t, restored, "next")
		answer := <-client.Watch(t.Context(), "", clientv3.WithPrefix(), clientv3.WithRev(seen+1))
		if !errors.Is(answer.Err(), rpctypes.ErrCompacted) {
			t.Errorf("the watcher goes on with %v, %v", answer.Events, answer.Err())
		}
	}
	if revisions[0] <= seen || revisions[0] != revisions[1] {
		t.Errorf("the members have the revisions %v, and clients have seen %d", revisions, seen)
	}
}

func TestARestoredClusterHasNoAlarmsOfTheOldOne(t *testing.T) {
	tested, real := sides(t)
	if tested.server == real.server {
		t.Skip("etcdutl keeps them")
	}
	first := start(t, tested, t.TempDir())
	maintenance := pb.NewMaintenanceClient(server.RawOf(t, first))
	for _, alarm := range []pb.AlarmType{pb.AlarmType_NOSPACE, pb.AlarmType_CORRUPT} {
		request := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: 7, Alarm: alarm}
		must(t, second(maintenance.Alarm(t.Context(), request)))
	}
	putKey(t, start(t, tested, restore(t, tested, save(t, tested.ctl, first))), "a")
}

func TestACopyOfTheNoteSaysWhereTheDataIs(t *testing.T) {
	tested, real := sides(t)
	if tested.server == real.server {
		t.Skip("etcd has its data there")
	}
	note := databaseIn(start(t, tested, t.TempDir()).Folder())
	for _, args := range [][]string{
		{"snapshot", "restore", note, "--data-dir", t.TempDir()},
		{"snapshot", "restore", note, "--data-dir", t.TempDir(), "--skip-hash-check"},
		{"snapshot", "status", note},
		{"snapshot", "list", note},
		{"hashkv", note},
	} {
		if got := run(t, tested.util, args...); got.code != 1 || !strings.Contains(lastLine(got.stderr), "member/store") {
			t.Errorf("%v: %v", args, got)
		}
	}
}
