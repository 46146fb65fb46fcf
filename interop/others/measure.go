package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

type result struct {
	Scenario string `json:"scenario"`
	Report   report `json:"report"`
}

// A report has the field names of `tenet bench --json`.
type report struct {
	Answers    int                `json:"answers"`
	Throughput float64            `json:"throughput_per_s"`
	ServerCPU  float64            `json:"server_cpu_us_per_answer"`
	Latency    map[string]int64   `json:"latency_us"`
	Findings   map[string]float64 `json:"findings"`
}

// warmUpPasses is above one because a JVM discards compiled code when a new kind of call comes.
const warmUpPasses = 3

func measureAll(ctx context.Context, c *cluster, warmUp, duration time.Duration) ([]result, error) {
	scenarios, err := prepare(ctx, c.connections)
	if err != nil {
		return nil, err
	}
	steps := slices.Repeat(scenarios, warmUpPasses)
	end := time.Now()
	for _, s := range steps {
		end = end.Add(warmUp / time.Duration(len(steps)))
		if _, err := s.load(ctx, end); err != nil {
			return nil, fmt.Errorf("warm-up of %s: %w", s.name, err)
		}
	}
	var results []result
	for _, s := range scenarios {
		report, err := measure(ctx, c, s.load, duration)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.name, err)
		}
		results = append(results, result{s.name, report})
	}
	return results, nil
}

func measure(ctx context.Context, c *cluster, run load, duration time.Duration) (report, error) {
	// Background work that is left from the scenario before falls into this time.
	if _, err := run(ctx, time.Now().Add(duration/8)); err != nil {
		return report{}, err
	}
	before, began := usageOf(c), time.Now()
	latencies, err := run(ctx, began.Add(duration))
	if err != nil {
		return report{}, err
	}
	elapsed, after := time.Since(began).Seconds(), usageOf(c)
	findings := map[string]float64{
		"generator_busy_percent": 100 * (after.generator - before.generator) / elapsed,
	}
	if after.jit > 0 {
		findings["jit_busy_percent"] = 100 * (after.jit - before.jit) / elapsed
	}
	slices.Sort(latencies)
	count := len(latencies)
	return report{
		Answers:    count,
		Throughput: float64(count) / elapsed,
		ServerCPU:  1e6 * (after.servers - before.servers) / float64(count),
		Latency: map[string]int64{
			"p50": latencies[count/2].Microseconds(),
			"p99": latencies[count*99/100].Microseconds(),
		},
		Findings: findings,
	}, nil
}

// usage is CPU time so far, in seconds. That of a JVM's compilers is part of that of the servers,
// and shows whether the warm-up was long enough.
type usage struct {
	servers, jit, generator float64
}

func usageOf(c *cluster) (u usage) {
	_, u.generator = readStat("/proc/self/stat")
	for _, process := range c.processes {
		_, seconds := readStat(fmt.Sprintf("/proc/%d/stat", process.Pid))
		u.servers += seconds
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", process.Pid))
		for _, thread := range threads {
			if name, seconds := readStat(thread); strings.Contains(name, " Compiler") {
				u.jit += seconds
			}
		}
	}
	return u
}

// readStat returns the name and CPU time of a process or thread, or nothing if it has ended.
func readStat(path string) (name string, seconds float64) {
	// The places after the name, and the unit, as in proc_pid_stat(5).
	const utime, stime, ticksPerSecond = 11, 12, 100
	raw, err := os.ReadFile(path)
	if err != nil {
		return "", 0
	}
	text := string(raw)
	from, to := strings.Index(text, "("), strings.LastIndex(text, ")")
	fields := strings.Fields(text[to+1:])
	user, _ := strconv.ParseFloat(fields[utime], 64)
	system, _ := strconv.ParseFloat(fields[stime], 64)
	return text[from+1 : to], (user + system) / ticksPerSecond
}
