// Command requests sends random requests of every method to two servers, and compares their
// responses and the resulting state. It prints how often each method was called with which result,
// and the first difference with a short list of requests that reproduces it. The exit code is 0
// only if there is no difference and both servers are still alive.
//
// With -json, calls are made with JSON over HTTP, in all forms that etcd accepts, and responses must
// have the same bytes except for values that differ between two servers.
//
// With -planted it checks that the comparison detects mistakes: each mistake is planted into the
// responses of the tested server, and must be found within the time of a run.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"tenet.test/interop/diff"
	"tenet.test/interop/requests"
	"tenet.test/interop/stall"
)

var (
	reference = flag.String("reference", "", "the reference server: the real etcd")
	tested    = flag.String("tested", "", "the server under test")
	seed      = flag.Uint64("seed", uint64(time.Now().UnixNano()), "seed of the first round")
	steps     = flag.Int("steps", 1000, "number of requests in a round; each round starts new servers")
	length    = flag.Duration("time", time.Minute, "how long new rounds are started; longer while a method has not been asked")
	atOnce    = flag.Int("at-once", 4, "number of concurrent rounds")
	only      = flag.Bool("only", false, "run only the round of the seed")
	without   = flag.String("without", "", "methods to leave out, separated by commas")
	shrink    = flag.Bool("shrink", true, "search for the fewest requests that reproduce a difference")
	asJSON    = flag.Bool("json", false, "make calls with JSON if there is a path for it")
	planted   = flag.String("planted", "", "the name of a mistake to plant, or all")
)

// lastShown is the number of requests that are shown with a difference, before the search for the
// shortest list.
const lastShown = 5

// overtime is the factor by which a run may be longer while a method has not been asked.
const overtime = 3

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "requests:", err)
		os.Exit(1)
	}
}

func run() error {
	for _, path := range []*string{reference, tested} {
		if *path == "" {
			return errors.New("-reference and -tested are required")
		}
		absolute, err := filepath.Abs(*path)
		if err != nil {
			return err
		}
		*path = absolute
	}
	folder, err := os.MkdirTemp("", "requests")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	config := requests.Config{Reference: *reference, Tested: *tested, Folder: folder, Seed: *seed, Steps: *steps,
		Without: strings.Split(*without, ","), JSON: *asJSON}
	if *planted == "all" {
		return plantAll(config)
	}
	config.Planted, config.Counts = *planted, &requests.Counts{}
	fmt.Printf("seed %d\n", *seed)
	began := time.Now()
	found, config, err := rounds(config)
	if err != nil {
		return fmt.Errorf("%w\nrepeat with -only -seed %d -steps %d", err, config.Seed, *steps)
	}
	if found != nil {
		return report(config, found)
	}
	config.Counts.Print(os.Stdout)
	fmt.Printf("seed %d: %d requests in %v, no difference\n", *seed, config.Counts.All(), time.Since(began).Round(time.Second))
	if missing := config.Counts.Missing(config.Without); len(missing) > 0 && !*only {
		return fmt.Errorf("never asked: %v", missing)
	}
	return nil
}

// rounds plays rounds concurrently until the time is over or there is a difference, which it
// returns with the configuration of its round.
func rounds(config requests.Config) (*requests.Difference, requests.Config, error) {
	if *only {
		found, err := requests.Run(context.Background(), config)
		return found, config, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var mu sync.Mutex
	var found *requests.Difference
	var failed error
	of := config
	next, first := config.Seed, time.Now()
	stalls, err := stall.Watch(config.Folder)
	if err != nil {
		return nil, config, err
	}
	defer stalls.Close()
	take := func() (requests.Config, bool) {
		mu.Lock()
		defer mu.Unlock()
		mine := config
		mine.Seed = next
		next++
		// The few rounds of a short run can all miss a rare method.
		isLacking := config.Planted == "" && len(config.Counts.Missing(config.Without)) > 0
		goesOn := time.Since(first) < *length || isLacking && time.Since(first) < overtime**length
		return mine, found == nil && failed == nil && goesOn
	}
	var all sync.WaitGroup
	for range *atOnce {
		all.Go(func() {
			for mine, ok := take(); ok; mine, ok = take() {
				began := time.Now()
				difference, err := requests.Run(ctx, mine)
				if errors.Is(err, requests.ErrReferenceEnded) ||
					difference != nil && stalls.Explains(difference.Reference, difference.Tested, began, time.Now()) {
					continue
				}
				mu.Lock()
				if found == nil && failed == nil && (difference != nil || err != nil) {
					found, failed, of = difference, err, mine
					cancel()
				}
				mu.Unlock()
			}
		})
	}
	all.Wait()
	return found, of, failed
}

func report(config requests.Config, found *requests.Difference) error {
	again := fmt.Sprintf("repeat with -only -seed %d -steps %d -json=%t", config.Seed, config.Steps, config.JSON)
	// The end of the output is what is kept of a failed check.
	again = diff.Apart(found.Reference, found.Tested) + "\n" + again
	lines := found.Steps()
	fmt.Printf("a difference after %d requests, the last of which were\n%s\nreference: %s\ntested:    %s\n",
		len(lines), strings.Join(lines[max(0, len(lines)-lastShown):], "\n"), found.Reference, found.Tested)
	if !*shrink {
		return fmt.Errorf("a difference; %s", again)
	}
	short := requests.Shrink(context.Background(), config, found)
	if short == nil {
		return fmt.Errorf("the difference does not occur when the same requests are sent again; %s", again)
	}
	fmt.Println("\nthe shortest list that reproduces it:")
	for _, line := range short.Steps() {
		fmt.Println(line)
	}
	fmt.Printf("reference: %s\ntested:    %s\n", short.Reference, short.Tested)
	return fmt.Errorf("a difference; %s", again)
}

// plantAll plants each mistake in turn.
func plantAll(config requests.Config) error {
	missed := 0
	for _, name := range requests.Mistakes(config.JSON) {
		planting := config
		planting.Planted, planting.Counts = name, &requests.Counts{}
		found, _, err := rounds(planting)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", name, err)
		case found == nil:
			missed++
			fmt.Printf("NOT FOUND in %d requests: %s\n", planting.Counts.All(), name)
		default:
			fmt.Printf("found after %6d requests: %s\n", planting.Counts.All(), name)
		}
	}
	if missed > 0 {
		return fmt.Errorf("%d planted mistakes were not found", missed)
	}
	return nil
}
