// Package metrics compares the metrics page of the server under test with that of etcd, after the
// same requests: the families with their types, labels and buckets, and what they have counted.
//
// SERVER is the server under test, ETCD the real etcd.
package metrics

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

// manual lists the families that the server does not have.
const manual = "../../../docs/operate/monitoring.md"

type page map[string]*dto.MetricFamily

func read(t *testing.T, s *server.Server) page {
	t.Helper()
	answer, err := http.Get("http://" + s.Address() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	families, err := parse(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return families
}

func parse(text io.Reader) (page, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	return parser.TextToMetricFamilies(text)
}

func start(t *testing.T, binary string) *server.Server {
	t.Helper()
	s, err := server.Start(server.Options{
		Binary: binary, Folder: t.TempDir(), Flags: []string{"--metrics", "extensive"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop() })
	return s
}

// missing returns the patterns of the table in the manual.
func missing(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(manual)
	if err != nil {
		t.Fatal(err)
	}
	_, table, found := strings.Cut(string(text), "| not there |")
	if !found {
		t.Fatalf("%s has no table of the metrics that are not there", manual)
	}
	table, _, _ = strings.Cut(table, "\n\n")
	var patterns []string
	for line := range strings.Lines(table) {
		row := strings.Split(line, "|")
		if len(row) < 2 {
			continue
		}
		for _, name := range regexp.MustCompile("`([a-z0-9_*]+)`").FindAllStringSubmatch(row[1], -1) {
			patterns = append(patterns, name[1])
		}
	}
	return patterns
}

func labels(family *dto.MetricFamily) []string {
	names := map[string]bool{}
	for _, metric := range family.Metric {
		for _, label := range metric.Label {
			names[label.GetName()] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

func buckets(family *dto.MetricFamily) string {
	if len(family.Metric) == 0 || family.Metric[0].Histogram == nil {
		return ""
	}
	var bounds []string
	for _, bucket := range family.Metric[0].Histogram.Bucket {
		bounds = append(bounds, fmt.Sprint(bucket.GetUpperBound()))
	}
	return strings.Join(bounds, " ")
}

// counted returns the values of a family by their labels. Of histograms it returns how often they
// have counted.
func counted(family *dto.MetricFamily) map[string]float64 {
	values := map[string]float64{}
	for _, metric := range family.GetMetric() {
		var key []string
		for _, label := range metric.Label {
			key = append(key, label.GetName()+"="+label.GetValue())
		}
		slices.Sort(key)
		// When a stream ends, each side may be the first to notice.
		if slices.Contains(key, "grpc_type=bidi_stream") {
			continue
		}
		value := metric.GetCounter().GetValue() + metric.GetGauge().GetValue() + metric.GetUntyped().GetValue()
		if metric.Histogram != nil {
			value = float64(metric.Histogram.GetSampleCount())
		}
		if value != 0 {
			values[strings.Join(key, ",")] = value
		}
	}
	return values
}

// ask makes the same requests to any server, so that each metric has something to count.
func ask(t *testing.T, s *server.Server) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint()}, DialTimeout: 10 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ok := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	refused := func(_ any, err error) {
		t.Helper()
		if err == nil {
			t.Fatal("a request succeeded that must fail")
		}
	}
	lease, err := client.Grant(ctx, 60)
	ok(lease, err)
	ok(client.KeepAliveOnce(ctx, lease.ID))
	watch := client.Watch(ctx, "w", clientv3.WithPrefix())
	for number := range 10 {
		ok(client.Put(ctx, fmt.Sprint("w", number), "value"))
	}
	for seen := 0; seen < 10; {
		seen += len((<-watch).Events)
	}
	ok(client.Put(ctx, "leased", "value", clientv3.WithLease(lease.ID)))
	ok(client.Put(ctx, "w1", "other", clientv3.WithPrevKV()))
	refused(client.Put(ctx, "x", "", clientv3.WithLease(7)))
	ok(client.Get(ctx, "w1"))
	ok(client.Get(ctx, "w", clientv3.WithPrefix(), clientv3.WithSerializable()))
	refused(client.Get(ctx, "w1", clientv3.WithRev(1000)))
	ok(client.Delete(ctx, "w2"))
	ok(client.Delete(ctx, "missing"))
	ok(client.Delete(ctx, "w3", clientv3.WithPrevKV()))
	exists := clientv3.Compare(clientv3.CreateRevision("w1"), ">", 0)
	put, get := clientv3.OpPut("t", "value"), clientv3.OpGet("w1")
	ok(client.Txn(ctx).If(exists).Then(put, get).Commit())
	ok(client.Txn(ctx).If(exists).Then(get, get).Commit())
	ok(client.Revoke(ctx, lease.ID))
	answer, err := client.Get(ctx, "w1")
	ok(answer, err)
	ok(client.Compact(ctx, answer.Header.Revision, clientv3.WithCompactPhysical()))
	refused(client.Compact(ctx, 2))
	ok(client.HashKV(ctx, s.Endpoint(), 0))
	ok(client.Defragment(ctx, s.Endpoint()))
	ok(pb.NewMaintenanceClient(client.ActiveConnection()).Hash(ctx, &pb.HashRequest{}))
	ok(client.MemberList(ctx))
	// etcd also applies reads of users and roles; here they are not in the log.
	ok(client.UserAdd(ctx, "ann", "password"))
	snapshot, err := client.Snapshot(ctx)
	ok(snapshot, err)
	ok(io.Copy(io.Discard, snapshot))
	snapshot.Close()
	for _, url := range []string{"/health", "/livez", "/readyz", "/metrics"} {
		answer, err := http.Get("http://" + s.Address() + url)
		ok(answer, err)
		answer.Body.Close()
	}
}

// exact are the families that count the same on both servers.
var exact = []string{
	"etcd_cluster_version",
	"etcd_debugging_lease_granted_total",
	"etcd_debugging_lease_renewed_total",
	"etcd_debugging_lease_revoked_total",
	"etcd_debugging_lease_ttl_total",
	"etcd_debugging_auth_revision",
	"etcd_debugging_mvcc_compact_revision",
	"etcd_debugging_mvcc_current_revision",
	"etcd_debugging_mvcc_db_compaction_keys_total",
	"etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
	"etcd_debugging_mvcc_events_total",
	"etcd_debugging_mvcc_keys_total",
	"etcd_debugging_mvcc_total_put_size_in_bytes",
	"etcd_disk_backend_defrag_duration_seconds",
	"etcd_disk_backend_snapshot_duration_seconds",
	"etcd_disk_defrag_inflight",
	"etcd_mvcc_delete_total",
	"etcd_mvcc_hash_duration_seconds",
	"etcd_mvcc_hash_rev_duration_seconds",
	"etcd_mvcc_put_total",
	"etcd_server_apply_duration_seconds",
	"etcd_server_client_requests_total",
	"etcd_server_has_leader",
	"etcd_server_health_success",
	"etcd_server_healthcheck",
	"etcd_server_is_leader",
	"etcd_server_proposals_failed_total",
	"etcd_server_quota_backend_bytes",
	"etcd_server_version",
	"grpc_server_handled_total",
	"grpc_server_msg_received_total",
	"grpc_server_started_total",
	"promhttp_metric_handler_requests_total",
}

func TestThePageHasTheMetricsOfEtcd(t *testing.T) {
	binary, err := server.Binary()
	if err != nil {
		t.Fatal(err)
	}
	etcd, tested := start(t, os.Getenv("ETCD")), start(t, binary)
	ask(t, etcd)
	ask(t, tested)
	want, have := read(t, etcd), read(t, tested)
	patterns := missing(t)
	used := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(want)) {
		family, there := have[name]
		if !there {
			at := slices.IndexFunc(patterns, func(pattern string) bool {
				matches, _ := path.Match(pattern, name)
				return matches
			})
			if at < 0 {
				t.Errorf("%s is neither on the page nor in the table of %s", name, manual)
				continue
			}
			used[patterns[at]] = true
			continue
		}
		if family.GetType() != want[name].GetType() {
			t.Errorf("%s is a %s, want a %s", name, family.GetType(), want[name].GetType())
		}
		if a, b := labels(family), labels(want[name]); !slices.Equal(a, b) {
			t.Errorf("%s has the labels %v, want %v", name, a, b)
		}
		if a, b := buckets(family), buckets(want[name]); a != b {
			t.Errorf("%s has the buckets %s, want %s", name, a, b)
		}
	}
	for _, pattern := range patterns {
		if !used[pattern] && binary != os.Getenv("ETCD") {
			t.Errorf("%s names %s as missing, which is not true", manual, pattern)
		}
	}
	for _, name := range exact {
		if a, b := counted(have[name]), counted(want[name]); !maps.Equal(a, b) {
			for _, key := range slices.Sorted(maps.Keys(a)) {
				if a[key] == b[key] {
					delete(a, key)
					delete(b, key)
				}
			}
			t.Errorf("%s has %v, want %v", name, a, b)
		}
	}
}
