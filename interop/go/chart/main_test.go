// Package chart tests the Helm chart with the real helm, kube-apiserver, controller manager and
// scheduler. Stand-ins for the kubelet, the volume provisioner and the name server run the pods as
// real processes, from the real image.
//
// The tests need root. They run in network, mount and process namespaces of their own, without a
// route to the outside. packaging/tests/chart brings the programs and the image.
package chart

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// folderVariable names the folder for all files, and marks the process in the namespaces.
const folderVariable = "CHART_TEST_FOLDER"

// memoryBytesMax is the most that all processes together may use.
const memoryBytesMax = 4 << 30

var (
	folder = os.Getenv(folderVariable)
	// api and nodes serve all tests, each of which has a Kubernetes namespace of its own.
	api   *apiClient
	nodes *kubelet
)

func TestMain(m *testing.M) {
	switch {
	case os.Getenv(containerVariable) != "":
		check(becomeContainer())
	case folder == "":
		os.Exit(runInNamespaces())
	}
	go limitMemory()
	check(setUpNetwork())
	images, err := unpackImages()
	check(err)
	api, err = startControlPlane()
	check(err)
	check(serveNames())
	check(provisionVolumes())
	nodes, err = startKubelet(images)
	check(err)
	m.Run()
}

// check ends all tests if something fails that they share.
func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// runInNamespaces runs this program again in new namespaces. All processes in them end with it.
func runInNamespaces() int {
	for _, name := range []string{"SERVER", "ETCD", "IMAGE"} {
		if os.Getenv(name) == "" {
			check(fmt.Errorf("%s is not set: run `packaging/test BINARY chart`", name))
		}
	}
	folder, err := os.MkdirTemp("", "chart")
	check(err)
	defer os.RemoveAll(folder)
	flags := []string{"--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"}
	command := exec.Command("unshare", append(flags, os.Args...)...)
	command.Env = append(os.Environ(), folderVariable+"="+folder, "HOME="+folder,
		"KUBECONFIG="+filepath.Join(folder, "kubeconfig"), "NO_PROXY=*")
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := command.Run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// limitMemory ends the tests if the processes in the namespace take too much memory.
func limitMemory() {
	for range time.Tick(2 * time.Second) {
		files, _ := filepath.Glob("/proc/[0-9]*/statm")
		pages := 0
		for _, file := range files {
			text, _ := os.ReadFile(file)
			if fields := strings.Fields(string(text)); len(fields) > 2 {
				resident, _ := strconv.Atoi(fields[1])
				shared, _ := strconv.Atoi(fields[2])
				pages += resident - shared
			}
		}
		if used := pages * os.Getpagesize(); used > memoryBytesMax {
			check(fmt.Errorf("the processes use %d bytes of memory, more than %d", used, memoryBytesMax))
		}
	}
}

// run runs a program with this input, and returns its output. The error has what it complained of.
func run(input, program string, arguments ...string) (string, error) {
	command := exec.Command(program, arguments...)
	command.Stdin = strings.NewReader(input)
	output, err := command.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s %s: %w: %s", program, strings.Join(arguments, " "), err, exit.Stderr)
	}
	return string(output), err
}

// patience bounds every wait. The longest takes under a minute on a busy machine.
const patience = 3 * time.Minute

// retry repeats an attempt until it succeeds, and otherwise returns its last error.
func retry(attempt func() error) error {
	deadline := time.Now().Add(patience)
	for {
		err := attempt()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(250 * time.Millisecond)
	}
}

// openLog opens a log below the folder for appending. Processes of any user may write to it.
func openLog(path ...string) *os.File {
	name := filepath.Join(folder, "logs", filepath.Join(path...))
	check(os.MkdirAll(filepath.Dir(name), 0o755))
	file, err := os.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	check(err)
	check(file.Chmod(0o666))
	return file
}

// logTails returns the last lines of all logs in a folder of logs.
func logTails(name string) string {
	files, _ := filepath.Glob(filepath.Join(folder, "logs", name, "*"))
	var tails strings.Builder
	for _, file := range files {
		text, _ := os.ReadFile(file)
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		fmt.Fprintf(&tails, "--- %s\n", filepath.Base(file))
		for _, line := range lines[max(0, len(lines)-25):] {
			fmt.Fprintf(&tails, "%.400s\n", line)
		}
	}
	return tails.String()
}
