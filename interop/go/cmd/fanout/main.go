// Fanout measures how late the watchers of one key get their events with the official client.
//
//	go run ./cmd/fanout -endpoint 127.0.0.1:2379
//
// It overwrites the keys /fanout/watched and /fanout/other. Each client is a process of its own, as
// in a fleet, so that the kernel shares the processor among them. The report is JSON, with the names
// of `tenet bench`.
package main

import (
	"context"
	"encoding/binary"
	"encoding/gob"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	watchedKey = "/fanout/watched"
	otherKey   = "/fanout/other"
	valueBytes = 256
	// How long events may take after the last put was due.
	patience = time.Minute
)

var (
	endpoint = flag.String("endpoint", "", "host:port of the server")
	clients  = flag.Int("clients", 10, "processes that watch")
	watches  = flag.Int("watches", 100, "watches of each client")
	rate     = flag.Int("rate", 250, "puts of the watched key in a second")
	seconds  = flag.Int("seconds", 8, "duration of the puts")
	between  = flag.Bool("between", false, "put another key between two puts of the watched one")
	isClient = flag.Bool("client", false, "be one of the clients")
)

func main() {
	flag.Parse()
	if *endpoint == "" || min(*clients, *watches, *rate, *seconds) < 1 {
		fmt.Fprintln(os.Stderr, "fanout: give -endpoint, and no number below 1")
		os.Exit(2)
	}
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "fanout:", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(*seconds)*time.Second+patience)
	defer cancel()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}, DialTimeout: 10 * time.Second})
	if err != nil {
		return err
	}
	defer client.Close()
	if *isClient {
		return watch(ctx, client)
	}
	return measure(ctx, client)
}

// measure starts the clients, puts, and prints the report.
func measure(ctx context.Context, client *clientv3.Client) error {
	var reports []*gob.Decoder
	for range *clients {
		child := exec.Command(os.Args[0], append([]string{"-client"}, os.Args[1:]...)...)
		child.Stderr = os.Stderr
		output, err := child.StdoutPipe()
		if err = errors.Join(err, child.Start()); err != nil {
			return err
		}
		defer func() {
			_ = child.Process.Kill()
			_ = child.Wait()
		}()
		report := gob.NewDecoder(output)
		if err := report.Decode(new(bool)); err != nil {
			return fmt.Errorf("a client does not watch: %w", err)
		}
		reports = append(reports, report)
	}
	if err := put(ctx, client); err != nil {
		return err
	}
	var all []time.Duration
	for _, report := range reports {
		var some []time.Duration
		if err := report.Decode(&some); err != nil {
			return fmt.Errorf("a client has no report: %w", err)
		}
		all = append(all, some...)
	}
	slices.Sort(all)
	at := func(percent int) int64 { return all[len(all)*percent/100].Microseconds() }
	return json.NewEncoder(os.Stdout).Encode(map[string]any{
		"answers":    len(all),
		"latency_us": map[string]int64{"p50": at(50), "p99": at(99)},
	})
}

// put writes at a fixed rate, however slow the server is. A value begins with the time at which it was due.
func put(ctx context.Context, client *clientv3.Client) error {
	keys := []string{watchedKey}
	if *between {
		keys = append(keys, otherKey)
	}
	perSecond, start := *rate*len(keys), time.Now()
	return inParallel(perSecond*(*seconds), func(number int) error {
		due := start.Add(time.Duration(number) * time.Second / time.Duration(perSecond))
		time.Sleep(time.Until(due))
		value := make([]byte, valueBytes)
		binary.LittleEndian.PutUint64(value, uint64(due.UnixNano()))
		_, err := client.Put(ctx, keys[number%len(keys)], string(value))
		return err
	})
}

// watch is a client. It reports that its watches exist, and later the latency of each event.
func watch(ctx context.Context, client *clientv3.Client) error {
	channels := make([]clientv3.WatchChan, *watches)
	for number := range channels {
		channels[number] = client.Watch(ctx, watchedKey, clientv3.WithCreatedNotify())
		if first := <-channels[number]; !first.Created || first.Canceled {
			return errors.Join(errors.New("a watch was not created"), first.Err(), ctx.Err())
		}
	}
	report := gob.NewEncoder(os.Stdout)
	if err := report.Encode(true); err != nil {
		return err
	}
	latencies := make([][]time.Duration, *watches)
	err := inParallel(*watches, func(number int) (err error) {
		latencies[number], err = follow(channels[number], *rate*(*seconds))
		return err
	})
	if err != nil {
		return err
	}
	return report.Encode(slices.Concat(latencies...))
}

// follow returns the latencies of so many events, which must be successive versions of the key.
func follow(channel clientv3.WatchChan, events int) ([]time.Duration, error) {
	latencies := make([]time.Duration, 0, events)
	var version int64
	for response := range channel {
		now := time.Now()
		for _, event := range response.Events {
			if len(event.Kv.Value) != valueBytes || (version > 0 && event.Kv.Version != version+1) {
				return nil, fmt.Errorf("version %d with %d bytes follows version %d", event.Kv.Version, len(event.Kv.Value), version)
			}
			version = event.Kv.Version
			due := time.Unix(0, int64(binary.LittleEndian.Uint64(event.Kv.Value)))
			latencies = append(latencies, now.Sub(due))
		}
		if len(latencies) >= events {
			return latencies, nil
		}
	}
	return nil, fmt.Errorf("a watch ended after %d of %d events", len(latencies), events)
}

// inParallel runs so many jobs at once, until all are done or one has failed.
func inParallel(jobs int, job func(number int) error) error {
	results := make(chan error, jobs)
	for number := range jobs {
		go func() { results <- job(number) }()
	}
	for range jobs {
		if err := <-results; err != nil {
			return err
		}
	}
	return nil
}
