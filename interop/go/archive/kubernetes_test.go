package archive

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

// kubernetes starts an apiserver and the controller of namespaces, and returns a way to run kubectl.
func kubernetes(t *testing.T, c *server.Cluster) func(args ...string) *exec.Cmd {
	folder, secure := t.TempDir(), port(t)
	write := func(name string, content []byte) string {
		must(t, os.WriteFile(filepath.Join(folder, name), content, 0o600))
		return filepath.Join(folder, name)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	der, err := x509.MarshalECPrivateKey(key)
	must(t, err)
	signing := write("key.pem", pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}))
	background(t, "kube-apiserver", "--etcd-servers", "http://"+strings.Join(c.Endpoints(), ",http://"),
		"--bind-address", "127.0.0.1", "--advertise-address", "192.0.2.1", "--secure-port", secure, "--cert-dir", folder,
		"--service-cluster-ip-range", "10.96.0.0/16", "--token-auth-file", write("tokens", []byte("token,admin,1,system:masters\n")),
		"--service-account-issuer", "test", "--service-account-key-file", signing, "--service-account-signing-key-file", signing)
	config := write("config", fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"clusters": [{"name": "test", "cluster": {"server": "https://127.0.0.1:%s", "insecure-skip-tls-verify": true}}],
		"users": [{"name": "test", "user": {"token": "token"}}],
		"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}`, secure))
	kubectl := func(args ...string) *exec.Cmd {
		return exec.Command("kubectl", append([]string{"--kubeconfig", config, "--cache-dir", folder, "--request-timeout", "30s"}, args...)...)
	}
	works(t, func() *exec.Cmd { return kubectl("get", "--raw", "/readyz") }, "ok")
	background(t, "kube-controller-manager", "--kubeconfig", config, "--controllers", "namespace", "--leader-elect=false", "--secure-port", "0")
	return kubectl
}

// works repeats a command until it succeeds and prints these words.
func works(t *testing.T, command func() *exec.Cmd, words string) {
	t.Helper()
	server.Eventually(t, "it does not work", func() error {
		if output, err := command().CombinedOutput(); err != nil || !strings.Contains(string(output), words) {
			time.Sleep(300 * time.Millisecond)
			return errors.Join(err, errors.New(string(output)))
		}
		return nil
	})
}

func TestKubernetesGetsANamespaceBackAndSurvivesTheLossOfAllDisks(t *testing.T) {
	url, keys := seaweed(t), keyFile(t, strings.Repeat("k", 32))
	flags := []string{"--backup-url", url, "--backup-key-file", keys}
	c := server.ClusterFor(t, 3, flags...)
	client, kubectl := c.ClientFor(t), kubernetes(t, c)
	says(t, true, kubectl("create", "namespace", "shop"))
	says(t, true, kubectl("-n", "shop", "create", "configmap", "prices", "--from-literal", "tea=3"))
	says(t, true, kubectl("-n", "shop", "create", "secret", "generic", "till", "--from-literal", "pin=1234"))
	says(t, true, kubectl("-n", "shop", "create", "deployment", "web", "--image", "web"))
	objects := func() *exec.Cmd {
		return kubectl("-n", "shop", "get", "configmaps,secrets,deployments", "-o", "jsonpath={range .items[*]}{.metadata.uid}{.data}{end}")
	}
	before := says(t, true, objects(), `"tea":"3"`)
	// A new SeaweedFS can take many seconds for its first object.
	archived(t, url, put(t, client, "/begun", 1))
	time.Sleep(2 * time.Second)
	good := time.Now().Format(time.RFC3339)

	says(t, true, kubectl("delete", "namespace", "shop", "--timeout", "90s"))
	says(t, false, kubectl("get", "namespace", "shop"), "not found")
	deleted := put(t, client, "/mark", 1)
	_, err := client.Compact(within(t), deleted, clientv3.WithCompactPhysical())
	must(t, err)
	archived(t, url, deleted)
	says(t, true, backup(t, "log", url, "--backup-key-file", keys, "--prefix", "/registry/secrets/"), "The largest deletes", "/registry/secrets/shop/till")
	says(t, true, backup(t, "undo", url, "--backup-key-file", keys, "--endpoints", c.Members[0].Endpoint(),
		"--prefix", "/registry/", "--to", good, "--only-missing", "--apply"), "+ /registry/namespaces/shop", "written: ")
	works(t, objects, before)
	says(t, true, kubectl("get", "namespace", "shop"), "Active")

	// When each write was acknowledged.
	var acknowledged []time.Time
	var load sync.WaitGroup
	stop := make(chan struct{})
	load.Go(func() {
		for {
			if _, err := client.Put(within(t), "/load", fmt.Sprint(len(acknowledged))); err != nil {
				return
			}
			acknowledged = append(acknowledged, time.Now())
			select {
			case <-stop:
				return
			case <-time.After(2 * time.Millisecond):
			}
		}
	})
	says(t, true, kubectl("-n", "shop", "create", "configmap", "late"))
	time.Sleep(4500 * time.Millisecond)
	destroy(t, c.Members...)
	close(stop)
	client.Close()
	load.Wait()

	for at := range c.Members {
		c.SetState(at, "new", append(flags, "--backup-restore", "latest")...)
	}
	must(t, c.Start())
	client = c.ClientFor(t)
	allVote(t, client, 3)
	kept, err := client.Get(within(t), "/load")
	must(t, err)
	var last int
	_, err = fmt.Sscan(string(kept.Kvs[0].Value), &last)
	must(t, err)
	lost := acknowledged[len(acknowledged)-1].Sub(acknowledged[min(last, len(acknowledged)-1)])
	t.Logf("of %d writes, those of the last %v were lost", len(acknowledged), lost)

	// The same apiserver, which has not been restarted.
	works(t, func() *exec.Cmd { return kubectl("-n", "shop", "create", "configmap", "after") }, "created")
	works(t, func() *exec.Cmd { return kubectl("get", "--raw", "/api/v1/namespaces/shop/configmaps?resourceVersion=0") }, `"name":"after"`)
	says(t, true, kubectl("-n", "shop", "get", "configmaps"), "after", "late", "prices")
	if found := archived(t, url, kept.Header.Revision); len(found.Spans) != 2 || found.Spans[1].Timeline != 2 {
		t.Errorf("the archive has %+v", found)
	}
	says(t, true, backup(t, "verify", url, "--backup-key-file", keys), "The archive is sound")
}
