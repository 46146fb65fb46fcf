// The kubelet of all nodes. It knows which members run, so it is also the witness of how many are
// down at once.

package chart

import (
	"fmt"
	"sync"
	"time"
)

// nodeCount is the most members that a release can have, as each needs a node of its own.
const nodeCount = 5

type kubelet struct {
	images map[string]image
	pods   *mirror[pod]

	mutex sync.Mutex
	// The keys of these maps are those of podKey. running has the main container of each pod.
	running map[string]*instance
	held    map[string]bool
	// witnesses has a function for each namespace, which is called as a ready container goes down.
	witnesses map[string]func(pod string)
}

func podKey(namespace, name string) string { return namespace + "/" + name }

func startKubelet(images map[string]image) (*kubelet, error) {
	for n := range nodeCount {
		name := fmt.Sprint("node-", n)
		room := object{"cpu": "64", "memory": "256Gi", "pods": "110"}
		if err := api.call("POST", "/api/v1/nodes", object{
			"metadata": object{"name": name, "labels": object{"kubernetes.io/hostname": name}},
			"status":   object{"capacity": room, "conditions": []object{{"type": "Ready", "status": "True"}}},
		}, nil); err != nil {
			return nil, err
		}
	}
	k := &kubelet{
		images: images, pods: follow[pod]("/api/v1/pods"),
		running: map[string]*instance{}, held: map[string]bool{}, witnesses: map[string]func(string){},
	}
	go func() {
		started := map[string]bool{}
		for range time.Tick(tick) {
			for _, p := range k.pods.all() {
				if p.Spec.NodeName != "" && !started[p.Metadata.UID] {
					started[p.Metadata.UID] = true
					go (&worker{kubelet: k, pod: p}).run()
				}
			}
		}
	}()
	return k, nil
}

// find returns the pod of this name.
func (k *kubelet) find(namespace, name string) (pod, bool) {
	for _, p := range k.pods.all() {
		if p.Metadata.Namespace == namespace && p.Metadata.Name == name {
			return p, true
		}
	}
	return pod{}, false
}

// instance returns the running container of a pod, or nil.
func (k *kubelet) instance(namespace, name string) *instance {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	return k.running[podKey(namespace, name)]
}

// isUp says whether a pod's container runs and has become ready. An election does not change that.
func (k *kubelet) isUp(namespace, name string) bool {
	running := k.instance(namespace, name)
	return running != nil && (running.wasReady.Load() || running.probe())
}

// hold kills a pod's container, and starts none for the pod until the returned function is called.
func (k *kubelet) hold(namespace, name string) (release func()) {
	set := func(held bool) {
		k.mutex.Lock()
		defer k.mutex.Unlock()
		k.held[podKey(namespace, name)] = held
	}
	set(true)
	if running := k.instance(namespace, name); running != nil {
		k.goesDown(running)
		running.kill()
	}
	return func() { set(false) }
}

func (k *kubelet) isHeld(p metadata) bool {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	return k.held[podKey(p.Namespace, p.Name)]
}

func (k *kubelet) witness(namespace string, witness func(pod string)) {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	k.witnesses[namespace] = witness
}

func (k *kubelet) hasStarted(i *instance) {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	k.running[podKey(i.pod.Namespace, i.pod.Name)] = i
}

// goesDown notes that a container has ended or is about to get a signal. Only the first call counts.
func (k *kubelet) goesDown(i *instance) {
	key := podKey(i.pod.Namespace, i.pod.Name)
	k.mutex.Lock()
	isFirst, witness := k.running[key] == i, k.witnesses[i.pod.Namespace]
	if isFirst {
		delete(k.running, key)
	}
	k.mutex.Unlock()
	if isFirst && i.wasReady.Load() {
		witness(i.pod.Name)
	}
}
