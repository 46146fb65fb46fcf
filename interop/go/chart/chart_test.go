// What an operator does with a release, as docs/build/kubernetes.md describes it.

package chart

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	quota     = 8 << 30
	quotaFlag = "quota-backend-bytes=8589934592"
)

func TestMembersFollowTheirNumberAndKeepTheUsersFlags(t *testing.T) {
	r := newRelease(t, "scaling").withTLS()
	r.step("install")
	r.install(3, chart, "--wait", "--set", "settings."+quotaFlag)
	r.refuses("at least 1", "--reuse-values", "--set", "members=0")
	r.scale(5)
	r.hasQuota(quota)

	r.step("roll back to 3")
	r.resizes(3, func() { r.helm("rollback", "1", "--wait") })
	r.moveLeaderTo(2)
	r.scale(1)
	// The new pods find the volumes of removed members.
	r.scale(3)
	r.hasQuota(quota)
	r.backsUp("backup")

	r.step("uninstall, with a member down, and install on the same volumes")
	release := nodes.hold(r.namespace, r.pod(0))
	r.expect(0)
	r.uninstall()
	release()
	r.helm("install", chart, "--wait")
	r.settles(3)

	r.restores("backup", func(pod string) { r.kubectl("delete", "pvc", "data-"+pod) })
}

func TestLostVolumesAndUpdatesNeverTakeASecondMemberDown(t *testing.T) {
	r := newRelease(t, "faults").withTLS()
	r.step("install")
	r.install(3, chart, "--wait=legacy", "--set", "settings."+quotaFlag, "--set", r.withBackupKey())

	r.step("delete the leader's volume")
	r.moveLeaderTo(0)
	r.deleteVolume(0)
	r.settles(3)

	r.step("update while the lowest member is down and loses its volume")
	release := nodes.hold(r.namespace, r.pod(0))
	r.helm("upgrade", chart, "--reuse-values", "--set", "settings.max-txn-ops=256")
	r.isDeleted(2)
	r.deleteVolume(0)
	r.must(retry(func() error {
		p, found := nodes.find(r.namespace, r.pod(0))
		if !found || !slices.Contains(p.Spec.Containers[0].Args, "--max-txn-ops=256") {
			return errors.New("the pod that was deleted has not returned with the new flag")
		}
		return nil
	}))
	// This takes longer than any timeout of the waiting member.
	r.step("a scale-down to the member that is down is refused")
	r.refuses("pre-upgrade hooks failed", "--reuse-values", "--set", "members=1")
	r.writer.goesOn()
	r.logSays(r.pod(2), "Waiting for https://"+r.pod(0))
	r.logSays(r.name+"-scale-down-*", "is not ready")
	release()
	r.settles(3)
	r.hasQuota(quota)
	r.backsUp("backup")

	r.step("scale down while a leaving member is down")
	defer nodes.hold(r.namespace, r.pod(1))()
	r.scale(1)
}

func TestReleaseOfTheEarlierChartIsUpgraded(t *testing.T) {
	const earlier = "testdata/earlier"
	r := newRelease(t, "earlier").withTLS()
	r.step("install the earlier chart")
	r.install(3, earlier, "--server-side=false")

	// This also shows that the other tests would notice.
	r.step("its update takes a second member down")
	release := nodes.hold(r.namespace, r.pod(0))
	r.helm("upgrade", earlier, "--set", "backup.keep=3,flags={--"+quotaFlag+",--initial-cluster-state=existing}")
	r.must(retry(func() error {
		if !slices.Contains(r.takeOutages(), "db-2 went down while db-0 was down") {
			return errors.New("no second member went down")
		}
		return nil
	}))
	r.expect(0)
	r.refuses("needs all members", "--reset-values")
	release()
	r.must(retry(func() error { return r.isAtRest(3) }))
	r.takeOutages()
	r.settles(3)

	r.step("upgrade")
	r.refuses("set members=3", "--reuse-values", "--set", "members=1")
	const withoutSchedule = "--reset-then-reuse-values --set backup.schedule=null,backup.keep=null"
	r.refuses(withoutSchedule, "--reuse-values")
	r.refuses("backup.ownVolume=false", "--reset-values", "--set", "backup.ownVolume=true")
	r.helm("upgrade", append(strings.Fields(withoutSchedule), chart, "--wait")...)
	r.settles(3)
	if deleted := r.kubectl("get", "pvc", "db-backups", "--output=jsonpath={.metadata.deletionTimestamp}"); deleted != "" {
		t.Fatal("the claim with the nightly snapshots is being deleted")
	}
	r.backsUp("data")
	r.scale(4)

	r.step("a removed member returns with its next pod")
	r.removeMember(1)
	r.kubectl("delete", "pod", r.pod(1), "--timeout", patience.String())
	r.settles(4)

	r.step("enable authentication, then update and scale down at once")
	r.enableAuthentication("secret")
	r.kubectl("create", "secret", "generic", "root", "--from-literal=password=secret")
	r.expect(3)
	r.helm("upgrade", chart, "--reuse-values", "--wait", "--set", "members=3,auth.passwordSecret=root")
	r.settles(3)
	r.hasQuota(quota)
}

func TestReleaseOfBitnamisChartIsTakenOver(t *testing.T) {
	r := newRelease(t, "bitnami")
	r.name, r.domain = "db-etcd", "db-etcd-headless.bitnami.svc.cluster.local"
	key := filepath.Join(t.TempDir(), "key.pem")
	r.must(os.WriteFile(key, newRSAKey(), 0o600))
	r.step("install etcd, with a password")
	r.helm("install", "testdata/bitnami", "--server-side=false", "--wait", "--set-file", "tokenKey="+key)
	r.enableAuthentication("secret")
	r.writer = startWriter(r)
	r.settles(3)

	r.step("take over")
	r.refuses("use the values of from-bitnami.yaml", "--reset-values")
	r.helm("upgrade", chart, "--reset-values", "--wait", "--values", chart+"/from-bitnami.yaml")
	r.settles(3)
	for _, name := range r.pods() {
		r.logSays(name, "took over the data directory of etcd")
	}
	r.backsUp("data")

	r.step("delete a volume")
	r.deleteVolume(1)
	r.settles(3)
	r.scale(1)
	r.scale(3)

	// With users and without TLS, a new member needs a token, which nobody gives before the restore.
	r.restores("data", func(pod string) {
		volume, err := claimFolder(r.namespace, "data-"+pod)
		r.must(err)
		r.must(os.RemoveAll(filepath.Join(volume, "data")))
	}, "--values", chart+"/from-bitnami.yaml", "--set", "backup.ownVolume=false")
}

// deleteVolume deletes a member's claim and its pod, which holds the claim back.
func (r *release) deleteVolume(n int) {
	r.t.Helper()
	r.kubectl("delete", "pvc", "data-"+r.pod(n), "--wait=false")
	r.kubectl("delete", "pod", r.pod(n), "--timeout", patience.String())
}

// isDeleted waits until the controller has asked for the end of a pod.
func (r *release) isDeleted(n int) {
	r.t.Helper()
	r.must(retry(func() error {
		if p, _ := nodes.find(r.namespace, r.pod(n)); p.Metadata.DeletionTimestamp == "" {
			return fmt.Errorf("%s is not being deleted", r.pod(n))
		}
		return nil
	}))
}

// logSays checks the logs of the pods whose names match a pattern.
func (r *release) logSays(pods, text string) {
	r.t.Helper()
	files, _ := filepath.Glob(filepath.Join(folder, "logs", r.namespace, pods))
	if !slices.ContainsFunc(files, func(file string) bool {
		log, _ := os.ReadFile(file)
		return strings.Contains(string(log), text)
	}) {
		r.t.Fatalf("the log of %s lacks %q", pods, text)
	}
}

func (r *release) moveLeaderTo(n int) {
	r.t.Helper()
	var target uint64
	r.must(retry(func() error {
		var leads bool
		err := r.ask(r.pod(n)+"."+r.domain, func(ctx context.Context, client *clientv3.Client) error {
			status, err := client.Status(ctx, client.Endpoints()[0])
			if err == nil {
				target, leads = status.Header.MemberId, status.Leader == status.Header.MemberId
			}
			return err
		})
		if err != nil || leads {
			return err
		}
		// Only the leader accepts this.
		for _, name := range r.pods() {
			err = errors.Join(err, r.ask(name+"."+r.domain, func(ctx context.Context, client *clientv3.Client) error {
				_, err := client.MoveLeader(ctx, target)
				return err
			}))
		}
		return fmt.Errorf("%s does not lead: %v", r.pod(n), err)
	}))
}

func (r *release) removeMember(n int) {
	r.t.Helper()
	r.must(retry(func() error {
		return r.ask(r.pod(0)+"."+r.domain, func(ctx context.Context, client *clientv3.Client) error {
			list, err := client.MemberList(ctx)
			if err != nil {
				return err
			}
			for _, member := range list.Members {
				if member.Name == r.pod(n) {
					_, err = client.MemberRemove(ctx, member.ID)
				}
			}
			return err
		})
	}))
}

func (r *release) enableAuthentication(password string) {
	r.t.Helper()
	// Clients may have a password before the cluster asks for one.
	r.password.Store(&password)
	r.must(retry(func() error {
		return r.ask(r.service(), func(ctx context.Context, client *clientv3.Client) error {
			// These fail in a second attempt, and AuthEnable fails if they have never worked.
			client.UserAdd(ctx, "root", password)
			client.UserGrantRole(ctx, "root", "root")
			_, err := client.AuthEnable(ctx)
			return err
		})
	}))
}
