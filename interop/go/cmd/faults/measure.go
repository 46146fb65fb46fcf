package main

import (
	"errors"
	"fmt"
	"os"

	"tenet.test/interop/faults"
	"tenet.test/interop/server"
)

// Default election timeout of a member, in milliseconds.
const electionMS = 1000

// measured is an interruption with the longest accepted gap.
type measured struct {
	interruption faults.Interruption
	acceptedMS   float64
	// parts divides the number of repetitions.
	parts int
}

// measure interrupts the leaders of both servers, and prints a line for each kind and server.
func measure(times int) error {
	tested, etcd, err := both()
	if err != nil {
		return err
	}
	var wrong error
	fmt.Printf("%-24s %-6s %10s %10s   without a successful write\n", "", "", "median ms", "worst ms")
	for _, one := range []measured{
		{faults.Nothing(), 100, 2},
		{faults.Killed(), 150, 1},
		{faults.Paused(), 4 * electionMS, 4},
		{faults.Hung(), 4 * electionMS, 4},
		{faults.HandedOver(), 100, 2},
		{faults.Stopped(), 100, 2},
	} {
		if _, err := one.of("etcd", etcd, times); err != nil {
			// If etcd does not survive the interruption, there is nothing to compare with.
			fmt.Println("  etcd:", err)
		}
		gaps, err := one.of("tested", tested, times)
		if err != nil {
			wrong = errors.Join(wrong, err)
			continue
		}
		if gaps.Worst > one.acceptedMS {
			wrong = errors.Join(wrong, fmt.Errorf("%s: accepted are %.0f ms", one.interruption.Name, one.acceptedMS))
		}
	}
	return wrong
}

func both() (tested, etcd string, err error) {
	if tested, err = server.Binary(); err != nil {
		return "", "", err
	}
	if etcd = os.Getenv("ETCD"); etcd == "" {
		return "", "", errors.New("ETCD is not set: set it to the path of the real etcd")
	}
	return tested, etcd, nil
}

// measureReturn measures how a member of each server catches up in each way.
func measureReturn(missed, valueBytes int, ways []faults.Way) error {
	tested, etcd, err := both()
	if err != nil {
		return err
	}
	fmt.Printf("catching up after %d missed writes of %d B\n", missed, valueBytes)
	var wrong error
	for _, how := range ways {
		for _, one := range [][2]string{{"etcd", etcd}, {"tested", tested}} {
			if how == faults.ByRejoin && one[1] == etcd {
				continue
			}
			found, err := faults.ComeBack(one[1], missed, valueBytes, how)
			if err != nil {
				// If one server fails to return, the other may still succeed.
				wrong = errors.Join(wrong, fmt.Errorf("%s, %s: %w", one[0], how, err))
				continue
			}
			fmt.Printf("%-12s %-6s %6.1f s, %5d MiB; puts meanwhile: median %.1f ms, p99.9 %.1f ms, %d failed\n",
				how, one[0], found.Seconds, found.MemoryMiB, found.PutMedian, found.PutWorst, found.PutsFailed)
		}
	}
	return wrong
}

func (m measured) of(name, binary string, times int) (faults.Gaps, error) {
	gaps, err := faults.Measure(binary, m.interruption, max(1, times/m.parts))
	if err == nil {
		fmt.Printf("%-24s %-6s %10.1f %10.1f   %d times\n", m.interruption.Name, name, gaps.Median, gaps.Worst, len(gaps.All))
	}
	return gaps, err
}
