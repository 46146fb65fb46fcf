// A client of the apiserver, with the few fields of its objects that the stand-ins read.

package chart

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"
)

// object is a JSON object to send.
type object = map[string]any

type metadata struct {
	Name, Namespace, UID       string
	Labels, Annotations        map[string]string
	DeletionTimestamp          string
	DeletionGracePeriodSeconds int
}

type pod struct {
	Metadata metadata
	Spec     struct {
		NodeName, RestartPolicy    string
		InitContainers, Containers []container
		Volumes                    []volume
		SecurityContext            struct {
			RunAsUser, RunAsGroup, FSGroup int
			FSGroupChangePolicy            string
		}
	}
}

type container struct {
	Name, Image   string
	Command, Args []string
	Env           []variable
	Ports         []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts   []struct{ Name, MountPath string }
	ReadinessProbe *struct{ HTTPGet struct{ Path, Port string } }
	Lifecycle      struct {
		PreStop struct{ Exec struct{ Command []string } }
	}
}

type variable struct {
	Name, Value string
	ValueFrom   struct {
		FieldRef                      struct{ FieldPath string }
		ConfigMapKeyRef, SecretKeyRef *struct {
			Name, Key string
			Optional  bool
		}
	}
}

type volume struct {
	Name                  string
	PersistentVolumeClaim *struct{ ClaimName string }
	ConfigMap             *struct{ Name string }
	Secret                *struct{ SecretName string }
	EmptyDir              *struct{}
}

type claim struct {
	Metadata metadata
	Spec     struct {
		VolumeName string
		Resources  struct{ Requests object }
	}
}

type apiClient struct {
	http  *http.Client
	token string
}

// path returns the path of an object of the core API in a namespace.
func path(namespace, kinds, name string) string {
	return fmt.Sprintf("/api/v1/namespaces/%s/%s/%s", namespace, kinds, name)
}

// statusError is a response that is no success.
type statusError struct {
	code int
	text string
}

func (e *statusError) Error() string { return e.text }

func (a *apiClient) open(method, path string, body any) (io.ReadCloser, error) {
	var content bytes.Buffer
	if body != nil {
		check(json.NewEncoder(&content).Encode(body))
	}
	request, err := http.NewRequest(method, apiserverURL+path, &content)
	check(err)
	request.Header.Set("Authorization", "Bearer "+a.token)
	request.Header.Set("Content-Type", "application/json")
	if method == "PATCH" {
		request.Header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	response, err := a.http.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= 300 {
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return nil, &statusError{response.StatusCode, fmt.Sprintf("%s %s: %s", method, path, text)}
	}
	return response.Body, nil
}

// call sends a request, and decodes the response into result unless that is nil.
func (a *apiClient) call(method, path string, body, result any) error {
	content, err := a.open(method, path, body)
	if err != nil {
		return err
	}
	defer content.Close()
	if result == nil {
		return nil
	}
	return json.NewDecoder(content).Decode(result)
}

// mirror holds all objects of one kind, by their UIDs, and follows their changes.
type mirror[T any] struct {
	mutex   sync.Mutex
	objects map[string]T
}

// follow mirrors the objects at a path. The apiserver ends a watch only after the tests.
func follow[T any](path string) *mirror[T] {
	m := &mirror[T]{objects: map[string]T{}}
	var events io.ReadCloser
	check(retry(func() (err error) {
		events, err = api.open("GET", path+"?watch=true&resourceVersion=0&timeoutSeconds=3600", nil)
		return err
	}))
	go func() {
		for decoder := json.NewDecoder(events); ; {
			var event struct {
				Type   string
				Object json.RawMessage
			}
			if err := decoder.Decode(&event); err != nil || event.Type == "ERROR" {
				check(fmt.Errorf("the watch of %s has ended: %v %s", path, err, event.Object))
			}
			m.apply(event.Type, event.Object)
		}
	}()
	return m
}

func (m *mirror[T]) apply(change string, content []byte) {
	var head struct{ Metadata metadata }
	var whole T
	check(json.Unmarshal(content, &head))
	check(json.Unmarshal(content, &whole))
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.objects[head.Metadata.UID] = whole
	if change == "DELETED" {
		delete(m.objects, head.Metadata.UID)
	}
}

func (m *mirror[T]) all() []T {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	return slices.Collect(maps.Values(m.objects))
}

func (m *mirror[T]) get(uid string) (T, bool) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	found, ok := m.objects[uid]
	return found, ok
}

// tick is how often the stand-ins look at their mirrors.
const tick = 100 * time.Millisecond
