package metrics

import (
	"crypto/rand"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"tenet.test/interop/server"
)

func TestAProfileNamesTheFunctionsOfAPut(t *testing.T) {
	c := server.ClusterFor(t, 1, "--enable-pprof")
	// The threads of a member need work for several seconds to be seen.
	kv := pb.NewKVClient(server.RawOf(t, c.Members[0]))
	for range 32 {
		go func() {
			for t.Context().Err() == nil {
				kv.Put(t.Context(), &pb.PutRequest{Key: []byte("key"), Value: make([]byte, 100)})
			}
		}()
	}
	profile := "http://" + c.Members[0].Address() + "/debug/pprof/profile"
	said, err := exec.Command("go", "tool", "pprof", "-symbolize=none", "-top", "-nodecount=5000", profile+"?seconds=5").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	if !strings.Contains(string(said), "applier") {
		t.Errorf("the applier's thread is missing: %s", said)
	}
	for url, want := range map[string]int{profile + "?seconds=100000": http.StatusBadRequest, strings.Replace(profile, "profile", "goroutine", 1): http.StatusNotFound} {
		answer, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != want {
			t.Errorf("%s: %s", url, answer.Status)
		}
	}
}

func TestAProfileOfTheMemoryShowsTheKeysInTheIndex(t *testing.T) {
	const keyBytes, mebibytes = 64 << 10, 64
	member := server.For(t, "--enable-pprof")
	kv := pb.NewKVClient(server.RawOf(t, member))
	for range mebibytes << 20 / keyBytes {
		key := make([]byte, keyBytes)
		rand.Read(key)
		if _, err := kv.Put(t.Context(), &pb.PutRequest{Key: key}); err != nil {
			t.Fatal(err)
		}
	}
	said, err := exec.Command("go", "tool", "pprof", "-symbolize=none", "-top", "-unit=MB", "-nodefraction=0",
		"-focus=mvcc::index::|mvcc/src/index/", "http://"+member.Address()+"/debug/pprof/heap").CombinedOutput()
	found := regexp.MustCompile(`(?s)Type: inuse_space.*accounting for (\d+)`).FindSubmatch(said)
	if err != nil || found == nil {
		t.Fatalf("%v: %s", err, said)
	}
	// The estimate has a standard deviation of 6 MiB.
	if shown, _ := strconv.Atoi(string(found[1])); shown < mebibytes/2 || shown > 2*mebibytes {
		t.Errorf("the index has %d MiB of keys: %s", mebibytes, said)
	}
}
