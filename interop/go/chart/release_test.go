// A release of the chart as its operator sees it, and the promises that are checked after each step.

package chart

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"tenet.test/interop/certs"
)

const chart = "../../../packaging/chart"

// release is the release "db" in a namespace of its own.
type release struct {
	t         *testing.T
	namespace string
	// name is that of the StatefulSet, and domain is where the members have their names.
	name, domain string
	// tls is nil for a release without TLS, and password is nil for one without users.
	tls      *tls.Config
	password atomic.Pointer[string]
	writer   *writer
	began    time.Time
	// backupKey is the key file of an encrypted archive.
	backupKey string

	mutex sync.Mutex
	// size is the number of members that must be up. Higher ones are coming or going.
	size int
	// outages describes each time that a second member went down.
	outages []string
}

// newRelease creates the namespace, in which pods get no privileges.
func newRelease(t *testing.T, namespace string) *release {
	t.Parallel()
	r := &release{t: t, namespace: namespace, name: "db", domain: "db-members." + namespace + ".svc", began: time.Now()}
	r.must(api.call("POST", "/api/v1/namespaces", object{"metadata": object{
		"name": namespace, "labels": object{"pod-security.kubernetes.io/enforce": "restricted"},
	}}, nil))
	nodes.witness(namespace, r.memberGoesDown)
	t.Cleanup(func() {
		if t.Failed() {
			state, _ := run("", "kubectl", "get", "--namespace", namespace, "pods,pvc,jobs,statefulsets")
			t.Logf("%s%s", state, logTails(namespace))
		}
	})
	return r
}

// withTLS creates the secret that the manual asks for.
func (r *release) withTLS() *release {
	authority := certs.New(r.t)
	member := authority.Issue(r.t, "member", certs.Holder{Hosts: []string{r.service(), "*." + r.domain}})
	r.tls = authority.Trust(r.t, authority.Issue(r.t, "client", certs.Holder{}))
	r.kubectl("create", "secret", "generic", "tenet-tls", "--from-file=ca.crt="+authority.File,
		"--from-file=tls.crt="+member.Cert, "--from-file=tls.key="+member.Key)
	return r
}

func (r *release) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *release) step(text string) {
	r.t.Helper()
	r.t.Logf("%3.0f s: %s", time.Since(r.began).Seconds(), text)
}

func (r *release) kubectl(arguments ...string) string {
	r.t.Helper()
	output, err := run("", "kubectl", append(arguments, "--namespace", r.namespace)...)
	r.must(err)
	return output
}

func (r *release) tryHelm(verb string, arguments ...string) error {
	line := []string{verb, "db", "--namespace", r.namespace, "--timeout", patience.String()}
	_, err := run("", "helm", append(line, arguments...)...)
	return err
}

func (r *release) helm(verb string, arguments ...string) {
	r.t.Helper()
	r.must(r.tryHelm(verb, arguments...))
}

// refuses checks that an upgrade fails with this text.
func (r *release) refuses(text string, arguments ...string) {
	r.t.Helper()
	if err := r.tryHelm("upgrade", append(arguments, chart)...); err == nil || !strings.Contains(err.Error(), text) {
		r.t.Fatalf("the upgrade with %v must fail with %q, but: %v", arguments, text, err)
	}
}

// install installs a chart, and starts the writer.
func (r *release) install(count int, arguments ...string) {
	r.t.Helper()
	r.helm("install", arguments...)
	r.writer = startWriter(r)
	r.settles(count)
}

// uninstall returns when all pods are gone.
func (r *release) uninstall() {
	r.t.Helper()
	r.helm("uninstall")
	r.kubectl("wait", "--for=delete", "--timeout", patience.String(), "pod", r.pod(0), r.pod(1), r.pod(2))
}

// scale changes the number of members as the manual says. The members that stay must not restart.
func (r *release) scale(count int) {
	r.t.Helper()
	r.step(fmt.Sprintf("scale to %d", count))
	r.resizes(count, func() {
		r.helm("upgrade", chart, "--reuse-values", "--wait", "--set", fmt.Sprint("members=", count))
	})
}

func (r *release) resizes(count int, change func()) {
	r.t.Helper()
	before := r.instances()
	before = before[:min(count, len(before))]
	r.expect(len(before))
	change()
	r.settles(count)
	if !slices.Equal(before, r.instances()[:len(before)]) {
		r.t.Fatal("a member that stays was restarted")
	}
}

func (r *release) pod(n int) string { return fmt.Sprintf("%s-%d", r.name, n) }

func (r *release) service() string { return r.name + "." + r.namespace + ".svc" }

func (r *release) expect(size int) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.size = size
}

// pods returns the names of the members that must be up.
func (r *release) pods() (names []string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	for n := range r.size {
		names = append(names, r.pod(n))
	}
	return names
}

func (r *release) instances() (running []*instance) {
	for _, name := range r.pods() {
		running = append(running, nodes.instance(r.namespace, name))
	}
	return running
}

func (r *release) memberGoesDown(name string) {
	pods := r.pods()
	for _, other := range pods {
		if slices.Contains(pods, name) && other != name && !nodes.isUp(r.namespace, other) {
			r.mutex.Lock()
			r.outages = append(r.outages, name+" went down while "+other+" was down")
			r.mutex.Unlock()
		}
	}
}

func (r *release) takeOutages() (outages []string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	outages, r.outages = r.outages, nil
	return outages
}

// ask calls a function with a client of one host, which is closed afterwards.
func (r *release) ask(host string, call func(context.Context, *clientv3.Client) error) error {
	client, err := r.connect(host)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return call(ctx, client)
}

func (r *release) connect(host string) (*clientv3.Client, error) {
	config := clientv3.Config{
		Endpoints: []string{host + ":2379"}, TLS: r.tls, DialTimeout: 3 * time.Second, Logger: zap.NewNop(),
	}
	if password := r.password.Load(); password != nil {
		config.Username, config.Password = "root", *password
	}
	return clientv3.New(config)
}

// eachMember repeats a check at each member until it passes there.
func (r *release) eachMember(check func(context.Context, *clientv3.Client) error) {
	r.t.Helper()
	for _, name := range r.pods() {
		if err := retry(func() error { return r.ask(name+"."+r.domain, check) }); err != nil {
			r.t.Fatalf("%s: %v", name, err)
		}
	}
}

// settles waits until the StatefulSet is at rest with this many members. Then the members must be
// exactly these pods, all voters, and each must have every acknowledged write.
func (r *release) settles(count int) {
	r.t.Helper()
	r.must(retry(func() error { return r.isAtRest(count) }))
	r.expect(count)
	acknowledged := r.writer.goesOn()
	r.eachMember(func(ctx context.Context, client *clientv3.Client) error {
		list, err := client.MemberList(ctx)
		if err != nil {
			return err
		}
		var voters []string
		for _, member := range list.Members {
			if !member.IsLearner {
				voters = append(voters, member.Name)
			}
		}
		if slices.Sort(voters); len(list.Members) != count || !slices.Equal(voters, r.pods()) {
			return fmt.Errorf("the members are %v", list.Members)
		}
		return r.writer.verify(ctx, client, acknowledged)
	})
	if outages := r.takeOutages(); len(outages) > 0 {
		r.t.Fatal(strings.Join(outages, "; "))
	}
}

func (r *release) isAtRest(count int) error {
	var set struct {
		Metadata struct{ Generation int }
		Status   struct{ ObservedGeneration, Replicas, ReadyReplicas, UpdatedReplicas int }
	}
	if err := api.call("GET", "/apis/apps/v1/namespaces/"+r.namespace+"/statefulsets/"+r.name, nil, &set); err != nil {
		return err
	}
	status := set.Status
	if status.ObservedGeneration != set.Metadata.Generation ||
		status.Replicas != count || status.ReadyReplicas != count || status.UpdatedReplicas != count {
		return fmt.Errorf("the StatefulSet is at %+v, not at rest with %d members", status, count)
	}
	// The status lags behind a fault that the test has just caused.
	for n := range count {
		if p, _ := nodes.find(r.namespace, r.pod(n)); p.Metadata.DeletionTimestamp != "" || !nodes.isUp(r.namespace, r.pod(n)) {
			return fmt.Errorf("%s is not up", r.pod(n))
		}
	}
	return nil
}

// hasQuota checks that a flag of the user has reached every member.
func (r *release) hasQuota(bytes int64) {
	r.t.Helper()
	r.eachMember(func(ctx context.Context, client *clientv3.Client) error {
		status, err := client.Status(ctx, client.Endpoints()[0])
		if err == nil && status.DbSizeQuota != bytes {
			r.t.Fatalf("%v has a quota of %d, not %d", client.Endpoints(), status.DbSizeQuota, bytes)
		}
		return err
	})
}
