// Package server starts and stops a server process, and reads its log.
//
// It uses only etcd's flags and HTTP, so that the same tests run on etcd, which is the reference,
// and on Tenet.
package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// Values of TRANSPORT, which selects how clients connect: over TCP, which is the default, or over a
// unix socket.
const (
	TCP  = "tcp"
	Unix = "unix"
)

const (
	startTimeout = 60 * time.Second
	stopTimeout  = 30 * time.Second
	// Interval between two checks whether a starting server is ready.
	askInterval = 10 * time.Millisecond
)

// Binary returns the path of the server under test, from SERVER.
func Binary() (string, error) {
	path := os.Getenv("SERVER")
	if path == "" {
		return "", errors.New("SERVER is not set: set it to the path of the server to test, etcd or tenet")
	}
	return filepath.Abs(path)
}

// Options describe how a server is started.
type Options struct {
	Binary string
	// Folder holds the data and the log. The caller removes it.
	Folder string
	// Flags are added to those for addresses and data.
	Flags []string
	// PeerTLS are the flags for TLS between members. TLS is off if there are none.
	PeerTLS []string
	// ClientTLS are the flags for TLS with clients. TLS is off if there are none. Trust is the
	// configuration of clients.
	ClientTLS []string
	Trust     *tls.Config
	// AlsoPlain also accepts clients without TLS on the same address.
	AlsoPlain bool
	// Wrap is an optional command that runs the server.
	Wrap []string
	// Front is optional. It returns the address that other members use, which forwards to the given
	// address.
	Front func(behind string) (string, error)
}

// Server is a server process. Its addresses stay the same after a restart.
type Server struct {
	options Options
	client  string
	peer    string
	// The peer address that other members use.
	front string
	// The folder of the unix socket, or "" for TCP. It is a separate temporary folder, since the path
	// of a socket is limited to about a hundred bytes.
	socketFolder string
	command      *exec.Cmd
	process      atomic.Int64
	ended        chan struct{}
	exit         error
}

// Start starts a server and waits until it is ready.
func Start(options Options) (*Server, error) {
	server, err := prepare(options)
	if err != nil {
		return nil, err
	}
	return server, server.Again()
}

// prepare assigns addresses to a server.
func prepare(options Options) (*Server, error) {
	server := &Server{options: options}
	if err := server.chooseTransport(os.Getenv("TRANSPORT")); err != nil {
		return nil, err
	}
	for _, address := range []*string{&server.client, &server.peer} {
		free, err := freeAddress()
		if err != nil {
			return nil, err
		}
		*address = free
	}
	server.front = server.peer
	if options.Front != nil {
		front, err := options.Front(server.peer)
		if err != nil {
			return nil, err
		}
		server.front = front
	}
	return server, nil
}

func (s *Server) chooseTransport(name string) (err error) {
	switch name {
	case "", TCP:
		return nil
	case Unix:
		s.socketFolder, err = os.MkdirTemp("", "socket")
		return err
	}
	return fmt.Errorf("unknown TRANSPORT=%s: set it to %s or %s", name, TCP, Unix)
}

// Endpoint returns the endpoint for clients.
func (s *Server) Endpoint() string {
	if s.socketFolder != "" {
		return "unix://" + s.socket()
	}
	if len(s.options.ClientTLS) > 0 {
		return s.clientURL()
	}
	return s.client
}

func (s *Server) clientURL() string {
	if len(s.options.ClientTLS) > 0 {
		return "https://" + s.client
	}
	return "http://" + s.client
}

// Address returns the host and port for clients over TCP. The server always listens there.
func (s *Server) Address() string { return s.client }

func (s *Server) socket() string { return filepath.Join(s.socketFolder, "client") }

// PeerURL returns the advertised peer URL, from which the member's ID is derived.
func (s *Server) PeerURL() string { return s.peerScheme() + s.front }

func (s *Server) peerScheme() string {
	if len(s.options.PeerTLS) > 0 {
		return "https://"
	}
	return "http://"
}

// PeerAddress returns the host and port where the server listens for other members.
func (s *Server) PeerAddress() string { return s.peer }

// Move gives the next start another peer address.
func (s *Server) Move() (err error) {
	s.peer, err = freeAddress()
	s.front = s.peer
	return err
}

// Folder returns the folder with the data and the log.
func (s *Server) Folder() string { return s.options.Folder }

// Program returns the program of the last start, or what SetBinary has set since.
func (s *Server) Program() string { return s.options.Binary }

// SetBinary sets the program that the next start runs.
func (s *Server) SetBinary(path string) { s.options.Binary = path }

// Again restarts the process with the same folder and addresses, and waits until it is ready.
func (s *Server) Again() error {
	if err := s.Launch(); err != nil {
		return err
	}
	return s.WaitUntilReady()
}

// Launch starts the process without waiting.
func (s *Server) Launch() error {
	log, err := os.OpenFile(s.logPath(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	listen := s.clientURL()
	if s.options.AlsoPlain {
		listen += ",http://" + s.client
	}
	if s.socketFolder != "" {
		listen += "," + s.Endpoint()
	}
	words := append([]string{}, s.options.Wrap...)
	words = append(words, s.options.Binary,
		"--data-dir", filepath.Join(s.options.Folder, "data"),
		"--listen-client-urls", listen,
		"--advertise-client-urls", s.clientURL(),
		"--listen-peer-urls", s.peerScheme()+s.peer,
		"--initial-advertise-peer-urls", s.PeerURL(),
		"--initial-cluster", "default="+s.PeerURL(),
	)
	words = append(words, s.options.Flags...)
	words = append(words, s.options.PeerTLS...)
	words = append(words, s.options.ClientTLS...)
	s.command = exec.Command(words[0], words[1:]...)
	s.command.Stdout, s.command.Stderr = log, log
	if err := s.command.Start(); err != nil {
		return err
	}
	s.process.Store(int64(s.command.Process.Pid))
	ended := make(chan struct{})
	s.ended = ended
	go func(command *exec.Cmd) {
		s.exit = command.Wait()
		close(ended)
	}(s.command)
	return nil
}

// EndsByItself waits until the process exits by itself, and returns its log.
func (s *Server) EndsByItself() (string, error) {
	select {
	case <-s.ended:
		// The whole log, since more lines follow the reason.
		return s.Log(), nil
	case <-time.After(startTimeout):
		return "", fmt.Errorf("the server is still running after %v: %s", startTimeout, s.LogTail())
	}
}

// DataFolder returns the data directory of the member.
func (s *Server) DataFolder() string { return filepath.Join(s.options.Folder, "data") }

// WaitUntilReady waits until the server answers linearizable reads.
func (s *Server) WaitUntilReady() error {
	deadline := time.Now().Add(startTimeout)
	for time.Now().Before(deadline) {
		if s.ready() {
			return nil
		}
		select {
		case <-s.ended:
			return fmt.Errorf("the server exited before it was ready (%v): %s", s.exit, s.LogTail())
		case <-time.After(askInterval):
		}
	}
	return fmt.Errorf("the server was not ready within %v: %s", startTimeout, s.LogTail())
}

func (s *Server) ready() bool {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if s.socketFolder != "" {
			network, address = "unix", s.socket()
		}
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}
	transport := &http.Transport{DialContext: dial, DisableKeepAlives: true, TLSClientConfig: s.options.Trust}
	client := http.Client{Timeout: time.Second, Transport: transport}
	// Unlike /health, /readyz ignores the NOSPACE alarm.
	answer, err := client.Get(s.clientURL() + "/readyz")
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	_, err = io.Copy(io.Discard, answer.Body)
	return err == nil && answer.StatusCode == http.StatusOK
}

// ProcessID returns the ID of the last process, or that of its wrapper.
func (s *Server) ProcessID() int { return int(s.process.Load()) }

// Kill kills the process with SIGKILL.
func (s *Server) Kill() error { return s.end(syscall.SIGKILL) }

// Stop stops the process with SIGTERM.
func (s *Server) Stop() error { return s.end(syscall.SIGTERM) }

func (s *Server) end(signal syscall.Signal) error {
	select {
	case <-s.ended:
		return fmt.Errorf("the server had ended by itself (%v): %s", s.exit, s.LogTail())
	default:
	}
	if err := s.command.Process.Signal(signal); err != nil {
		return err
	}
	select {
	case <-s.ended:
		return nil
	case <-time.After(stopTimeout):
		_ = s.command.Process.Kill()
		<-s.ended
		return fmt.Errorf("the server did not end within %v of signal %v", stopTimeout, signal)
	}
}

// Close kills the process if it runs, and removes the socket.
func (s *Server) Close() {
	if s.socketFolder != "" {
		defer os.RemoveAll(s.socketFolder)
	}
	if s.ended == nil {
		return
	}
	_ = s.command.Process.Kill()
	<-s.ended
}

// Client connects the official client, without its logs.
func (s *Server) Client() (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints:   []string{s.Endpoint()},
		DialTimeout: 10 * time.Second,
		TLS:         s.options.Trust,
		Logger:      zap.NewNop(),
	})
}

// CurrentRevision returns the newest revision.
func CurrentRevision(ctx context.Context, client *clientv3.Client) (int64, error) {
	answer, err := client.Get(ctx, "\x00", clientv3.WithCountOnly())
	if err != nil {
		return 0, err
	}
	return answer.Header.Revision, nil
}

// Ended returns a channel that is closed when the process has exited.
func (s *Server) Ended() <-chan struct{} { return s.ended }

// Log returns the whole log.
func (s *Server) Log() string {
	log, err := os.ReadFile(s.logPath())
	if err != nil {
		return err.Error()
	}
	return string(log)
}

// LogTail returns the end of the log.
func (s *Server) LogTail() string {
	const tail = 1500
	log := s.Log()
	return log[max(0, len(log)-tail):]
}

func (s *Server) logPath() string { return filepath.Join(s.options.Folder, "log") }

// Ports are assigned in sequence, from below the range that the system uses for outgoing
// connections. So the port of a server is still free when it restarts, and is not soon reused by
// another server.
const firstPort, ports = 10_000, 20_000

var lastPort atomic.Uint32

func init() { lastPort.Store(rand.Uint32N(ports)) }

func freeAddress() (string, error) {
	var last error
	for range ports {
		address := fmt.Sprintf("127.0.0.1:%d", firstPort+lastPort.Add(1)%ports)
		listener, err := net.Listen("tcp", address)
		if err == nil {
			return address, listener.Close()
		}
		last = err
	}
	return "", last
}
