package cluster

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"tenet.test/interop/server"
)

// overview calls a method of Tenet's Overview service with JSON.
func overview(member *server.Server, method, request string, response any) error {
	url := "http://" + member.Address() + "/v3/overview/" + method
	answer, err := http.Post(url, "application/json", strings.NewReader(request))
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s, %v", answer.Status, body, err)
	}
	return json.Unmarshal(body, response)
}

func TestOneMemberShowsAllAndMovesTheLeaderAlsoFromEtcd(t *testing.T) {
	binary, err := server.Binary()
	if err != nil {
		t.Fatal(err)
	}
	c := server.ClusterOf(t, []string{binary, binary, etcd(t)})
	for _, to := range []int{2, 1, 0} {
		request := fmt.Sprintf(`{"targetID": "%d"}`, idOf(t, c, c.ClientFor(t, 0), to))
		server.Eventually(t, "the chosen member is shown as the leader", func() error {
			if err := overview(c.Members[0], "move-leader", request, &struct{}{}); err != nil {
				return err
			}
			var seen struct {
				Members []struct {
					Role   string
					Status struct{ Version string }
					Syncs  []any
				}
			}
			if err := overview(c.Members[0], "members", "{}", &seen); err != nil {
				return err
			}
			all := seen.Members
			if len(all) != 3 || all[to].Role != "leader" || len(all[1].Syncs) == 0 || all[2].Status.Version == "" {
				return fmt.Errorf("%+v", all)
			}
			return nil
		})
	}
}
