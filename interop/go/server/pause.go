package server

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// pauseTimeout is how long the threads of a server may take to stop.
const pauseTimeout = 30 * time.Second

// Pause sends SIGSTOP and returns when all threads have stopped. One thread takes the signal and
// stops the others, which go on serving for as long as it waits for a core or the disk.
func (s *Server) Pause() error {
	if err := syscall.Kill(s.ProcessID(), syscall.SIGSTOP); err != nil {
		return err
	}
	for began := time.Now(); !isStopped(s.ProcessID()); time.Sleep(time.Millisecond) {
		if time.Since(began) > pauseTimeout {
			return fmt.Errorf("process %d still runs %v after SIGSTOP", s.ProcessID(), pauseTimeout)
		}
	}
	return nil
}

func isStopped(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	for _, path := range threads {
		// A thread that has ended meanwhile has no file.
		if status, err := os.ReadFile(path); err == nil && !bytes.Contains(status, []byte("State:\tT")) {
			return false
		}
	}
	return len(threads) > 0
}
