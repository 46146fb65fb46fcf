package cluster

import (
	"os/exec"
	"strings"
	"testing"

	"tenet.test/interop/server"
)

// Both commands log in to each member, and are needed most when one of them is down.
func TestDoctorAndTopWorkWithAUserWhileAMemberIsDown(t *testing.T) {
	c := server.ClusterFor(t, 3)
	down := (leader(t, c, 0, 1, 2) + 1) % 3
	live := (down + 1) % 3
	client := c.ClientFor(t, live)
	addUser(t, client, "root")
	if _, err := client.AuthEnable(within(t)); err != nil {
		t.Fatal(err)
	}
	if err := c.Members[down].Kill(); err != nil {
		t.Fatal(err)
	}
	member := c.Members[live]
	for command, wanted := range map[string]string{
		"doctor": "no answer",
		"top":    "2 of 3 members responded",
	} {
		said, _ := exec.Command(member.Program(), "ctl", "--endpoints", member.Endpoint(), "--user", "root:root", command).CombinedOutput()
		if !strings.Contains(string(said), wanted) {
			t.Errorf("%s does not say %q:\n%s", command, wanted, said)
		}
	}
}
