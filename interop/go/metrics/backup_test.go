package metrics

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"tenet.test/interop/server"
)

const ownAlerts = "../../../docs/operate/alerts.yaml"

// standbyOf starts a stand-by once a member has written the archive.
func standbyOf(t *testing.T, member *server.Server, archive string) *server.Server {
	t.Helper()
	server.Eventually(t, "the archive is written", func() error {
		if read(t, member)["tenet_backup_restorable"].Metric[0].Gauge.GetValue() != 1 {
			return fmt.Errorf("nothing in %s is restorable", archive)
		}
		return nil
	})
	binary, err := server.Binary()
	if err != nil {
		t.Fatal(err)
	}
	// A stand-by serves no linearizable reads, so it never counts as ready.
	c := server.Unstarted(t, []string{binary}, server.Options{Flags: []string{"--standby-url", archive}})
	standby := c.Members[0]
	if err := standby.Launch(); err != nil {
		t.Fatal(err)
	}
	server.Eventually(t, "the stand-by follows", func() error {
		_, gauges := watched{t, c.Members, []string{"tenet_standby_lag_seconds"}}.scrape()
		if _, follows := gauges[notation("tenet_standby_lag_seconds", "m0:2379", nil)]; !follows {
			return fmt.Errorf("its metrics are %v", gauges)
		}
		return nil
	})
	return standby
}

// once waits until a gauge of the only member has a value, and returns what the member does then.
func (w watched) once(name, labels string, value float64) phase {
	w.Helper()
	key := strings.TrimSuffix(notation(name, "m0:2379", nil), "}") + labels + "}"
	server.Eventually(w.T, key, func() error {
		_, gauges := w.scrape()
		if now, there := gauges[key]; !there || now != value {
			return fmt.Errorf("it is not %v: %v", value, gauges)
		}
		return nil
	})
	// A member tries again every two seconds.
	return w.during(func() { time.Sleep(measured) })
}

// ageing lets a gauge of the only member grow with the time.
func ageing(p phase, name string) phase {
	p.growth = maps.Clone(p.growth)
	p.growth[notation(name, "m0:2379", nil)] = 1
	return p
}

// TestTheAlertsAboutTheBackupFire lets Prometheus see the metrics of real faults as if they lasted.
func TestTheAlertsAboutTheBackupFire(t *testing.T) {
	rules, err := filepath.Abs(ownAlerts)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(rules)
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile(`\btenet_[a-z_]+`).FindAllString(string(text), -1)
	watch := func(s *server.Server) watched { return watched{t, []*server.Server{s}, names} }
	const long = 25 * time.Minute
	fire := func(p phase, alerts ...string) {
		t.Helper()
		expect(t, rules, true, alerts, lasting(p, long))
	}
	// A day without a snapshot matters only without an archive.
	aDayLater := func(p phase) phase {
		p.gauges[notation("tenet_snapshot_age_seconds", "m0:2379", nil)] += 26 * 3600
		return p
	}

	archive := filepath.Join(t.TempDir(), "archive")
	member := server.For(t, "--backup-url", archive, "--backup-verify-interval", "1s")
	standby := standbyOf(t, member, archive)
	healthy := aDayLater(watch(member).once("tenet_backup_verified", "", 1))
	fire(healthy)
	// A short outage of the archive is no alert.
	stalled := ageing(healthy, "tenet_backup_age_seconds")
	expect(t, rules, true, nil, lasting(healthy, long), lasting(stalled, 4*time.Minute))
	expect(t, rules, true, []string{"TenetBackupBehind"}, lasting(healthy, long), lasting(stalled, 10*time.Minute))
	fire(stalled, "TenetBackupBehind", "TenetBackupOld")
	healthy.gauges[notation("tenet_backup_verified", "m0:2379", nil)] = 0
	fire(healthy, "TenetBackupVerificationFailed")

	following := aDayLater(watch(standby).during(func() {}))
	fire(following)
	fire(ageing(following, "tenet_standby_lag_seconds"), "TenetStandbyBehind")

	member.Stop()
	stranger := server.For(t, "--backup-url", archive)
	fire(watch(stranger).once("tenet_backup_failing", `,cause="foreign"`, 1), "TenetBackupForeign", "TenetBackupOld")
	stranger.Stop()

	// A file takes the place of the archive.
	if err := os.RemoveAll(archive); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(archive, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	blocked := server.For(t, "--backup-url", archive)
	fire(watch(blocked).once("tenet_backup_failing", `,cause="archive"`, 1), "TenetBackupFailing", "TenetBackupOld")
	fire(watch(standby).once("tenet_standby_failing", "", 1), "TenetStandbyFailing")

	without := watch(server.For(t)).during(func() {})
	fire(without)
	fire(aDayLater(without), "TenetNoBackup")
}
