package rolling

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

const (
	// The entries between two snapshots. A member that misses twice as many needs a snapshot.
	snapshotCount = 200
	// The key of a lease that is renewed from the beginning to the end.
	keptKey = "leases/kept"
)

// mixed is a cluster under load that always has a member of etcd and one of the server under test.
type mixed struct {
	*server.Cluster
	t            *testing.T
	tested, etcd string
	admin        *clientv3.Client
	load         *load
}

// operation is something that operators or faults do to a cluster.
type operation struct {
	name string
	run  func(*mixed)
}

var operations = []operation{
	{"leadership is transferred", func(m *mixed) { m.lead((m.leader() + 1 + rand.IntN(2)) % 3) }},
	{"the leader is killed", func(m *mixed) { m.restart(m.leader()) }},
	{"etcd gets a snapshot", func(m *mixed) { m.sendSnapshot(m.running(m.tested), m.running(m.etcd)) }},
	{"etcd sends a snapshot", func(m *mixed) { m.sendSnapshot(m.running(m.etcd), m.running(m.tested)) }},
	{"history is compacted", (*mixed).compact},
	{"a lease expires", (*mixed).expireLease},
	{"a learner replaces a member", (*mixed).replaceByLearner},
	{"a member changes its program", (*mixed).changeProgram},
	{"down to 3.6 and up again", (*mixed).downAndUp},
}

// TestAMixedClusterIsOperated runs each operation once. With MIXED_TIME it goes on for so long, in
// random order and with MIXED_PAUSE between two. All members must agree after each.
func TestAMixedClusterIsOperated(t *testing.T) {
	t.Setenv("ETCD_VERIFY", "all")
	m := startMixed(t)
	since, length := time.Now(), durationFrom(t, "MIXED_TIME", 0)
	order := slices.Clone(operations)
	for round := 1; round == 1 || time.Since(since) < length; round++ {
		for _, operation := range order {
			operation.run(m)
			hash := m.agree()
			fmt.Printf("%8v round %d, %s: %v, %d writes, %d failed, hash %d everywhere\n",
				time.Since(since).Round(time.Second), round, operation.name, m.programs(),
				m.load.answered.Load(), len(m.load.failures()), hash)
			time.Sleep(durationFrom(t, "MIXED_PAUSE", 0))
		}
		rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	}
}

func startMixed(t *testing.T) *mixed {
	tested, err := server.Binary()
	m := &mixed{t: t, tested: tested, etcd: server.Etcd(t)}
	m.must(err)
	m.Cluster = server.ClusterOf(t, []string{m.tested, m.etcd, m.tested},
		"--snapshot-count", fmt.Sprint(snapshotCount), "--snapshot-catchup-entries", "20")
	m.admin = m.ClientFor(t)
	renewals, err := m.admin.KeepAlive(t.Context(), m.attach(keptKey, 120))
	m.must(err)
	go func() {
		for range renewals {
		}
	}()
	m.load = begin(m.ClientFor(t), m.ClientFor(t), 200*time.Millisecond)
	t.Cleanup(func() { m.must(m.load.end()) })
	return m
}

func (m *mixed) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *mixed) programs() (names []string) {
	for _, member := range m.Members {
		names = append(names, filepath.Base(member.Program()))
	}
	return names
}

// places returns the places of the members that run a program.
func (m *mixed) places(program string) []int {
	return slices.DeleteFunc(rand.Perm(3), func(at int) bool { return m.Members[at].Program() != program })
}

// running returns the place of any member that runs a program.
func (m *mixed) running(program string) int { return m.places(program)[0] }

// ask repeats a call until it succeeds: after an operation the cluster may lack a leader.
func ask[T any](m *mixed, what string, call func() (T, error)) (response T) {
	m.t.Helper()
	server.Eventually(m.t, what, func() (err error) {
		response, err = call()
		return err
	})
	return response
}

// unless drops the error with which a repeated call says that an earlier one took effect.
func unless(err, done error) error {
	if errors.Is(err, done) {
		return nil
	}
	return err
}

func (m *mixed) status(at int) *clientv3.StatusResponse {
	return ask(m, "no status", func() (*clientv3.StatusResponse, error) {
		return m.admin.Status(briefly(m.t), m.Members[at].Endpoint())
	})
}

func (m *mixed) leader() int {
	return ask(m, "no leader", func() (int, error) {
		for at := range m.Members {
			if status := m.status(at); status.Leader == status.Header.MemberId {
				return at, nil
			}
		}
		return 0, errors.New("all members follow")
	})
}

// lead makes the member at a place the leader.
func (m *mixed) lead(at int) {
	server.Eventually(m.t, "leadership was not transferred", func() error {
		client, err := m.Members[m.leader()].Client()
		m.must(err)
		defer client.Close()
		_, err = client.MoveLeader(briefly(m.t), m.status(at).Header.MemberId)
		return err
	})
}

func (m *mixed) restart(at int) {
	m.must(m.Members[at].Kill())
	m.must(m.Members[at].Again())
}

var snapshotReceived = regexp.MustCompile(`(?m)^etcd_network_snapshot_receive_success\{.*\} [1-9]`)

// sendSnapshot keeps a member away until the log of the leader no longer has what it needs.
func (m *mixed) sendSnapshot(from, to int) {
	server.Eventually(m.t, "no snapshot was sent", func() error {
		m.lead(from)
		m.must(m.Members[to].Kill())
		for range 2 * snapshotCount {
			ask(m, "no write", func() (*clientv3.PutResponse, error) {
				return m.admin.Put(briefly(m.t), fmt.Sprint("missed/", rand.IntN(10_000)), fmt.Sprint(rand.Int()))
			})
		}
		m.must(m.Members[to].Again())
		response, err := http.Get("http://" + m.Members[to].Address() + "/metrics")
		m.must(err)
		defer response.Body.Close()
		page, err := io.ReadAll(response.Body)
		m.must(err)
		if !snapshotReceived.Match(page) {
			return errors.New("the member has caught up by the log")
		}
		return nil
	})
}

// compact deletes some keys, and drops the history that the watch has reported.
func (m *mixed) compact() {
	deleted := ask(m, "nothing was deleted", func() (*clientv3.DeleteResponse, error) {
		return m.admin.Delete(briefly(m.t), fmt.Sprint("missed/", rand.IntN(10)), clientv3.WithPrefix())
	})
	server.Eventually(m.t, "no compaction", func() error {
		watched := m.load.watched.Load()
		if watched <= deleted.Header.Revision {
			return fmt.Errorf("the watch is still at revision %d", watched)
		}
		_, err := m.admin.Compact(briefly(m.t), watched-1, clientv3.WithCompactPhysical())
		return err
	})
}

// attach writes a key with a new lease.
func (m *mixed) attach(key string, ttlSeconds int64) clientv3.LeaseID {
	return ask(m, "no lease", func() (clientv3.LeaseID, error) {
		lease, err := m.admin.Grant(briefly(m.t), ttlSeconds)
		if err != nil {
			return 0, err
		}
		_, err = m.admin.Put(briefly(m.t), key, "", clientv3.WithLease(lease.ID))
		return lease.ID, err
	})
}

func (m *mixed) exists(key string) bool {
	get := func() (*clientv3.GetResponse, error) { return m.admin.Get(briefly(m.t), key) }
	return ask(m, "no read", get).Count > 0
}

// expireLease lets a leader of one program end a lease that was granted under one of the other.
func (m *mixed) expireLease() {
	const key = "leases/short"
	leaders, first := [2]int{m.running(m.tested), m.running(m.etcd)}, rand.IntN(2)
	m.lead(leaders[first])
	m.attach(key, 2)
	m.lead(leaders[1-first])
	server.Eventually(m.t, "the lease has not expired", func() error {
		if m.exists(key) {
			return errors.New("its key exists")
		}
		return nil
	})
}

// replaceByLearner removes a follower, and adds an empty learner in its place.
func (m *mixed) replaceByLearner() {
	at := (m.leader() + 1 + rand.IntN(2)) % 3
	member, id := m.Members[at], m.status(at).Header.MemberId
	m.must(member.Stop())
	server.Eventually(m.t, "not removed", func() error {
		_, err := m.admin.MemberRemove(briefly(m.t), id)
		return unless(err, rpctypes.ErrMemberNotFound)
	})
	m.must(os.RemoveAll(member.DataFolder()))
	server.Eventually(m.t, "not added", func() error {
		_, err := m.admin.MemberAddAsLearner(briefly(m.t), []string{member.PeerURL()})
		return unless(err, rpctypes.ErrPeerURLExist)
	})
	// The learner asks any of the others for the members, so both must have applied the change.
	m.must(m.Members[(at+1)%3].WaitUntilReady())
	m.must(m.Members[(at+2)%3].WaitUntilReady())
	m.SetState(at, "existing")
	m.must(member.Launch())
	id = m.status(at).Header.MemberId
	server.Eventually(m.t, "not promoted", func() error {
		_, err := m.admin.MemberPromote(briefly(m.t), id)
		return unless(err, rpctypes.ErrMemberNotLearner)
	})
	m.must(member.WaitUntilReady())
}

// changeProgram starts the program that one member runs on the data of one of the other two.
func (m *mixed) changeProgram() {
	from, to := m.tested, m.etcd
	if len(m.places(from)) == 1 {
		from, to = to, from
	}
	replace(m.t, m.Members[m.running(from)], to, m.tested)
}

// downAndUp runs etcd 3.6 in the place of 3.7 for two snapshots.
func (m *mixed) downAndUp() {
	older := olderEtcd(m.t)
	downgrade(m.t, m.Cluster, m.admin)
	for _, at := range m.places(m.etcd) {
		replace(m.t, m.Members[at], older, m.tested)
	}
	m.sendSnapshot(m.running(m.tested), m.running(older))
	m.sendSnapshot(m.running(older), m.running(m.tested))
	m.agree()
	server.Eventually(m.t, "the downgrade goes on", func() error {
		_, err := m.admin.Downgrade(briefly(m.t), clientv3.DowngradeCancel, "")
		return unless(err, rpctypes.ErrNoInflightDowngrade)
	})
	for _, at := range m.places(older) {
		replace(m.t, m.Members[at], m.etcd, m.tested)
	}
	awaitVersion(m.t, m.Cluster, m.admin, "3.7.0")
}

// agree checks what must hold after each operation, and returns the hash of the keys.
func (m *mixed) agree() uint32 {
	if !m.exists(keptKey) {
		m.t.Fatal("a lease has ended although it was renewed")
	}
	list := func() (*clientv3.AlarmResponse, error) { return m.admin.AlarmList(briefly(m.t)) }
	if alarms := ask(m, "no list of alarms", list).Alarms; len(alarms) > 0 {
		m.t.Fatal("alarms: ", alarms)
	}
	return equalHash(m.t, m.Cluster, m.admin)
}
