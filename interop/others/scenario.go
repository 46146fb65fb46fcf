package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	keyCount    = 1000
	valueBytes  = 256
	manyClients = 1000
	watchedKey  = "watched"
)

// value is what each key but the watched one holds.
var value = randomValue()

// A load runs until the given time, and returns the latency of each operation. Any failed
// operation fails the load.
type load func(ctx context.Context, end time.Time) ([]time.Duration, error)

type scenario struct {
	name string
	load load
}

type operation func(ctx context.Context, conn connection, key string) error

// prepare writes the keys, registers the watches, and returns the scenarios that the store has.
func prepare(ctx context.Context, conns []connection) ([]scenario, error) {
	keys := make([]string, keyCount)
	var group errgroup.Group
	for i := range keys {
		keys[i] = fmt.Sprintf("%08d", i)
		group.Go(func() error { return put(ctx, conns[i%len(conns)], keys[i]) })
	}
	if err := group.Wait(); err != nil {
		return nil, fmt.Errorf("writing the keys: %w", err)
	}
	events, err := watchOnAll(ctx, conns)
	if err != nil {
		return nil, fmt.Errorf("registering the watches: %w", err)
	}
	scenarios := []scenario{
		{"put, 1 client", clients(1, conns[:memberCount], keys, put)},
		{"put, 1,000 clients", clients(manyClients, conns, keys, put)},
		{fmt.Sprintf("event, %d watchers of one key", len(conns)), fanOut(conns, events)},
		{"get, may be stale, 1,000 clients", clients(manyClients, conns, keys, get)},
	}
	if _, ok := conns[0].(currentReader); ok {
		current := clients(manyClients, conns, keys, getCurrent)
		scenarios = append(scenarios, scenario{"get, current, 1,000 clients", current})
	}
	return scenarios, nil
}

// clients make one call at a time each. They use the connections in turn, so that the result does
// not depend on which member is the leader.
func clients(count int, conns []connection, keys []string, call operation) load {
	return func(ctx context.Context, end time.Time) ([]time.Duration, error) {
		latencies := make([][]time.Duration, count)
		var group errgroup.Group
		for client := range count {
			group.Go(func() error {
				for turn := client; ctx.Err() == nil; turn++ {
					began := time.Now()
					if err := call(ctx, conns[turn%len(conns)], keys[mathrand.N(len(keys))]); err != nil {
						return err
					}
					latencies[client] = append(latencies[client], time.Since(began))
					if time.Now().After(end) {
						break
					}
				}
				return ctx.Err()
			})
		}
		err := group.Wait()
		return slices.Concat(latencies...), err
	}
}

// An event is the arrival of a value at one watcher, or the end of its watch.
type event struct {
	value   []byte
	arrived time.Time
	err     error
}

// fanOut puts the next value once all watchers have the last. ZooKeeper would skip values
// otherwise, and so do less work than the others.
func fanOut(conns []connection, events <-chan event) load {
	return func(ctx context.Context, end time.Time) ([]time.Duration, error) {
		var latencies []time.Duration
		for turn := 0; turn == 0 || time.Now().Before(end); turn++ {
			sent, began := randomValue(), time.Now()
			if err := conns[turn%len(conns)].put(ctx, watchedKey, sent); err != nil {
				return nil, err
			}
			for range conns {
				event := <-events
				if err := expect(sent, event.value, event.err); err != nil {
					return nil, err
				}
				latencies = append(latencies, event.arrived.Sub(began))
			}
		}
		return latencies, nil
	}
}

// watchOnAll starts one watcher on each connection. ZooKeeper would merge several into one.
func watchOnAll(ctx context.Context, conns []connection) (<-chan event, error) {
	events := make(chan event, len(conns))
	for _, conn := range conns {
		next, err := conn.watch(ctx, watchedKey)
		if err != nil {
			return nil, err
		}
		go func() {
			for {
				got, err := next()
				events <- event{got, time.Now(), err}
				if err != nil {
					return
				}
			}
		}()
	}
	return events, nil
}

func put(ctx context.Context, conn connection, key string) error {
	return conn.put(ctx, key, value)
}

func get(ctx context.Context, conn connection, key string) error {
	got, err := conn.get(ctx, key)
	return expect(value, got, err)
}

func getCurrent(ctx context.Context, conn connection, key string) error {
	got, err := conn.(currentReader).getCurrent(ctx, key)
	return expect(value, got, err)
}

func expect(want, got []byte, err error) error {
	if err == nil && !bytes.Equal(want, got) {
		return fmt.Errorf("got a value that begins with %.8x instead of %.8x", got, want)
	}
	return err
}

func randomValue() []byte {
	random := make([]byte, valueBytes)
	rand.Read(random)
	return random
}
