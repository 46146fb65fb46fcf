// Command faults injects faults into clusters of the server in SERVER and records the operations of
// their clients, in one history file for each cluster. A seed determines the faults and their
// times.
//
// With -mixed, one or two of the members are the real etcd in ETCD, which verifies its own
// invariants.
//
// With -interrupt it measures instead how long no write succeeds after something happens to the
// leader, repeated the given number of times, next to the real etcd in ETCD. It fails if that takes
// longer than accepted. With -missed it measures how long a member takes to catch up that was away
// while the given number of keys was written.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"tenet.test/interop/faults"
	"tenet.test/interop/server"
)

func main() {
	rounds := flag.Int("rounds", 4, "number of clusters, one after the other")
	length := flag.Duration("time", 25*time.Second, "how long faults are injected into each cluster")
	seed := flag.Uint64("seed", uint64(time.Now().Unix()), "seed of the first cluster; each later cluster uses the next number")
	out := flag.String("out", "histories", "the folder for the histories")
	mixed := flag.Bool("mixed", false, "run the real etcd as one or two of the members")
	interrupt := flag.Int("interrupt", 0, "measure interruptions instead, this many of each kind")
	missed := flag.Int("missed", 0, "measure a member's return instead, after this many keys were written without it")
	valueBytes := flag.Int("value-bytes", 300, "size of each value for -missed")
	wiped := flag.Bool("wiped", false, "with -missed, empty the member's disk, and wait until it votes")
	flag.Parse()
	var err error
	switch {
	case *interrupt > 0:
		err = measure(*interrupt)
	case *missed > 0 && *wiped:
		err = measureReturn(*missed, *valueBytes, []faults.Way{faults.ByRejoin})
	case *missed > 0:
		err = measureReturn(*missed, *valueBytes, []faults.Way{faults.BySnapshot, faults.ByLog})
	default:
		err = play(*rounds, *seed, *length, *out, *mixed)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "faults:", err)
		os.Exit(1)
	}
}

func play(rounds int, first uint64, length time.Duration, out string, mixed bool) error {
	for round := range rounds {
		seed := first + uint64(round)
		if err := run(seed, length, out, mixed); err != nil {
			return fmt.Errorf("%w\nto repeat the run: go run ./cmd/faults -rounds 1 -time %v -seed %d -mixed=%t",
				err, length, seed, mixed)
		}
	}
	return nil
}

// binaries returns the programs of the members of a round.
func binaries(seed uint64, mixed bool) (chosen [3]string, err error) {
	if !mixed {
		binary, err := server.Binary()
		return [3]string{binary, binary, binary}, err
	}
	tested, etcd, err := both()
	if err != nil {
		return chosen, err
	}
	chosen = [3]string{tested, etcd, tested}
	if seed%2 == 1 {
		chosen = [3]string{etcd, tested, etcd}
	}
	return chosen, os.Setenv("ETCD_VERIFY", "all")
}

func run(seed uint64, length time.Duration, out string, mixed bool) error {
	chosen, err := binaries(seed, mixed)
	if err != nil {
		return err
	}
	folder, err := os.MkdirTemp("", "faults")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	file, err := os.Create(filepath.Join(out, fmt.Sprintf("seed-%d.jsonl", seed)))
	if err != nil {
		return err
	}
	defer file.Close()
	// Without damage, other faults overlap more often.
	damage := !mixed && filepath.Base(chosen[0]) != "etcd" && seed%3 != 0
	report, err := faults.Round(faults.Config{
		Binaries: chosen, Folder: folder, Seed: seed, Time: length, NoLeases: mixed, Damage: damage, Out: file,
		Say: func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) },
	})
	if err != nil {
		return fmt.Errorf("%w\nthe members' data is kept in %s", err, folder)
	}
	text, err := json.Marshal(report)
	if err != nil {
		return err
	}
	fmt.Println(string(text))
	return os.RemoveAll(folder)
}
