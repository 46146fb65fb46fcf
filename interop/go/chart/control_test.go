// The control plane: the real kube-apiserver on a Tenet, the controller manager and the scheduler.

package chart

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const apiserverURL = "https://127.0.0.1:6443"

const kubeconfig = `apiVersion: v1
kind: Config
current-context: test
clusters: [{name: test, cluster: {server: %q, insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: %q}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
`

// controllers leaves out those of nodes, which would evict the pods of nodes without heartbeats.
var controllers = []string{
	"statefulset", "job", "disruption", "endpointslice", "garbagecollector", "serviceaccount",
	"persistentvolume-binder", "pvc-protection", "pv-protection",
}

func startControlPlane() (*apiClient, error) {
	in := func(name string) string { return filepath.Join(folder, name) }
	token := rand.Text()
	if err := errors.Join(
		os.WriteFile(in("tokens"), []byte(token+",admin,1,system:masters\n"), 0o600),
		os.WriteFile(in("kubeconfig"), fmt.Appendf(nil, kubeconfig, apiserverURL, token), 0o600),
		os.WriteFile(in("accounts.key"), newRSAKey(), 0o600),
	); err != nil {
		return nil, err
	}
	startService(os.Getenv("SERVER"), "--data-dir="+in("store"), "--unsafe-no-fsync")
	startService("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--cert-dir="+in("apiserver"),
		"--advertise-address="+gateway, "--service-cluster-ip-range=10.2.0.0/24",
		"--token-auth-file="+in("tokens"), "--service-account-issuer=test",
		"--service-account-key-file="+in("accounts.key"), "--service-account-signing-key-file="+in("accounts.key"),
		"--disable-admission-plugins=TaintNodesByCondition", "--enable-priority-and-fairness=false")
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}
	client := &apiClient{http: &http.Client{Transport: transport}, token: token}
	if err := retry(func() error { return client.call("GET", "/readyz", nil, nil) }); err != nil {
		return nil, fmt.Errorf("%w\n%s", err, logTails("control"))
	}
	common := []string{"--kubeconfig=" + in("kubeconfig"), "--leader-elect=false", "--secure-port=0"}
	startService("kube-controller-manager", append(common, "--controllers="+strings.Join(controllers, ","))...)
	startService("kube-scheduler", common...)
	return client, nil
}

// startService starts a program that must run as long as the tests.
func startService(program string, arguments ...string) {
	command := exec.Command(program, arguments...)
	log := openLog("control", filepath.Base(program))
	command.Stdout, command.Stderr = log, log
	go func() {
		err := command.Run()
		check(fmt.Errorf("%s has ended: %v\n%s", program, err, logTails("control")))
	}()
}

// newRSAKey returns a private key as PEM.
func newRSAKey() []byte {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	check(err)
	return pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
}
