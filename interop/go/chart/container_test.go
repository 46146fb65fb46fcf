// The container runtime: images, and processes that see only their image, volumes and network.

package chart

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// containerVariable holds the process that this program is to become.
const containerVariable = "CHART_TEST_CONTAINER"

// The names of the images: the chart's default, and one with nothing but the real etcd.
const (
	tenetImage = "tenet:0.1.0"
	etcdImage  = "etcd"
)

type image struct {
	Root            string
	Env, Entrypoint []string
	WorkingDir      string
}

func unpackImages() (map[string]image, error) {
	tenet, err := unpack(os.Getenv("IMAGE"), filepath.Join(folder, "images", "tenet"))
	if err != nil {
		return nil, err
	}
	etcd := image{Root: filepath.Join(folder, "images", "etcd"), Entrypoint: []string{"/etcd"}, WorkingDir: "/"}
	if _, err := run("", "install", "-D", os.Getenv("ETCD"), filepath.Join(etcd.Root, "etcd")); err != nil {
		return nil, err
	}
	// An etcd that was built with cgo needs libraries.
	if _, err := run("", "sh", "-c", `ldd "$0/etcd" | grep -o '/[^ ]*' | xargs -r cp --parents -t "$0"`, etcd.Root); err != nil {
		return nil, err
	}
	for _, root := range []string{tenet.Root, etcd.Root} {
		for name, content := range map[string]string{"etc/resolv.conf": resolvConf, "dev/null": "", "dev/urandom": ""} {
			name = filepath.Join(root, name)
			err = errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(content), 0o644))
		}
	}
	return map[string]image{tenetImage: tenet, etcdImage: etcd}, err
}

// unpack unpacks an image with one layer, as packaging/image writes it.
func unpack(archive, place string) (image, error) {
	root := filepath.Join(place, "root")
	check(os.MkdirAll(root, 0o755))
	if _, err := run("", "tar", "-xf", archive, "-C", place); err != nil {
		return image{}, err
	}
	decode := func(name string, into any) {
		text, err := os.ReadFile(filepath.Join(place, name))
		check(errors.Join(err, json.Unmarshal(text, into)))
	}
	var manifest [1]struct {
		Config string
		Layers [1]string
	}
	var described struct{ Config image }
	decode("manifest.json", &manifest)
	decode(manifest[0].Config, &described)
	described.Config.Root = root
	_, err := run("", "tar", "-xzf", filepath.Join(place, manifest[0].Layers[0]), "-C", root)
	return described.Config, err
}

// process describes a process in a container.
type process struct {
	Root, WorkingDir, Network string
	// Mounts has the folder for each path in the container.
	Mounts               map[string]string
	User, Group, FSGroup int
	Command, Env         []string
}

// start starts the process as the first of a process namespace, as a container runtime does.
func (p process) start(log *os.File) *exec.Cmd {
	described, err := json.Marshal(p)
	check(err)
	command := exec.Command("/proc/self/exe")
	command.Env = []string{containerVariable + "=" + string(described)}
	command.Stdout, command.Stderr = log, log
	command.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID, Unshareflags: unix.CLONE_NEWNS}
	check(command.Start())
	return command
}

// becomeContainer replaces this program with the process that start has described.
func becomeContainer() error {
	var p process
	check(json.Unmarshal([]byte(os.Getenv(containerVariable)), &p))
	// Only the calling thread changes its network namespace.
	runtime.LockOSThread()
	network, err := os.Open("/run/netns/" + p.Network)
	check(err)
	check(unix.Setns(int(network.Fd()), unix.CLONE_NEWNET))
	p.mount()
	check(unix.Chroot(p.Root))
	check(errors.Join(syscall.Setgroups([]int{p.FSGroup}), syscall.Setgid(p.Group), syscall.Setuid(p.User)))
	check(os.Chdir(p.WorkingDir))
	os.Setenv("PATH", "/usr/local/bin:/bin")
	program, err := exec.LookPath(p.Command[0])
	check(err)
	return fmt.Errorf("start %s: %w", program, syscall.Exec(program, p.Command, p.Env))
}

// mount makes the image read-only, and puts the volumes into it.
func (p process) mount() {
	in := func(name string) string { return filepath.Join(p.Root, name) }
	check(os.MkdirAll(in("proc"), 0o755))
	for target := range p.Mounts {
		check(os.MkdirAll(in(target), 0o755))
	}
	check(unix.Mount(p.Root, p.Root, "", unix.MS_BIND, ""))
	check(unix.Mount("", p.Root, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	check(unix.Mount("proc", in("proc"), "proc", 0, ""))
	for _, device := range []string{"/dev/null", "/dev/urandom"} {
		check(unix.Mount(device, in(device), "", unix.MS_BIND, ""))
	}
	for target, source := range p.Mounts {
		check(unix.Mount(source, in(target), "", unix.MS_BIND, ""))
	}
}
