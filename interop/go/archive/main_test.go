// Package archive tests the continuous backup on real processes, with directories and real S3 servers.
// The script "run" brings the programs that it needs.
package archive

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

const accessKey, secretKey = "AKIATENETTEST", "hush-hush-hush-hush"

func TestMain(m *testing.M) {
	os.Setenv("AWS_ACCESS_KEY_ID", accessKey)
	os.Setenv("AWS_SECRET_ACCESS_KEY", secretKey)
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func binary(t *testing.T) string {
	path, err := server.Binary()
	must(t, err)
	return path
}

// says runs a program, which must succeed or fail as expected and print all these words.
func says(t *testing.T, succeeds bool, command *exec.Cmd, words ...string) string {
	t.Helper()
	output, err := command.CombinedOutput()
	for _, word := range append(words, "") {
		if (err == nil) != succeeds || !strings.Contains(string(output), word) {
			t.Fatalf("%v: want success %v and %q, got %v:\n%s", command.Args[1:], succeeds, word, err, output)
		}
	}
	return string(output)
}

func backup(t *testing.T, args ...string) *exec.Cmd {
	return exec.Command(binary(t), append([]string{"backup"}, args...)...)
}

// background runs a program until the test ends.
func background(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	command := exec.Command(name, args...)
	command.Stdout, command.Stderr = log, log
	must(t, command.Start())
	t.Cleanup(func() {
		_ = command.Process.Kill()
		_ = command.Wait()
		if said, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("%s: %s", name, said[max(0, len(said)-2000):])
		}
		log.Close()
	})
	return command
}

func address(t *testing.T) string {
	free, err := server.FreeAddress()
	must(t, err)
	return free
}

func port(t *testing.T) string {
	_, number, _ := strings.Cut(address(t), ":")
	return number
}

func keyFile(t *testing.T, lines ...string) string {
	path := filepath.Join(t.TempDir(), "keys")
	must(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return path
}

// put writes keys, and returns the last revision.
func put(t *testing.T, client *clientv3.Client, prefix string, count int) (revision int64) {
	t.Helper()
	for first := 0; first < count; first += 100 {
		var puts []clientv3.Op
		for i := first; i < min(first+100, count); i++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("%s%04d", prefix, i), fmt.Sprint("v", i)))
		}
		response, err := client.Txn(within(t)).Then(puts...).Commit()
		must(t, err)
		revision = response.Header.Revision
	}
	return revision
}

func wantKeys(t *testing.T, client *clientv3.Client, prefix string, count int64) {
	t.Helper()
	server.Eventually(t, "another number of keys", func() error {
		found, err := client.Get(within(t), prefix, clientv3.WithPrefix(), clientv3.WithCountOnly(), clientv3.WithSerializable())
		if err != nil || found.Count != count {
			return fmt.Errorf("want %d with %s, got %v: %w", count, prefix, found, err)
		}
		return nil
	})
}

// withUsers enables authentication, and returns a client of root.
func withUsers(t *testing.T, client *clientv3.Client) *clientv3.Client {
	for _, name := range []string{"root", "reader"} {
		_, err := client.UserAdd(within(t), name, "secret")
		must(t, err)
		_, err = client.RoleAdd(within(t), name)
		must(t, err)
		_, err = client.UserGrantRole(within(t), name, name)
		must(t, err)
	}
	_, err := client.RoleGrantPermission(within(t), "reader", "a", "z", clientv3.PermissionType(clientv3.PermRead))
	must(t, err)
	_, err = client.AuthEnable(within(t))
	must(t, err)
	return logIn(t, "root", client.Endpoints()...)
}

func logIn(t *testing.T, user string, endpoints ...string) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Username: user, Password: "secret", DialTimeout: time.Minute})
	must(t, err)
	t.Cleanup(func() { client.Close() })
	return client
}

type point struct{ Revision int64 }

type status struct {
	Spans []struct {
		Timeline int
		From, To point
	}
	Gaps []string
	Keys []struct{ ID string }
}

// archived waits until an archive can restore a revision.
func archived(t *testing.T, url string, revision int64) (found status) {
	t.Helper()
	server.Eventually(t, "not archived", func() error {
		output, err := backup(t, "status", url, "-w", "json").Output()
		if err != nil || json.Unmarshal(output, &found) != nil || found.Spans[len(found.Spans)-1].To.Revision < revision {
			return fmt.Errorf("want revision %d, got %s: %w", revision, output, err)
		}
		return nil
	})
	return found
}

func page(t *testing.T, member *server.Server, path string) string {
	t.Helper()
	response, err := http.Get("http://" + member.Address() + path)
	must(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	must(t, err)
	return string(text)
}

func metric(t *testing.T, member *server.Server, series string) float64 {
	t.Helper()
	_, rest, _ := strings.Cut(page(t, member, "/metrics"), "\n"+series+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return -1
	}
	return value
}

// first waits until one of the members has a metric at 1, and returns its place.
func first(t *testing.T, series string, members ...*server.Server) (place int) {
	t.Helper()
	server.Eventually(t, "no member has it", func() error {
		for at, member := range members {
			if place = at; metric(t, member, series) == 1 {
				return nil
			}
		}
		return fmt.Errorf("%s is not 1", series)
	})
	return place
}

// destroy kills members and removes their data.
func destroy(t *testing.T, members ...*server.Server) {
	for _, member := range members {
		must(t, member.Kill())
	}
	for _, member := range members {
		must(t, os.RemoveAll(member.DataFolder()))
	}
}

// allVote waits until the cluster has so many voters.
func allVote(t *testing.T, client *clientv3.Client, count int) {
	t.Helper()
	server.Eventually(t, "not all vote", func() error {
		list, err := client.MemberList(within(t))
		if err != nil {
			return err
		}
		for _, member := range list.Members {
			if member.IsLearner || len(list.Members) != count {
				return fmt.Errorf("the members are %v", list.Members)
			}
		}
		return nil
	})
}

// startIn starts a program on the directory "data" in a folder.
func startIn(t *testing.T, program, folder string) *server.Server {
	t.Helper()
	member, err := server.Start(server.Options{Binary: program, Folder: folder})
	must(t, err)
	t.Cleanup(member.Close)
	return member
}
