package faults

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
)

// dialer returns which of the given processes opened a connection to this one, found by the inode
// of the socket. This works for any program, since it need not identify itself.
func dialer(conn net.Conn, processes []int) (int, bool) {
	remote, ok := conn.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return 0, false
	}
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		return 0, false
	}
	inode := inodeOf(string(table), remote.Port, conn.LocalAddr().(*net.TCPAddr).Port)
	if inode == "" {
		return 0, false
	}
	for place, process := range processes {
		files, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", process))
		if err != nil {
			return 0, false
		}
		for _, file := range files {
			if target, err := os.Readlink(file); err == nil && target == "socket:["+inode+"]" {
				return place, true
			}
		}
	}
	return 0, false
}

// inodeOf returns the inode of a socket of this machine from the kernel's table, by its ports.
func inodeOf(table string, local, remote int) string {
	for line := range strings.SplitSeq(table, "\n") {
		fields := strings.Fields(line)
		if len(fields) > 9 && port(fields[1]) == local && port(fields[2]) == remote {
			return fields[9]
		}
	}
	return ""
}

// port parses the port of an address in the kernel's format, such as 0100007F:0016.
func port(address string) (port int) {
	_, digits, _ := strings.Cut(address, ":")
	if _, err := fmt.Sscanf(digits, "%X", &port); err != nil {
		return -1
	}
	return port
}
