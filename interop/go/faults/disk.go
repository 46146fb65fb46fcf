package faults

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// attachTimeout is how long strace may take to attach to all threads of a process.
const attachTimeout = 10 * time.Second

// disk is a hanging disk: syncs of the process do not return until it is released.
type disk struct {
	tracer *exec.Cmd
	said   *os.File
}

// hang delays every sync of a process before it begins, by the given time or until the disk is
// released.
func hang(process int, wait time.Duration) (*disk, error) {
	return hangThreads(fmt.Sprintf("/proc/%d/task/*", process), wait, "-f", "-p", strconv.Itoa(process))
}

// hangThreads does the same for the threads whose folders in /proc match a pattern. With the flags,
// strace attaches to them.
func hangThreads(pattern string, wait time.Duration, flags ...string) (*disk, error) {
	said, err := os.CreateTemp("", "strace")
	if err != nil {
		return nil, err
	}
	d := &disk{said: said}
	d.tracer = exec.Command("strace", append(flags, "-qq", "-e", "trace=fsync,fdatasync", "-e", "signal=none",
		"-e", fmt.Sprintf("inject=fsync,fdatasync:delay_enter=%d", wait.Microseconds()),
		"-o", "/dev/null")...)
	d.tracer.Stderr = said
	if err := d.tracer.Start(); err != nil {
		return nil, fmt.Errorf("cannot run strace, which simulates hanging disks: %w", err)
	}
	for end := time.Now().Add(attachTimeout); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if traced(pattern) {
			return d, nil
		}
	}
	text, _ := os.ReadFile(said.Name())
	return nil, errors.Join(fmt.Errorf("strace did not attach to the threads %s: %s", pattern, text), d.release())
}

// traced reports whether every such thread is traced, or their process has ended.
func traced(pattern string) bool {
	threads, _ := filepath.Glob(pattern)
	for _, thread := range threads {
		status, err := os.ReadFile(thread + "/status")
		if err == nil && strings.Contains(string(status), "\nTracerPid:\t0\n") {
			return false
		}
	}
	return true
}

// release detaches strace from the process. Delayed syncs begin at once.
func (d *disk) release() error {
	defer os.Remove(d.said.Name())
	defer d.said.Close()
	if err := d.tracer.Process.Signal(syscall.SIGINT); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	// The exit code does not matter: the process may have been killed before.
	_ = d.tracer.Wait()
	return nil
}
