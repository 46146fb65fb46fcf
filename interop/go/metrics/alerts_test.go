package metrics

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"tenet.test/interop/server"
)

// The mixin is the version of etcd that this module compares with; jsonnet renders it.
const (
	mixin   = "go.etcd.io/etcd/v3@v3.7.5"
	jsonnet = "github.com/google/go-jsonnet/cmd/jsonnet@v0.21.0"
)

// scrapeInterval is the distance of two samples in the time that Prometheus sees.
const scrapeInterval = 30 * time.Second

// measured is how long the real servers run in a phase.
const measured = 4 * time.Second

const (
	callTimeout = 250 * time.Millisecond
	callPause   = 50 * time.Millisecond
	commitLimit = time.Minute
)

// series are values by name and labels, in the notation of Prometheus.
type series map[string]float64

// phase is what the members did for a while: how much each series grew in a second, and where
// gauges ended.
type phase struct {
	growth, gauges series
}

// rules renders the alerts of etcd's mixin, unchanged, and returns their file and the metrics that
// they read.
func rules(t *testing.T) (string, []string) {
	t.Helper()
	var module struct{ Dir string }
	listed, err := exec.Command("go", "mod", "download", "-json", mixin).Output()
	if err == nil {
		err = json.Unmarshal(listed, &module)
	}
	if err != nil {
		t.Fatalf("cannot download %s: %v", mixin, err)
	}
	folder := filepath.Join(module.Dir, "contrib/mixin")
	source := fmt.Sprintf("((import '%[1]s/config.libsonnet') + (import '%[1]s/alerts/alerts.libsonnet')).prometheusAlerts", folder)
	text, err := exec.Command("go", "run", jsonnet, "-e", source).Output()
	if err != nil {
		t.Fatalf("cannot render the mixin: %v", err)
	}
	path := filepath.Join(t.TempDir(), "rules.json")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile(`\b(etcd|grpc)_[a-z_]+`).FindAllString(string(text), -1)
	slices.Sort(names)
	return path, slices.Compact(names)
}

// watched reads the metrics of the alerts from all members.
type watched struct {
	*testing.T
	members []*server.Server
	names   []string
}

func notation(name, instance string, labels []*dto.LabelPair, more ...string) string {
	all := append([]string{`job="etcd"`, fmt.Sprintf("instance=%q", instance)}, more...)
	for _, label := range labels {
		all = append(all, fmt.Sprintf("%s=%q", label.GetName(), label.GetValue()))
	}
	return name + "{" + strings.Join(all, ",") + "}"
}

// scrape returns counters and gauges. A member that does not respond is down, and has no others.
func (w watched) scrape() (counters, gauges series) {
	counters, gauges = series{}, series{}
	for at, member := range w.members {
		instance := fmt.Sprintf("m%d:2379", at)
		up := notation("up", instance, nil)
		gauges[up] = 0
		answer, err := http.Get("http://" + member.Address() + "/metrics")
		if err != nil {
			continue
		}
		families, err := parse(answer.Body)
		answer.Body.Close()
		if err != nil {
			w.Fatal(err)
		}
		gauges[up] = 1
		for name, family := range families {
			for _, metric := range family.Metric {
				switch {
				case metric.Histogram != nil && slices.Contains(w.names, name+"_bucket"):
					for _, bucket := range metric.Histogram.Bucket {
						bound := strconv.FormatFloat(bucket.GetUpperBound(), 'g', -1, 64)
						if math.IsInf(bucket.GetUpperBound(), 1) {
							bound = "+Inf"
						}
						key := notation(name+"_bucket", instance, metric.Label, fmt.Sprintf("le=%q", bound))
						// An empty histogram changes no alert.
						if metric.Histogram.GetSampleCount() > 0 {
							counters[key] = float64(bucket.GetCumulativeCount())
						}
					}
				case !slices.Contains(w.names, name):
				case metric.Counter != nil:
					counters[notation(name, instance, metric.Label)] = metric.Counter.GetValue()
				case metric.Gauge != nil:
					gauges[notation(name, instance, metric.Label)] = metric.Gauge.GetValue()
				}
			}
		}
	}
	return counters, gauges
}

// during returns what the members do while something runs.
func (w watched) during(run func()) phase {
	w.Helper()
	begin := time.Now()
	before, early := w.scrape()
	run()
	return w.since(begin, before, early)
}

// since returns what the members have done since a time, with their metrics at that time.
func (w watched) since(begin time.Time, before, early series) phase {
	w.Helper()
	after, gauges := w.scrape()
	seconds := time.Since(begin).Seconds()
	growth := series{}
	for key, value := range after {
		// A counter that went back belongs to a process that was restarted.
		if from := before[key]; from <= value {
			value -= from
		}
		growth[key] = value / seconds
	}
	// The size of the database grows, too.
	for key, value := range gauges {
		if from, there := early[key]; there && strings.Contains(key, "_in_bytes{") {
			growth[key] = (value - from) / seconds
		}
	}
	return phase{growth, gauges}
}

// waitForCommit returns once a member has saved its store, which happens every so many entries.
func (w watched) waitForCommit() {
	w.Helper()
	commits := func() (count float64) {
		counters, _ := w.scrape()
		for key, value := range counters {
			if strings.HasPrefix(key, "etcd_disk_backend_commit_duration_seconds_bucket{") && strings.Contains(key, `le="+Inf"`) {
				count += value
			}
		}
		return count
	}
	before := commits()
	for end := time.Now().Add(commitLimit); commits() == before; time.Sleep(callPause) {
		if time.Now().After(end) {
			w.Fatal("no member has saved its store")
		}
	}
}

// stretch is a phase that goes on for a time.
type stretch struct {
	phase phase
	lasts time.Duration
}

func lasting(p phase, lasts time.Duration) stretch { return stretch{p, lasts} }

// samples returns the samples of each series over stretches of time.
func samples(stretches []stretch) map[string][]string {
	all := map[string][]string{}
	values, steps := series{}, 0
	for _, stretch := range stretches {
		for range int(stretch.lasts / scrapeInterval) {
			for key, growth := range stretch.phase.growth {
				if _, known := values[key]; !known {
					values[key] = stretch.phase.gauges[key]
				}
				values[key] += growth * scrapeInterval.Seconds()
			}
			for key, value := range stretch.phase.gauges {
				if _, grows := stretch.phase.growth[key]; !grows {
					values[key] = value
				}
			}
			for key, value := range values {
				_, counted := stretch.phase.growth[key]
				_, shown := stretch.phase.gauges[key]
				for len(all[key]) < steps {
					all[key] = append(all[key], "_")
				}
				if counted || shown {
					all[key] = append(all[key], strconv.FormatFloat(value, 'f', -1, 64))
				}
			}
			steps++
		}
	}
	return all
}

// expect lets Prometheus evaluate the rules over stretches of time, and checks at their end which
// alerts fire. Of others than the expected ones it only knows with only.
func expect(t *testing.T, rules string, only bool, alerts []string, stretches ...stretch) {
	t.Helper()
	type object = map[string]any
	var input []object
	for key, values := range samples(stretches) {
		input = append(input, object{"series": key, "values": strings.Join(values, " ")})
	}
	var total time.Duration
	for _, stretch := range stretches {
		total += stretch.lasts
	}
	fires := `group by (alertname) (ALERTS{alertstate="firing"`
	if !only {
		fires += fmt.Sprintf(",alertname=~%q", strings.Join(alerts, "|"))
	}
	found := []object{}
	for _, alert := range alerts {
		found = append(found, object{"labels": fmt.Sprintf("{alertname=%q}", alert), "value": 1})
	}
	test := object{
		"rule_files":          []string{rules},
		"evaluation_interval": scrapeInterval.String(),
		"tests": []object{{
			"interval":     scrapeInterval.String(),
			"input_series": input,
			"promql_expr_test": []object{{
				"expr": fires + "})", "eval_time": (total - scrapeInterval).String(), "exp_samples": found,
			}},
		}},
	}
	text, err := json.Marshal(test)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "test.json")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if said, err := exec.Command("promtool", "test", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", alerts, said)
	}
}

// load writes and reads at an ordinary pace through all members until it is stopped. Errors are
// expected.
func load(t *testing.T, members []*server.Server) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	clients := 0
	for _, member := range members {
		kv := pb.NewKVClient(server.RawOf(t, member))
		for range 4 {
			clients++
			go func() {
				defer func() { ended <- struct{}{} }()
				for number := 0; ctx.Err() == nil; number++ {
					call, done := context.WithTimeout(ctx, callTimeout)
					key := fmt.Appendf(nil, "key%d", number%1000)
					kv.Put(call, &pb.PutRequest{Key: key, Value: make([]byte, 100)})
					kv.Range(call, &pb.RangeRequest{Key: key})
					done()
					time.Sleep(callPause)
				}
			}()
		}
	}
	return func() {
		cancel()
		for range clients {
			<-ended
		}
	}
}

// slowFront returns a proxy that delays what other members send.
func slowFront(t *testing.T, delay time.Duration) func(string) (string, error) {
	return func(behind string) (string, error) {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return "", err
		}
		t.Cleanup(func() { listener.Close() })
		carry := func(from, to net.Conn) {
			defer from.Close()
			defer to.Close()
			buffer := make([]byte, 64<<10)
			for {
				count, err := from.Read(buffer)
				if err != nil {
					return
				}
				time.Sleep(delay)
				if _, err := to.Write(buffer[:count]); err != nil {
					return
				}
			}
		}
		go func() {
			for {
				near, err := listener.Accept()
				if err != nil {
					return
				}
				if far, err := net.Dial("tcp", behind); err == nil {
					go carry(near, far)
					go carry(far, near)
				} else {
					near.Close()
				}
			}
		}()
		return listener.Addr().String(), nil
	}
}

// slowDisk delays every sync of a process until it is released.
func slowDisk(t *testing.T, s *server.Server, delay time.Duration) (release func()) {
	t.Helper()
	tracer := exec.Command("strace", "-f", "-qq", "-e", "trace=fsync,fdatasync", "-e", "signal=none", "-o", "/dev/null",
		"-e", fmt.Sprintf("inject=fsync,fdatasync:delay_enter=%d", delay.Microseconds()), "-p", strconv.Itoa(s.ProcessID()))
	if err := tracer.Start(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(500 * time.Millisecond)
	return func() {
		tracer.Process.Signal(os.Interrupt)
		tracer.Wait()
	}
}

// TestTheAlertsOfEtcdFireForTheirFaults makes the fault of each alert in etcd's mixin, and lets
// Prometheus see the metrics as if it lasted.
func TestTheAlertsOfEtcdFireForTheirFaults(t *testing.T) {
	rules, names := rules(t)
	pause := func() { time.Sleep(measured) }
	c := server.ClusterFor(t, 3, "--metrics", "extensive", "--snapshot-count", "200", "--quota-backend-bytes", "1073741824")
	w := watched{t, c.Members, names}
	client := c.ClientFor(t)
	stop := load(t, c.Members)
	// The first look at the network comes five seconds after the start, when members may still
	// connect, and the second one half a minute later.
	time.Sleep(12 * time.Second)

	normal := w.during(pause)
	maintained := w.during(func() {
		answer, err := client.Get(t.Context(), "key1")
		if err != nil {
			t.Fatal(err)
		}
		client.Compact(t.Context(), answer.Header.Revision)
		client.Defragment(t.Context(), c.Members[0].Endpoint())
		if snapshot, err := client.Snapshot(t.Context()); err == nil {
			io.Copy(io.Discard, snapshot)
		}
		pause()
	})
	restarted := w.during(func() {
		c.Members[1].Stop()
		if err := c.Members[1].Again(); err != nil {
			t.Fatal(err)
		}
		pause()
	})
	expect(t, rules, true, nil, lasting(normal, 30*time.Minute), lasting(maintained, scrapeInterval),
		lasting(normal, 10*time.Minute), lasting(restarted, scrapeInterval), lasting(normal, 20*time.Minute),
		lasting(restarted, scrapeInterval), lasting(normal, 2*time.Minute))

	var release []func()
	for _, member := range c.Members {
		release = append(release, slowDisk(t, member, 1100*time.Millisecond))
	}
	slow := w.during(func() {
		time.Sleep(3 * measured)
		w.waitForCommit()
	})
	for _, end := range release {
		end()
	}
	expect(t, rules, false, []string{"etcdGRPCRequestsSlow", "etcdHighCommitDurations", "etcdHighFsyncDurations"},
		lasting(normal, 5*time.Minute), lasting(slow, 30*time.Minute))

	elections := w.during(func() {
		for range 6 {
			for at, member := range c.Members {
				status, err := client.Status(t.Context(), member.Endpoint())
				if err != nil || status.Leader != status.Header.MemberId {
					continue
				}
				next, err := client.Status(t.Context(), c.Members[(at+1)%3].Endpoint())
				if err == nil {
					pb.NewMaintenanceClient(server.RawOf(t, member)).MoveLeader(t.Context(), &pb.MoveLeaderRequest{TargetID: next.Header.MemberId})
				}
				break
			}
			time.Sleep(200 * time.Millisecond)
		}
	})
	expect(t, rules, false, []string{"etcdHighNumberOfLeaderChanges"}, lasting(normal, 5*time.Minute),
		lasting(elections, scrapeInterval), lasting(normal, 7*time.Minute))

	c.Members[2].Kill()
	one := w.during(pause)
	expect(t, rules, false, []string{"etcdMembersDown"}, lasting(normal, 5*time.Minute), lasting(one, 25*time.Minute))
	c.Members[1].Kill()
	time.Sleep(2 * time.Second)
	two := w.during(func() { time.Sleep(2 * measured) })
	expect(t, rules, false, []string{
		"etcdHighNumberOfFailedGRPCRequests", "etcdHighNumberOfFailedProposals", "etcdInsufficientMembers", "etcdNoLeader",
	}, lasting(normal, 5*time.Minute), lasting(two, 35*time.Minute))
	stop()
}

func TestTheAlertsAboutSpaceAndNetworkFire(t *testing.T) {
	rules, names := rules(t)
	binary, err := server.Binary()
	if err != nil {
		t.Fatal(err)
	}
	full := server.ClusterFor(t, 1, "--quota-backend-bytes", "16777216")
	w := watched{t, full.Members, names}
	filling := w.during(func() {
		client := full.ClientFor(t)
		for number := 0; ; number++ {
			if _, err := client.Put(t.Context(), fmt.Sprint(number), strings.Repeat("x", 100_000)); err != nil {
				return
			}
		}
	})
	still := w.during(func() {})
	expect(t, rules, false, []string{"etcdExcessiveDatabaseGrowth"}, lasting(filling, 15*time.Minute))
	expect(t, rules, false, []string{"etcdDatabaseQuotaLowSpace"}, lasting(still, 15*time.Minute))

	begin := time.Now()
	far := server.ClusterWith(t, []string{binary, binary}, server.Options{
		Flags: []string{"--heartbeat-interval", "500", "--election-timeout", "5000"},
		Front: slowFront(t, 100*time.Millisecond),
	})
	w = watched{t, far.Members, names}
	time.Sleep(time.Until(begin.Add(10 * time.Second)))
	distant := w.since(begin, nil, nil)
	expect(t, rules, false, []string{"etcdMemberCommunicationSlow"}, lasting(distant, 20*time.Minute))
}

// Tenet frees the space of compacted revisions by itself, so the alert needs a disk that hangs.
func TestTheAlertAboutFragmentationFiresWhileSpaceCannotBeFreed(t *testing.T) {
	rules, names := rules(t)
	c := server.ClusterFor(t, 1)
	w, client := watched{t, c.Members, names}, c.ClientFor(t)
	// The alert ignores stores below 100 MiB.
	const keys, versions = 110, 3
	value, revision := strings.Repeat("x", 1<<20), int64(0)
	for number := range keys * versions {
		answer, err := client.Put(t.Context(), fmt.Sprint(number%keys), value)
		if err != nil {
			t.Fatal(err)
		}
		revision = answer.Header.Revision
	}
	await := func(fragmented bool) stretch {
		t.Helper()
		for end := time.Now().Add(commitLimit); time.Now().Before(end); time.Sleep(callPause) {
			_, gauges := w.scrape()
			size := func(name string) float64 { return gauges[notation(name, "m0:2379", nil)] }
			inUse, total := size("etcd_mvcc_db_total_size_in_use_in_bytes"), size("etcd_mvcc_db_total_size_in_bytes")
			if (inUse < total/2) == fragmented {
				return lasting(phase{gauges: gauges}, 15*time.Minute)
			}
		}
		t.Fatalf("the store did not get to fragmented = %v", fragmented)
		return stretch{}
	}

	release := slowDisk(t, c.Members[0], 2*time.Second)
	if _, err := client.Compact(t.Context(), revision); err != nil {
		t.Error(err)
	}
	stuck := await(true)
	release()
	expect(t, rules, true, []string{"etcdDatabaseHighFragmentationRatio"}, stuck)
	expect(t, rules, true, nil, stuck, await(false))
}
