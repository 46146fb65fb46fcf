package metrics

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"tenet.test/interop/server"
)

// dashboard is the part of the file for Grafana that says what is shown.
type dashboard struct {
	Panels []struct {
		Title   string
		Targets []struct{ Expr string }
	}
}

// TestTheDashboardShowsMetricsThatExist checks each query of our dashboard: Prometheus can parse it,
// and members have its metrics.
func TestTheDashboardShowsMetricsThatExist(t *testing.T) {
	text, err := os.ReadFile("../../../docs/operate/grafana.json")
	if err != nil {
		t.Fatal(err)
	}
	var shown dashboard
	if err := json.Unmarshal(text, &shown); err != nil {
		t.Fatal(err)
	}
	archive := t.TempDir()
	c := server.ClusterFor(t, 3, "--backup-url", archive)
	stop := load(t, c.Members)
	time.Sleep(6 * time.Second)
	stop()
	there := read(t, standbyOf(t, c.Members[0], archive))
	maps.Copy(there, read(t, c.Members[0]))

	type rule struct {
		Record string `json:"record"`
		Expr   string `json:"expr"`
	}
	var rules []rule
	name := regexp.MustCompile(`\b(?:etcd|grpc|process|tenet)_[a-z_]+`)
	labels := regexp.MustCompile(`\{[^}]*\}|by \([^)]*\)`)
	for _, panel := range shown.Panels {
		for _, target := range panel.Targets {
			expr := strings.NewReplacer("$__rate_interval", "5m", "$job", "etcd").Replace(target.Expr)
			rules = append(rules, rule{"query", expr})
			for _, metric := range name.FindAllString(labels.ReplaceAllString(expr, ""), -1) {
				if there[strings.TrimSuffix(metric, "_bucket")] == nil {
					t.Errorf("%s: no member has %s", panel.Title, metric)
				}
			}
		}
	}
	if len(rules) < 20 {
		t.Fatalf("only %d queries were found", len(rules))
	}
	file, err := json.Marshal(map[string]any{"groups": []any{map[string]any{"name": "dashboard", "rules": rules}}})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "rules.json")
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	// Duplicates are no fault here: all queries have the same name.
	if said, err := exec.Command("promtool", "check", "rules", "--lint=none", path).CombinedOutput(); err != nil {
		t.Errorf("Prometheus cannot read the queries: %v\n%s", err, said)
	}
}
