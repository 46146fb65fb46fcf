package secure

import (
	"crypto/elliptic"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"tenet.test/interop/certs"
	"tenet.test/interop/server"
)

// critical adds a critical extension of certificates (2.5.29.id) to a template.
func critical(t *testing.T, id int, value any) func(*x509.Certificate) {
	t.Helper()
	encoded, err := asn1.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return func(template *x509.Certificate) {
		extension := pkix.Extension{Id: asn1.ObjectIdentifier{2, 5, 29, id}, Critical: true, Value: encoded}
		template.ExtraExtensions = append(template.ExtraExtensions, extension)
	}
}

// TestChainsOfCompanies connects with chains whose intermediate certificate has the curve P-521.
func TestChainsOfCompanies(t *testing.T) {
	s, root, _ := start(t)
	plain := func(*x509.Certificate) {}
	policies := critical(t, 32, []struct{ ID asn1.ObjectIdentifier }{{asn1.ObjectIdentifier{1, 2, 3}}})
	requiresPolicy := critical(t, 36, struct {
		Skipped int `asn1:"tag:0"`
	}{})
	for _, made := range []struct {
		name         string
		curve        elliptic.Curve
		middle, leaf func(*x509.Certificate)
		served       bool
	}{
		{"P-521", elliptic.P521(), plain, plain, true},
		{"SHA-512", elliptic.P384(), plain, func(leaf *x509.Certificate) { leaf.SignatureAlgorithm = x509.ECDSAWithSHA512 }, true},
		{"critical policies in the leaf", elliptic.P256(), plain, policies, true},
		{"critical policies in both", elliptic.P256(), policies, policies, true},
		{"a required policy that is missing", elliptic.P256(), requiresPolicy, plain, false},
		{"an unknown critical extension", elliptic.P256(), policies, critical(t, 99, 0), false},
	} {
		middle, leaf := certs.Template(t, "between"), certs.Template(t, "client")
		authority(middle)
		made.middle(middle)
		made.leaf(leaf)
		middleKey, key := curve(t, made.curve), curve(t, made.curve)
		chain := [][]byte{certs.Sign(t, leaf, middle, key, middleKey), root.Sign(t, middle, middleKey)}
		trust := root.Trust(t)
		trust.Certificates = []tls.Certificate{{Certificate: chain, PrivateKey: key}}
		if err := write(t, s.Endpoint(), trust); (err == nil) != made.served {
			t.Errorf("%s: %v", made.name, err)
		}
	}
}

func TestThePostQuantumKeyExchangeIsPreferred(t *testing.T) {
	s, root, client := start(t)
	connection, err := tls.Dial("tcp", s.Address(), root.Trust(t, client))
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()
	if used := connection.ConnectionState().CurveID; used != tls.X25519MLKEM768 {
		t.Error(used)
	}
}

func TestVariablesNameTheAuthoritiesOfTheSystem(t *testing.T) {
	s, root, client := start(t)
	text, err := os.ReadFile(root.File)
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{"SSL_CERT_FILE": root.File, "SSL_CERT_DIR": filepath.Dir(file(t, "ca.pem", text))} {
		for _, ctl := range ctls(t) {
			with := append([]string{"env", name + "=" + value}, ctl...)
			if said, err := call(t, with, "put", "k", "v", "--endpoints", s.Endpoint(), "--cert", client.Cert, "--key", client.Key); err != nil {
				t.Errorf("%v: %s", with, said)
			}
		}
	}
}

// tunnels starts an HTTP proxy that connects every host to one address, and counts its tunnels.
func tunnels(t *testing.T, to string) (url string, count *atomic.Int32) {
	count = new(atomic.Int32)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The credentials are ann:pass.
		if r.Method != http.MethodConnect || r.Header.Get("Proxy-Authorization") != "Basic YW5uOnBhc3M=" {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		behind, err := net.Dial("tcp", to)
		if err != nil {
			return
		}
		defer behind.Close()
		front, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer front.Close()
		count.Add(1)
		io.WriteString(front, "HTTP/1.1 200 OK\r\n\r\n")
		go io.Copy(front, behind)
		io.Copy(behind, front)
	}))
	t.Cleanup(proxy.Close)
	return "http://ann:pass@" + proxy.Listener.Addr().String(), count
}

func TestClientsUseTheProxyOfTheEnvironment(t *testing.T) {
	root := certs.New(t)
	own := root.Issue(t, "server", certs.Holder{Hosts: []string{"etcd.invalid"}})
	s := server.With(t, server.Options{Trust: root.Trust(t), ClientTLS: []string{"--cert-file", own.Cert, "--key-file", own.Key}})
	proxy, count := tunnels(t, s.Address())
	for _, ctl := range ctls(t) {
		for _, run := range []struct {
			endpoint, excepted   string
			isServed, isTunneled bool
		}{
			{"https://etcd.invalid:2379", "", true, true},
			{"https://etcd.invalid:2379", ".invalid", false, false},
			{s.Endpoint(), "", true, false},
		} {
			count.Store(0)
			with := append([]string{"env", "HTTPS_PROXY=" + proxy, "NO_PROXY=" + run.excepted}, ctl...)
			said, err := call(t, with, "put", "k", "v", "--endpoints", run.endpoint, "--cacert", root.File, "--command-timeout", "3s")
			if (err == nil) != run.isServed || (count.Load() > 0) != run.isTunneled {
				t.Errorf("%v %+v: %d tunnels, %s", ctl, run, count.Load(), said)
			}
		}
	}
}

func TestAPeerWithAnotherNameLogsEtcdsWords(t *testing.T) {
	root := certs.New(t)
	binary := os.Getenv("SERVER")
	own := root.Issue(t, "peer", certs.Holder{CommonName: "stranger"})
	cluster := server.Unstarted(t, []string{binary, binary}, server.Options{PeerTLS: []string{
		"--peer-cert-file", own.Cert, "--peer-key-file", own.Key, "--peer-trusted-ca-file", root.File, "--peer-client-cert-auth",
	}})
	cluster.SetState(0, "new", "--peer-cert-allowed-cn", "member")
	cluster.SetState(1, "new")
	words := []string{"client certificate authentication failed", "remote error: tls: bad certificate"}
	for _, member := range cluster.Members {
		if err := member.Launch(); err != nil {
			t.Fatal(err)
		}
	}
	for at, member := range cluster.Members {
		server.Eventually(t, words[at], func() error {
			if !strings.Contains(member.Log(), words[at]) {
				return errors.New("the log lacks it")
			}
			return nil
		})
	}
}
