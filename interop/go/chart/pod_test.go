// The life of one pod: volumes, init containers, restarts, readiness, the preStop hook and signals.
//
// Readiness is probed far more often than the pod asks, which lets the controller go on at the
// earliest moment. Liveness is not probed.

package chart

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	probePeriod = 500 * time.Millisecond
	// refreshPeriod is how late a volume shows a changed ConfigMap.
	refreshPeriod = 5 * time.Second
	// restartPause follows each failure of a container but the first.
	restartPause = 2 * time.Second
)

type worker struct {
	*kubelet
	pod     pod
	sandbox sandbox
	log     *os.File
	// folders has the folder of each volume.
	folders map[string]string
}

// instance is one run of a container.
type instance struct {
	pod      metadata
	process  process
	command  *exec.Cmd
	ended    chan struct{}
	probeURL string
	wasReady atomic.Bool
}

func (w *worker) run() {
	w.sandbox, w.log = newSandbox(), openLog(w.pod.Metadata.Namespace, w.pod.Metadata.Name)
	defer w.log.Close()
	for !w.isDeleted() && !w.prepareVolumes() {
		time.Sleep(restartPause)
	}
	w.report("Pending", false)
	succeeded := true
	for _, c := range w.pod.Spec.InitContainers {
		succeeded = succeeded && w.keepRunning(c, "Pending")
	}
	if succeeded && w.keepRunning(w.pod.Spec.Containers[0], "Running") {
		w.report("Succeeded", false)
	} else {
		w.report("Failed", false)
	}
	w.sandbox.remove()
	for !w.isDeleted() {
		time.Sleep(tick)
	}
	w.call("DELETE", "", object{"gracePeriodSeconds": 0, "preconditions": object{"uid": w.pod.Metadata.UID}})
}

func (w *worker) note(format string, values ...any) {
	fmt.Fprintf(w.log, "kubelet %s: %s\n", time.Now().UTC().Format("15:04:05.000"), fmt.Sprintf(format, values...))
}

func (w *worker) isDeleted() bool {
	now, exists := w.pods.get(w.pod.Metadata.UID)
	return !exists || now.Metadata.DeletionTimestamp != ""
}

func (w *worker) prepareVolumes() bool {
	w.folders = map[string]string{}
	for _, v := range w.pod.Spec.Volumes {
		place, err := prepareVolume(w.pod, v)
		if err != nil {
			w.note("%v", err)
			return false
		}
		w.folders[v.Name] = place
	}
	return true
}

// keepRunning runs a container as often as the restart policy says, and returns whether it succeeded.
func (w *worker) keepRunning(c container, phase string) bool {
	policy := w.pod.Spec.RestartPolicy
	for failures := 0; !w.isDeleted(); {
		if w.isHeld(w.pod.Metadata) {
			time.Sleep(tick)
			continue
		}
		running, err := w.start(c)
		if err != nil {
			w.note("%v", err)
			time.Sleep(restartPause)
			continue
		}
		w.supervise(c, running, phase)
		w.note("%s has ended: %v", c.Name, running.command.ProcessState)
		succeeded := running.command.ProcessState.Success()
		if policy == "Never" || succeeded && (policy == "OnFailure" || phase == "Pending") {
			return succeeded
		}
		w.report(phase, false)
		if failures++; failures > 1 {
			time.Sleep(restartPause)
		}
	}
	return false
}

func (w *worker) start(c container) (*instance, error) {
	described, err := w.describe(c)
	if err != nil {
		return nil, err
	}
	w.note("starting %s at %s", c.Name, w.sandbox.address)
	running := &instance{pod: w.pod.Metadata, process: described, ended: make(chan struct{})}
	for _, port := range c.Ports {
		if probe := c.ReadinessProbe; probe != nil && probe.HTTPGet.Port == port.Name {
			running.probeURL = fmt.Sprintf("http://%s:%d%s", w.sandbox.address, port.ContainerPort, probe.HTTPGet.Path)
		}
	}
	running.command = described.start(w.log)
	w.hasStarted(running)
	go func() {
		running.command.Wait()
		w.goesDown(running)
		close(running.ended)
	}()
	return running, nil
}

// supervise returns when the container has ended, by itself or because its pod was deleted.
func (w *worker) supervise(c container, running *instance, phase string) {
	w.report(phase, false)
	probes, refreshes := time.Tick(probePeriod), time.Tick(refreshPeriod)
	var stopping chan struct{}
	for isReady := false; ; {
		select {
		case <-running.ended:
			if stopping != nil {
				<-stopping
			}
			return
		case <-refreshes:
			for _, v := range w.pod.Spec.Volumes {
				// The volume keeps its content if the ConfigMap is gone.
				if v.ConfigMap != nil {
					prepareVolume(w.pod, v)
				}
			}
		case <-probes:
			if stopping == nil && w.isDeleted() {
				stopping = make(chan struct{})
				go func() {
					w.stop(c, running)
					close(stopping)
				}()
			}
			if now := running.probe(); now != isReady {
				isReady = now
				w.report(phase, isReady)
			}
		}
	}
}

// stop runs the preStop hook, then sends SIGTERM, and SIGKILL when the grace period is over.
func (w *worker) stop(c container, running *instance) {
	now, _ := w.pods.get(w.pod.Metadata.UID)
	overdue := time.AfterFunc(time.Duration(now.Metadata.DeletionGracePeriodSeconds)*time.Second, running.kill)
	defer overdue.Stop()
	if hook := running.process; len(c.Lifecycle.PreStop.Exec.Command) > 0 {
		hook.Command = c.Lifecycle.PreStop.Exec.Command
		command := hook.start(w.log)
		go func() {
			<-running.ended
			command.Process.Kill()
		}()
		w.note("preStop has ended: %v", command.Wait())
	}
	w.goesDown(running)
	running.command.Process.Signal(syscall.SIGTERM)
	<-running.ended
}

func (i *instance) kill() {
	i.command.Process.Kill()
	<-i.ended
}

var prober = &http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

func (i *instance) probe() bool {
	if i.probeURL == "" {
		return false
	}
	response, err := prober.Get(i.probeURL)
	if err != nil {
		return false
	}
	response.Body.Close()
	isReady := response.StatusCode == http.StatusOK
	i.wasReady.CompareAndSwap(false, isReady)
	return isReady
}

// reference matches $(NAME) and the escape $$.
var reference = regexp.MustCompile(`\$\$|\$\([^)]*\)`)

// describe resolves a container's image, environment, command and mounts.
func (w *worker) describe(c container) (process, error) {
	from, known := w.images[c.Image]
	if !known {
		return process{}, fmt.Errorf("no image %s", c.Image)
	}
	security := w.pod.Spec.SecurityContext
	p := process{
		Root: from.Root, WorkingDir: from.WorkingDir, Network: w.sandbox.name, Mounts: map[string]string{},
		User: security.RunAsUser, Group: security.RunAsGroup, FSGroup: security.FSGroup, Env: slices.Clone(from.Env),
	}
	values := map[string]string{"$$": "$"}
	expand := func(text string) string {
		return reference.ReplaceAllStringFunc(text, func(found string) string {
			if value, known := values[found]; known {
				return value
			}
			return found
		})
	}
	for _, v := range c.Env {
		v.Value = expand(v.Value)
		value, err := w.valueOf(v)
		if errors.Is(err, errOptional) {
			continue
		} else if err != nil {
			return p, err
		}
		values["$("+v.Name+")"] = value
		p.Env = append(p.Env, v.Name+"="+value)
	}
	if c.Command == nil {
		c.Command = from.Entrypoint
	}
	for _, word := range slices.Concat(c.Command, c.Args) {
		p.Command = append(p.Command, expand(word))
	}
	for _, mount := range c.VolumeMounts {
		p.Mounts[mount.MountPath] = w.folders[mount.Name]
	}
	return p, nil
}

var errOptional = errors.New("the variable is optional, and its source is missing")

func (w *worker) valueOf(v variable) (string, error) {
	kinds, source := "configmaps", v.ValueFrom.ConfigMapKeyRef
	switch {
	case v.ValueFrom.FieldRef.FieldPath == "metadata.name":
		return w.pod.Metadata.Name, nil
	case v.ValueFrom.SecretKeyRef != nil:
		kinds, source = "secrets", v.ValueFrom.SecretKeyRef
	case source == nil:
		return v.Value, nil
	}
	data, err := dataOf(w.pod.Metadata.Namespace, kinds, source.Name)
	value, found := data[source.Key]
	switch {
	case found:
		return value, nil
	case source.Optional:
		return "", errOptional
	}
	return "", errors.Join(fmt.Errorf("%s has no key %s", source.Name, source.Key), err)
}

func (w *worker) report(phase string, isReady bool) {
	ready := object{"type": "Ready", "status": "False", "lastTransitionTime": time.Now().UTC().Format(time.RFC3339)}
	if isReady {
		ready["status"] = "True"
	}
	w.call("PATCH", "/status", object{
		"metadata": object{"uid": w.pod.Metadata.UID},
		"status": object{
			"phase": phase, "conditions": []object{ready},
			"podIP": w.sandbox.address, "podIPs": []object{{"ip": w.sandbox.address}},
		},
	})
}

// call changes the pod. A rejection is only noted, as the pod may be gone.
func (w *worker) call(method, part string, body object) {
	check(retry(func() error {
		err := api.call(method, path(w.pod.Metadata.Namespace, "pods", w.pod.Metadata.Name)+part, body, nil)
		if status, ok := errors.AsType[*statusError](err); ok && status.code < 429 {
			w.note("%v", err)
			return nil
		}
		return err
	}))
}
