package cluster

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"tenet.test/interop/server"
)

// ctl runs "tenet ctl" with one member as its endpoint.
func ctl(member *server.Server, args ...string) (string, error) {
	words := append([]string{"ctl", "--endpoints", member.Endpoint(), "--command-timeout", "2s"}, args...)
	said, err := exec.Command(member.Program(), words...).CombinedOutput()
	return string(said), err
}

func TestASurvivorThatIsRestartedWithoutAQuorumServesWhatItHas(t *testing.T) {
	tenet(t)
	c := server.ClusterFor(t, 3)
	survivor := c.Members[0]
	put(t, c.ClientFor(t, 0), 5, "before")
	must(t, errors.Join(c.Members[1].Kill(), c.Members[2].Kill(), survivor.Stop(), survivor.Launch()))
	server.Eventually(t, "no serializable read", func() error {
		if said, err := ctl(survivor, "get", "before/0004", "--consistency=s"); !strings.Contains(said, "v4") {
			return errors.Join(err, errors.New(said))
		}
		return nil
	})
	if said, err := ctl(survivor, "endpoint", "status"); !strings.Contains(said, "no leader") {
		t.Errorf("status: %v: %s", err, said)
	}
	if said, _ := ctl(survivor, "doctor"); !strings.Contains(said, "no leader") || strings.Contains(said, "TLS") {
		t.Errorf("doctor: %s", said)
	}
	if said, err := ctl(survivor, "snapshot", "save", filepath.Join(t.TempDir(), "db"), "--consistency=s"); err != nil {
		t.Errorf("snapshot: %v: %s", err, said)
	}
}

func TestAMemberThatIsCutOffGivesNoSnapshotUnlessThatIsAskedFor(t *testing.T) {
	tenet(t)
	c := server.ClusterFor(t, 3)
	must(t, errors.Join(c.Members[1].Kill(), c.Members[2].Kill()))
	path := filepath.Join(t.TempDir(), "db")
	said, err := ctl(c.Members[0], "snapshot", "save", path)
	if _, missing := os.Stat(path); err == nil || missing == nil || !strings.Contains(said, "--consistency=s") {
		t.Errorf("%v, %v: %s", err, missing, said)
	}
}
