package secure

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tenet.test/interop/certs"
	"tenet.test/interop/server"
)

// isTenet reports whether the server under test is Tenet, for cases in which it differs from etcd
// on purpose.
func isTenet() bool { return filepath.Base(os.Getenv("SERVER")) == "tenet" }

func curve(t *testing.T, kind elliptic.Curve) crypto.Signer {
	t.Helper()
	key, err := ecdsa.GenerateKey(kind, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func rsaKey(t *testing.T, bits int) *rsa.PrivateKey {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, bits)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func file(t *testing.T, name string, text []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func authority(template *x509.Certificate) {
	template.IsCA, template.BasicConstraintsValid = true, true
}

// offer starts a server with a certificate and key and connects a client that trusts them. It
// returns the error of either, or "".
func offer(t *testing.T, cert, key []byte, trust *tls.Config) string {
	t.Helper()
	s, err := server.Start(server.Options{
		Binary: os.Getenv("SERVER"), Folder: t.TempDir(), Trust: trust,
		ClientTLS: []string{"--cert-file", file(t, "own.pem", cert), "--key-file", file(t, "own.key", key)},
	})
	if err != nil {
		return err.Error()
	}
	defer s.Close()
	if err := write(t, s.Endpoint(), trust); err != nil {
		return err.Error()
	}
	return ""
}

// TestKeysOfAllKinds starts the server with each kind of key that common tools create.
func TestKeysOfAllKinds(t *testing.T) {
	issuer := certs.New(t)
	for _, made := range []struct {
		name string
		key  crypto.Signer
		// Part of the error for keys that etcd accepts and Tenet does not.
		refused string
	}{
		{"ECDSA on P-256: cfssl, step-ca, mkcert -ecdsa", curve(t, elliptic.P256()), ""},
		{"ECDSA on P-384", curve(t, elliptic.P384()), ""},
		{"ECDSA on P-521", curve(t, elliptic.P521()), ""},
		{"Ed25519", ed25519Key(t), ""},
		{"RSA of 2,048 bits: openssl, easy-rsa, kubeadm, cert-manager", rsaKey(t, 2048), ""},
		{"RSA of 4,096 bits", rsaKey(t, 4096), ""},
		{"RSA of 5,120 bits", rsaKey(t, 5120), ""},
		{"RSA of 1,024 bits", rsaKey(t, 1024), "RSA of 2,048 to 8,192 bits"},
	} {
		t.Run(made.name, func(t *testing.T) {
			cert := certs.PEM(issuer.Sign(t, certs.Template(t, "server"), made.key))
			why := offer(t, cert, certs.KeyPEM(t, made.key), issuer.Trust(t))
			if made.refused == "" || !isTenet() {
				if why != "" {
					t.Error(why)
				}
			} else if !strings.Contains(why, made.refused) || !strings.Contains(why, "own.key") {
				t.Errorf("got the error %q", why)
			}
		})
	}
}

func ed25519Key(t *testing.T) crypto.Signer {
	t.Helper()
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// TestFilesOfAllForms starts the server with the same certificate in the formats of different
// tools.
func TestFilesOfAllForms(t *testing.T) {
	root := certs.New(t)
	between := certs.Template(t, "between")
	authority(between)
	betweenKey := curve(t, elliptic.P256())
	middle := root.Sign(t, between, betweenKey)
	key := curve(t, elliptic.P256()).(*ecdsa.PrivateKey)
	leaf := certs.Sign(t, certs.Template(t, "server"), between, key, betweenKey)
	chain, modern := certs.PEM(leaf, middle), certs.KeyPEM(t, key)

	sec1, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	traditional := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: sec1})
	// The curve parameters that `openssl ecparam -genkey` writes before the key.
	parameters := pem.EncodeToMemory(&pem.Block{Type: "EC PARAMETERS", Bytes: []byte{6, 8, 42, 134, 72, 206, 61, 3, 1, 7}})
	old := rsaKey(t, 2048)
	oldLeaf := certs.Sign(t, certs.Template(t, "server"), between, old, betweenKey)
	pkcs1 := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(old)})
	windows := func(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n")) }
	described := append([]byte("Certificate:\n    Data:\n        Version: 3 (0x2)\n"), chain...)

	for _, made := range []struct {
		name      string
		cert, key []byte
		// Part of the error for files that neither server accepts.
		refused string
	}{
		{"a chain and a key in PKCS 8", chain, modern, ""},
		{"a key in SEC 1", chain, traditional, ""},
		{"a key after its parameters", chain, append(parameters, traditional...), ""},
		{"a key in PKCS 1", certs.PEM(oldLeaf, middle), pkcs1, ""},
		{"text around: openssl x509 -text, easy-rsa", described, modern, ""},
		{"Windows line endings", windows(chain), windows(modern), ""},
		{"everything in one file", append(bytes.Clone(modern), chain...), append(bytes.Clone(chain), modern...), ""},
		{"a chain in the wrong order", certs.PEM(middle, leaf), modern, "key"},
		{"a key for another certificate", chain, certs.KeyPEM(t, curve(t, elliptic.P256())), "key"},
	} {
		t.Run(made.name, func(t *testing.T) {
			why := offer(t, made.cert, made.key, root.Trust(t))
			if made.refused == "" && why != "" || made.refused != "" && !strings.Contains(why, made.refused) {
				t.Errorf("got the error %q", why)
			}
		})
	}
}

// TestTheLogReportsThatClientsRejectTheCertificate starts the server with a chain that lacks its
// intermediate certificate. The server's log must contain the clients' alert.
func TestTheLogReportsThatClientsRejectTheCertificate(t *testing.T) {
	root := certs.New(t)
	between := certs.Template(t, "between")
	authority(between)
	key := curve(t, elliptic.P256())
	leaf := certs.Sign(t, certs.Template(t, "server"), between, key, curve(t, elliptic.P256()))
	s := server.With(t, server.Options{Trust: &tls.Config{InsecureSkipVerify: true}, ClientTLS: []string{
		"--cert-file", file(t, "own.pem", certs.PEM(leaf)), "--key-file", file(t, "own.key", certs.KeyPEM(t, key)),
	}})
	if err := write(t, s.Endpoint(), root.Trust(t)); err == nil {
		t.Error("a client accepted the incomplete chain")
	}
	if !strings.Contains(s.Log(), "remote error: tls: bad certificate") {
		t.Error("the log does not say that clients reject the certificate")
	}
}

// TestClientCertificatesOfCommonTools connects with client certificates in the forms that common
// tools create.
func TestClientCertificatesOfCommonTools(t *testing.T) {
	issuer := certs.New(t)
	key := curve(t, elliptic.P256())
	sign := func(change func(*x509.Certificate)) []byte {
		template := certs.Template(t, "client")
		change(template)
		return issuer.Sign(t, template, key)
	}
	plain := func(*x509.Certificate) {}
	alone := func(change func(*x509.Certificate)) []byte {
		template := certs.Template(t, "alone")
		change(template)
		return certs.Sign(t, template, template, key, key)
	}
	usages := func(usages ...x509.ExtKeyUsage) func(*x509.Certificate) {
		return func(template *x509.Certificate) { template.ExtKeyUsage = usages }
	}
	expired := func(template *x509.Certificate) { template.NotAfter = time.Now().Add(-time.Hour) }
	trustedAlone := alone(authority)
	expiredAlone := alone(func(template *x509.Certificate) { authority(template); expired(template) })
	trustedLeaf := certs.New(t).Sign(t, certs.Template(t, "leaf"), key)
	signedByLeaf := func() []byte {
		parent, err := x509.ParseCertificate(trustedLeaf)
		if err != nil {
			t.Fatal(err)
		}
		return certs.Sign(t, certs.Template(t, "child"), parent, key, key)
	}()
	own := issuer.Issue(t, "server", certs.Holder{})
	authorities, err := os.ReadFile(issuer.File)
	if err != nil {
		t.Fatal(err)
	}
	authorities = append(authorities, certs.PEM(trustedAlone, expiredAlone, trustedLeaf)...)
	good := issuer.Issue(t, "good", certs.Holder{})
	s := server.With(t, server.Options{Trust: issuer.Trust(t, good), ClientTLS: []string{
		"--cert-file", own.Cert, "--key-file", own.Key, "--client-cert-auth",
		"--trusted-ca-file", file(t, "trusted.pem", authorities),
	}})
	for _, made := range []struct {
		name   string
		cert   []byte
		served bool
	}{
		{"without usages: openssl", sign(plain), true},
		{"version 1: openssl x509 -req", issuer.InVersion1(t, sign(plain)), true},
		{"version 1 of another authority", certs.New(t).InVersion1(t, sign(plain)), false},
		{"version 1, expired", issuer.InVersion1(t, sign(expired)), false},
		{"for clients: easy-rsa, kubeadm", sign(usages(x509.ExtKeyUsageClientAuth)), true},
		{"for any usage", sign(usages(x509.ExtKeyUsageAny)), true},
		{"for servers only", sign(usages(x509.ExtKeyUsageServerAuth)), false},
		{"of an authority: openssl req -x509 -CA", sign(authority), true},
		{"of an authority, expired", sign(func(template *x509.Certificate) { authority(template); expired(template) }), false},
		{"self-signed and trusted: openssl req -x509", trustedAlone, true},
		{"self-signed and not trusted", alone(func(template *x509.Certificate) {
			authority(template)
			template.Subject.CommonName = "another"
		}), false},
		{"self-signed and trusted, expired", expiredAlone, false},
		{"trusted, but not its authority", trustedLeaf, true},
		{"signed by a trusted certificate that is no authority", signedByLeaf, false},
	} {
		trust := issuer.Trust(t)
		// Presents this certificate whichever authorities the server requests.
		trust.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &tls.Certificate{Certificate: [][]byte{made.cert}, PrivateKey: key}, nil
		}
		if err := write(t, s.Endpoint(), trust); (err == nil) != made.served {
			t.Errorf("a certificate %s: %v", made.name, err)
		}
	}
}

// TestASelfSignedCertificate uses one certificate for the server, for its clients and as the
// authority, as `openssl req -x509` creates it.
func TestASelfSignedCertificate(t *testing.T) {
	template := certs.Template(t, "localhost")
	authority(template)
	key := rsaKey(t, 2048)
	der := certs.Sign(t, template, template, key, key)
	cert, secret := file(t, "own.pem", certs.PEM(der)), file(t, "own.key", certs.KeyPEM(t, key))
	trust := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	trust.RootCAs.AppendCertsFromPEM(certs.PEM(der))
	s := server.With(t, server.Options{Trust: trust, ClientTLS: []string{
		"--cert-file", cert, "--key-file", secret, "--client-cert-auth", "--trusted-ca-file", cert,
	}})
	if err := write(t, s.Endpoint(), trust); err != nil {
		t.Error(err)
	}
	for _, ctl := range ctls(t) {
		said, err := call(t, ctl, "put", "k", "v", "--endpoints", s.Endpoint(), "--cacert", cert, "--cert", cert, "--key", secret)
		if err != nil {
			t.Errorf("%v: %v %s", ctl, err, said)
		}
	}
}
