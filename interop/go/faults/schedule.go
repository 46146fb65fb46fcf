package faults

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"time"

	"tenet.test/interop/record"
	"tenet.test/interop/server"
)

const (
	// The longest time between the beginnings of two faults, and the longest fault. Elections and
	// requests can time out within either.
	gapMax, lastMax = 1500 * time.Millisecond, 4 * time.Second
	// The longest delay of a link in one direction.
	delayMax = 150 * time.Millisecond
	// The farthest jump of a wall clock in either direction.
	jumpMax = 48 * time.Hour
)

// kind is a kind of fault, with its beginning and its end.
type kind struct {
	name string
	// weight is its relative frequency.
	weight int
	// network marks faults that need the network for themselves. The others need only their member.
	network bool
	// damages marks faults that damage a disk, and alone those that no other may overlap.
	damages, alone bool
	begin          func(t *injector, at int, last time.Duration) error
	end            func(t *injector, at int) error
}

var kinds = []kind{
	{name: "kill", weight: 4, begin: (*injector).kill, end: (*injector).start},
	{name: "stop", weight: 3, begin: (*injector).stop, end: (*injector).goOn},
	{name: "hang the disk", weight: 2, begin: (*injector).hang, end: (*injector).release},
	{name: "set the clock", weight: 2, begin: (*injector).jump},
	{name: "hand over", weight: 2, begin: (*injector).handOver},
	{name: "isolate", weight: 3, network: true, begin: cutting(func(from, to, at int) bool { return from == at || to == at }), end: (*injector).mend},
	{name: "mute", weight: 2, network: true, begin: cutting(func(from, _, at int) bool { return from == at }), end: (*injector).mend},
	{name: "deafen", weight: 2, network: true, begin: cutting(func(_, to, at int) bool { return to == at }), end: (*injector).mend},
	// The other two members reach each other only through this one.
	{name: "bridge", weight: 2, network: true, begin: cutting(func(from, to, at int) bool { return from != at && to != at }), end: (*injector).mend},
	{name: "cut everything", weight: 1, network: true, begin: cutting(func(int, int, int) bool { return true }), end: (*injector).mend},
	{name: "slow down", weight: 2, network: true, begin: (*injector).slow, end: (*injector).mend},
	{name: "reset", weight: 1, network: true, begin: func(t *injector, _ int, _ time.Duration) error { t.network.reset(); return nil }},
}

// injector injects the faults of one round.
type injector struct {
	run     *record.Recorder
	cluster *server.Cluster
	network *network
	// clocks is the path of the library that gives members their own clocks, if it is installed.
	clocks string
	random *rand.Rand
	disks  [members]*disk
	// kinds are the faults of this round, and damaged the places of those that have hit a disk.
	kinds   []kind
	damaged []int

	lock sync.Mutex
	// busy marks members with a running fault. The last place stands for the network.
	busy [members + 1]bool
}

// inject begins one fault after another until the time is over, and waits until all have ended. The
// seed alone determines the faults, but not their effects.
func (t *injector) inject(run *record.Recorder) error {
	t.run = run
	weights := t.weights()
	failures := make(chan error, 1)
	var under sync.WaitGroup
	for run.Left() > lastMax && run.Sleep(between(t.random, 0, gapMax)) && len(failures) == 0 {
		kind, at, last := t.draw(weights), t.random.IntN(members), between(t.random, gapMax/5, lastMax)
		if aimed := t.random.IntN(2) == 0; aimed {
			at = leader(t.cluster, at)
		}
		if kind.damages && len(t.damaged) == damagesMax {
			continue
		}
		if kind.damages && len(t.damaged) > 0 {
			at = t.damaged[0]
		}
		if kind.alone {
			under.Wait()
		}
		place := at
		if kind.network {
			place = members
		}
		if !t.take(place) {
			continue
		}
		if kind.damages {
			t.damaged = append(t.damaged, at)
		}
		under.Go(func() {
			defer t.leave(place)
			if err := t.injectOne(kind, at, last); err != nil {
				select {
				case failures <- fmt.Errorf("%s, member %d: %w", kind.name, at, err):
				default:
				}
			}
		})
		if kind.alone {
			under.Wait()
		}
	}
	under.Wait()
	select {
	case err := <-failures:
		return err
	default:
		return t.cluster.WaitUntilReady()
	}
}

func (t *injector) injectOne(kind kind, at int, last time.Duration) error {
	t.run.Note(kind.name)
	if err := kind.begin(t, at, last); err != nil || kind.end == nil {
		return err
	}
	t.run.Sleep(last)
	return kind.end(t, at)
}

// weights draws the frequencies of a round: it leaves some kinds out and prefers others, so that
// rounds differ (swarm testing, Groce et al. 2012).
func (t *injector) weights() []int {
	weights := make([]int, len(t.kinds))
	for i, kind := range t.kinds {
		weights[i] = kind.weight * []int{0, 1, 1, 3}[t.random.IntN(4)]
		if kind.name == "set the clock" && t.clocks == "" {
			weights[i] = 0
		}
	}
	weights[0] = max(1, weights[0])
	return weights
}

func (t *injector) draw(weights []int) kind {
	total := 0
	for _, weight := range weights {
		total += weight
	}
	drawn := t.random.IntN(total)
	for i, weight := range weights {
		if drawn < weight {
			return t.kinds[i]
		}
		drawn -= weight
	}
	panic("the drawn number exceeds the total weight")
}

// dialer returns the member that opened a connection.
func (t *injector) dialer(conn net.Conn) (int, bool) {
	var processes []int
	for _, member := range t.cluster.Members {
		processes = append(processes, member.ProcessID())
	}
	return dialer(conn, processes)
}

func (t *injector) take(place int) bool {
	t.lock.Lock()
	defer t.lock.Unlock()
	free := !t.busy[place]
	t.busy[place] = true
	return free
}

func (t *injector) leave(place int) {
	t.lock.Lock()
	defer t.lock.Unlock()
	t.busy[place] = false
}

func (t *injector) kill(at int, _ time.Duration) error {
	t.run.Shut(at)
	return t.cluster.Members[at].Kill()
}

func (t *injector) start(at int) error {
	defer t.run.Open(at)
	return t.cluster.Members[at].Launch()
}

func (t *injector) stop(at int, _ time.Duration) error {
	return syscall.Kill(t.cluster.Members[at].ProcessID(), syscall.SIGSTOP)
}

func (t *injector) goOn(at int) error {
	return syscall.Kill(t.cluster.Members[at].ProcessID(), syscall.SIGCONT)
}

func (t *injector) hang(at int, last time.Duration) (err error) {
	t.disks[at], err = hang(t.cluster.Members[at].ProcessID(), 2*last)
	return err
}

func (t *injector) release(at int) error { return t.disks[at].release() }

func (t *injector) jump(at int, last time.Duration) error {
	by := jumpMax * (2*last - lastMax) / lastMax
	return setClock(t.cluster.Members[at].Folder(), by)
}

// handOver ignores errors: there may be no leader, or the successor may not be ready.
func (t *injector) handOver(at int, _ time.Duration) error {
	_ = moveLeader(t.cluster, at)
	return nil
}

func cutting(cut func(from, to, at int) bool) func(*injector, int, time.Duration) error {
	return func(t *injector, at int, _ time.Duration) error {
		t.network.shape(func(from, to int) link { return link{cut: cut(from, to, at)} })
		return nil
	}
}

// slow gives each direction of each link its own delay, in proportion to the duration of the fault.
func (t *injector) slow(at int, last time.Duration) error {
	t.network.shape(func(from, to int) link {
		share := time.Duration(1+(from*members+to+at)%4) * last / (4 * lastMax / time.Microsecond)
		return link{delay: delayMax * share / time.Microsecond}
	})
	return nil
}

func (t *injector) mend(int) error {
	t.network.shape(func(int, int) link { return link{} })
	return nil
}

func between(random *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(random.Int64N(int64(most-least)))
}
