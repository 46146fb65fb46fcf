// Package faults tests a cluster of real processes under faults, while clients use all of its
// members: kills, pauses, hanging disks, clock jumps, damaged disks, and a network of proxies that partitions,
// blocks one direction, delays and resets connections.
//
// The operations of the clients are recorded as a history for other checkers (docs/internals/histories.md).
// This package checks only that the members stay alive, that each of them serves at the end, and
// that all vote and have the same data.
package faults

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"tenet.test/interop/record"
	"tenet.test/interop/server"
)

const members = 3

// Config is the configuration of a round.
type Config struct {
	// Binaries are the programs of the three members.
	Binaries [members]string
	// Folder holds the data of the members. The caller removes it.
	Folder string
	Seed   uint64
	Time   time.Duration
	// NoLeases leaves leases out of the load (see record.Config).
	NoLeases bool
	// Damage adds faults of disks, which only Tenet heals.
	Damage bool
	Out    io.Writer
	Say    func(format string, args ...any)
}

// Round runs one cluster, from its first start to the comparison of its members.
func Round(config Config) (report record.Report, err error) {
	t := &injector{random: rand.New(rand.NewPCG(config.Seed, 7)), clocks: clockLibrary(), kinds: kinds}
	t.network = newNetwork(t.dialer)
	defer t.network.end()
	setup := server.Setup{Binaries: config.Binaries[:], Folder: config.Folder, Flags: t.flags(), Front: t.network.front}
	if config.Damage {
		t.kinds = slices.Concat(kinds, damaging)
		setup.Flags = append(setup.Flags, "--scrub-interval", "1s")
	}
	if t.clocks != "" {
		setup.Wrap = func(folder string) []string { return ownClock(t.clocks, folder) }
	}
	if t.cluster, err = server.NewCluster(setup); err != nil {
		return report, err
	}
	defer t.cluster.Close()
	for _, member := range t.cluster.Members {
		if err = setClock(member.Folder(), 0); err != nil {
			return report, err
		}
	}
	config.Say("seed %d, flags %v, clocks %t", config.Seed, setup.Flags, t.clocks != "")
	if err = t.cluster.Start(); err != nil {
		return report, err
	}
	report, err = record.Run(record.Config{
		Servers: t.cluster.Members, Seed: config.Seed, Operations: 1 << 40, Time: config.Time,
		Clients: 8 * members, Streams: members, Pause: 10 * time.Millisecond,
		NoLeases: config.NoLeases, Faults: t.inject, Out: config.Out, Say: config.Say,
	})
	if err == nil {
		err = agree(t.cluster)
	}
	if err != nil {
		for at, member := range t.cluster.Members {
			err = errors.Join(err, fmt.Errorf("the end of the log of member %d: %s", at, member.LogTail()))
		}
	}
	return report, err
}

// flags draws the flags of a round: the election timeout, and how soon a member that was down needs
// a snapshot.
func (t *injector) flags() []string {
	flags := [][]string{nil, {"--heartbeat-interval", "50", "--election-timeout", "500"}}[t.random.IntN(2)]
	snapshots := [][]string{
		nil,
		{"--snapshot-count", "1000", "--snapshot-catchup-entries", "100"},
		{"--snapshot-count", "100", "--snapshot-catchup-entries", "10"},
	}[t.random.IntN(3)]
	return append(slices.Clone(flags), snapshots...)
}

func three(binary string) []string {
	return slices.Repeat([]string{binary}, members)
}
