package server

import (
	"fmt"
	"os"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// RunWith starts the server that the tests of a package share, runs the tests, and returns the exit
// code.
func RunWith(shared **Server, m *testing.M, flags ...string) int {
	folder, err := os.MkdirTemp("", "interop")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(folder)
	binary, err := Binary()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	*shared, err = Start(Options{Binary: binary, Folder: folder, Flags: flags})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer (*shared).Close()
	return m.Run()
}

// Etcd returns the path of the real etcd. Without it the test fails.
func Etcd(t testing.TB) string {
	t.Helper()
	path := os.Getenv("ETCD")
	if path == "" {
		t.Fatal("ETCD is not set: set it to the path of the real etcd")
	}
	return path
}

// Eventually retries for a minute until a condition holds.
func Eventually(t testing.TB, what string, holds func() error) {
	t.Helper()
	var last error
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if last = holds(); last == nil {
			return
		}
	}
	t.Fatalf("%s: %v", what, last)
}

// For starts a server for one test. If the test fails, it prints the end of the server's log.
func For(t testing.TB, flags ...string) *Server {
	t.Helper()
	return With(t, Options{Flags: flags})
}

// With is For with other options than flags.
func With(t testing.TB, options Options) *Server {
	t.Helper()
	binary, err := Binary()
	if err != nil {
		t.Fatal(err)
	}
	options.Binary, options.Folder = binary, t.TempDir()
	own, err := Start(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(own.LogTail())
		}
		own.Close()
	})
	return own
}

// ClientOf connects the official client for the duration of a test.
func ClientOf(t testing.TB, s *Server) *clientv3.Client {
	t.Helper()
	client, err := s.Client()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// RawOf opens a gRPC connection without the checks and retries of the official client, for the
// duration of a test.
func RawOf(t testing.TB, s *Server) *grpc.ClientConn {
	t.Helper()
	connection, err := grpc.NewClient(s.Endpoint(),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallSendMsgSize(1<<30), grpc.MaxCallRecvMsgSize(1<<30)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { connection.Close() })
	return connection
}

// FreeAddress returns an address of loopback that nothing listens on.
func FreeAddress() (string, error) { return freeAddress() }
