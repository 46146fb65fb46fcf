// A client that writes through the release's service all the time, and remembers what was acknowledged.

package chart

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	writerPrefix = "written/"
	writePause   = 100 * time.Millisecond
)

type writer struct {
	release *release
	mutex   sync.Mutex
	// acknowledged has the revision of each key.
	acknowledged map[string]int64
	lastError    error
}

func startWriter(r *release) *writer {
	w := &writer{release: r, acknowledged: map[string]int64{}}
	ctx := r.t.Context()
	go func() {
		for n := 0; ctx.Err() == nil; time.Sleep(writePause) {
			// A new client looks the service up again.
			client, err := r.connect(r.service())
			if err == nil {
				for ; err == nil; time.Sleep(writePause) {
					n++
					err = w.write(ctx, client, fmt.Sprint(writerPrefix, n))
				}
				client.Close()
			}
			w.mutex.Lock()
			w.lastError = err
			w.mutex.Unlock()
		}
	}()
	return w
}

func (w *writer) write(ctx context.Context, client *clientv3.Client, key string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	response, err := client.Put(ctx, key, key)
	if err != nil {
		return err
	}
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.acknowledged[key] = response.Header.Revision
	return nil
}

func (w *writer) state() (map[string]int64, error) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	return maps.Clone(w.acknowledged), w.lastError
}

// goesOn waits for more writes to succeed, and returns all that have.
func (w *writer) goesOn() (acknowledged map[string]int64) {
	w.release.t.Helper()
	before, _ := w.state()
	w.release.must(retry(func() (err error) {
		if acknowledged, err = w.state(); len(acknowledged) < len(before)+3 {
			return fmt.Errorf("writes have stopped: %v", err)
		}
		return nil
	}))
	return acknowledged
}

// forgetAllBut accepts the loss of all other writes so far.
func (w *writer) forgetAllBut(kept map[string]int64) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.acknowledged = maps.Clone(kept)
}

// verify ends the test if a member lacks one of these writes. It returns an error if it cannot read.
func (w *writer) verify(ctx context.Context, client *clientv3.Client, acknowledged map[string]int64) error {
	response, err := client.Get(ctx, writerPrefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	missing := maps.Clone(acknowledged)
	for _, kv := range response.Kvs {
		if key := string(kv.Key); string(kv.Value) == key && kv.ModRevision == missing[key] {
			delete(missing, key)
		}
	}
	if len(missing) > 0 {
		w.release.t.Fatalf("%v lacks %d of %d acknowledged writes", client.Endpoints(), len(missing), len(acknowledged))
	}
	return nil
}
