// Package auth compares the signed tokens (JWT) of the server under test with those of etcd: both
// run with the same keys, and each must accept and reject what the other does. It also tests that
// wrong passwords do not hold up others.
//
// ETCD is the path of etcd.
package auth

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"tenet.test/interop/server"
)

const password = "secret"

// side is one of the two servers, with users and authentication enabled.
type side struct {
	name string
	*server.Server
	connection *grpc.ClientConn
}

// binaries returns the server under test and etcd.
func binaries(t *testing.T) map[string]string {
	t.Helper()
	tested, err := server.Binary()
	if err != nil {
		t.Fatal(err)
	}
	return map[string]string{"tested": tested, "etcd": server.Etcd(t)}
}

// start starts a server with the given --auth-token, creates users and enables authentication. The
// auth revision is then the same on each server.
func start(t *testing.T, name, token string, flags ...string) *side {
	t.Helper()
	s, err := server.Start(server.Options{
		Binary: binaries(t)[name],
		Folder: t.TempDir(),
		Flags:  append([]string{"--auth-token", token, "--bcrypt-cost", "4"}, flags...),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s: %s", name, s.LogTail())
		}
		s.Close()
	})
	client := server.ClientOf(t, s)
	ctx := t.Context()
	_, addRole := client.RoleAdd(ctx, "reader")
	_, grant := client.RoleGrantPermission(ctx, "reader", "a", "b", clientv3.PermissionType(clientv3.PermReadWrite))
	errs := []error{addRole, grant}
	for user, role := range map[string]string{"root": "root", "alice": "reader"} {
		_, addUser := client.UserAdd(ctx, user, password)
		_, grantRole := client.UserGrantRole(ctx, user, role)
		errs = append(errs, addUser, grantRole)
	}
	_, enable := client.AuthEnable(ctx)
	if err := errors.Join(append(errs, enable)...); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return &side{name, s, server.RawOf(t, s)}
}

// both starts the server under test and etcd.
func both(t *testing.T, token string) []*side {
	t.Helper()
	return []*side{start(t, "tested", token), start(t, "etcd", token)}
}

// login returns a new token.
func (s *side) login(ctx context.Context, user string) (string, error) {
	answer, err := pb.NewAuthClient(s.connection).Authenticate(ctx, &pb.AuthenticateRequest{Name: user, Password: password})
	if err != nil {
		return "", err
	}
	if answer.Header == nil || answer.Header.MemberId == 0 || answer.Header.RaftTerm == 0 {
		return "", errors.New("the header is incomplete")
	}
	return answer.Token, nil
}

// get reads a key that alice may read.
func (s *side) get(ctx context.Context, token string) error {
	_, err := pb.NewKVClient(s.connection).Range(as(ctx, token), &pb.RangeRequest{Key: []byte("a")})
	return err
}

// as adds a token to a call.
func as(ctx context.Context, token string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "token", token)
}

// answers returns the errors of several calls with a token, as text.
func (s *side) answers(ctx context.Context, token string) (all [4]string) {
	ctx = as(ctx, token)
	kv, auth := pb.NewKVClient(s.connection), pb.NewAuthClient(s.connection)
	_, read := kv.Range(ctx, &pb.RangeRequest{Key: []byte("a")})
	_, write := kv.Put(ctx, &pb.PutRequest{Key: []byte("a")})
	_, foreign := kv.Put(ctx, &pb.PutRequest{Key: []byte("z")})
	_, users := auth.UserList(ctx, &pb.AuthUserListRequest{})
	for i, err := range []error{read, write, foreign, users} {
		all[i] = status.Convert(err).Code().String() + " " + status.Convert(err).Message()
	}
	return all
}

// keys are the files of a pair of keys, or of a secret.
type keys struct {
	private, public string
	signing         any
}

// keysFor creates keys for a method.
func keysFor(t *testing.T, method string) keys {
	t.Helper()
	var key crypto.Signer
	var err error
	switch jwt.GetSigningMethod(method).(type) {
	case *jwt.SigningMethodHMAC:
		secret := []byte(rand.Text() + "\n")
		return keys{private: write(t, secret), signing: secret}
	case *jwt.SigningMethodEd25519:
		_, key, err = ed25519.GenerateKey(rand.Reader)
	case *jwt.SigningMethodECDSA:
		curves := map[string]elliptic.Curve{"ES256": elliptic.P256(), "ES384": elliptic.P384(), "ES512": elliptic.P521()}
		key, err = ecdsa.GenerateKey(curves[method], rand.Reader)
	default:
		key, err = rsa.GenerateKey(rand.Reader, 2048)
	}
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	return keys{
		private: write(t, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})),
		public:  write(t, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})),
		signing: key,
	}
}

// write writes a new file and returns its path.
func write(t *testing.T, contents []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, contents, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// sign issues a token of our own.
func sign(t *testing.T, method string, key any, claims jwt.MapClaims) string {
	t.Helper()
	token, err := jwt.NewWithClaims(jwt.GetSigningMethod(method), claims).SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// claimsOf returns what a token says.
func claimsOf(t *testing.T, token string) jwt.MapClaims {
	t.Helper()
	claims := jwt.MapClaims{}
	if _, _, err := jwt.NewParser().ParseUnverified(token, claims); err != nil {
		t.Fatal(err)
	}
	return claims
}

func in(d time.Duration) int64 { return time.Now().Add(d).Unix() }
