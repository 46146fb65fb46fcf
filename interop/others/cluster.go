package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"
)

const (
	memberCount     = 3
	connectionCount = 99
	logTailBytes    = 2000
)

// A member is the place of one server. Only ZooKeeper has a port for elections.
type member struct {
	id                                 int
	folder                             string
	clientPort, peerPort, electionPort int
}

// A cluster is the running members, with connections that are spread evenly over them.
type cluster struct {
	store store
	// fail cancels the run when a member ends.
	fail        context.CancelCauseFunc
	folder      string
	processes   []*os.Process
	running     sync.WaitGroup
	connections []connection
}

// start returns once a put has succeeded on each connection. Call stop even if it fails.
func (c *cluster) start(ctx context.Context, program, parent, core string) (err error) {
	if _, err := os.Stat(program); err != nil {
		return fmt.Errorf("%w; `cargo build --release` builds Tenet, `cargo xtask etcd` etcd, "+
			"and `interop/others/install` installs the others", err)
	}
	if c.folder, err = os.MkdirTemp(parent, "others-"); err != nil {
		return err
	}
	members, err := place(c.folder)
	if err != nil {
		return err
	}
	for _, m := range members {
		words, err := c.store.configure(program, m, members)
		if err != nil {
			return err
		}
		if err := c.launch(m, core, words); err != nil {
			return err
		}
	}
	for len(c.connections) < connectionCount {
		m := members[len(c.connections)%memberCount]
		if err := c.connect(ctx, m); err != nil {
			if ctx.Err() != nil {
				return fmt.Errorf("member %d is not ready: %w", m.id, err)
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	return nil
}

func (c *cluster) stop() {
	for _, conn := range c.connections {
		c.running.Go(conn.close)
	}
	for _, process := range c.processes {
		process.Kill()
	}
	c.running.Wait()
	os.RemoveAll(c.folder)
}

func (c *cluster) launch(m member, core string, words []string) error {
	log, err := os.Create(filepath.Join(m.folder, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	command := exec.Command("taskset", append([]string{"-c", core}, words...)...)
	command.Stdout, command.Stderr = log, log
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := command.Start(); err != nil {
		return err
	}
	c.processes = append(c.processes, command.Process)
	c.running.Go(func() {
		command.Wait()
		text, _ := os.ReadFile(log.Name())
		tail := text[max(0, len(text)-logTailBytes):]
		c.fail(fmt.Errorf("member %d ended with %v: %s", m.id, command.ProcessState, tail))
	})
	return nil
}

func (c *cluster) connect(ctx context.Context, m member) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := c.store.connect(ctx, address(m.clientPort))
	if err != nil {
		return err
	}
	if err := conn.put(ctx, "ready", value); err != nil {
		conn.close()
		return err
	}
	c.connections = append(c.connections, conn)
	return nil
}

// place gives each member a folder and free ports. All ports are held until it returns, so they
// are distinct.
func place(folder string) ([]member, error) {
	var members []member
	for id := 1; id <= memberCount; id++ {
		m := member{id: id, folder: filepath.Join(folder, strconv.Itoa(id))}
		if err := os.Mkdir(m.folder, 0o700); err != nil {
			return nil, err
		}
		for _, port := range []*int{&m.clientPort, &m.peerPort, &m.electionPort} {
			listener, err := net.Listen("tcp", address(0))
			if err != nil {
				return nil, err
			}
			defer listener.Close()
			*port = listener.Addr().(*net.TCPAddr).Port
		}
		members = append(members, m)
	}
	return members, nil
}

func address(port int) string {
	return "127.0.0.1:" + strconv.Itoa(port)
}
