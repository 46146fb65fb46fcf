package capped

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// spareTicks keeps a comparison of short CPU times from depending on their rounding.
const spareTicks = 20

func TestAGrantCostsTheSameInALargeRole(t *testing.T) {
	s := start(t)
	auth := pb.NewAuthClient(s.connection)
	ok(t)(auth.RoleAdd(within(t), &pb.AuthRoleAddRequest{Name: "role"}))
	ok(t)(auth.UserAdd(within(t), &pb.AuthUserAddRequest{Name: "user", Password: "secret"}))
	ok(t)(auth.UserGrantRole(within(t), &pb.AuthUserGrantRoleRequest{User: "user", Role: "role"}))
	grant := func(from, count int) int {
		return s.work(func() {
			each(t, count, func(ctx context.Context, n int) (any, error) {
				permission := &authpb.Permission{Key: fmt.Appendf(nil, "%d", (from+n)*7919%100_003)}
				return auth.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: "role", Perm: permission})
			})
		})
	}
	first := grant(0, 1_000)
	all := first + grant(1_000, 9_000)
	t.Logf("CPU for 1,000 permissions: %d0 ms; for 10,000: %d0 ms", first, all)
	if all > 30*first+spareTicks {
		t.Error("ten times the permissions cost more than thirty times as much")
	}
}

func TestUnreadWatchesSoonCostAWriteNothing(t *testing.T) {
	const watches = 100_000
	s := start(t)
	write := func() {
		each(t, 4_000, func(ctx context.Context, n int) (any, error) {
			return s.kv.Put(ctx, &pb.PutRequest{Key: fmt.Appendf(nil, "m%d", n)})
		})
	}
	alone := s.work(write)
	stream := watch(t, s.stalled(t), watchUnder("a/"))
	created := s.work(func() {
		go func() {
			for n := range watches {
				stream.Send(create(&pb.WatchCreateRequest{Key: fmt.Appendf(nil, "a%d", n), RangeEnd: []byte("z")}))
			}
		}()
		for range watches {
			ok(t)(stream.Recv())
		}
	})
	watched := s.work(write)
	t.Logf("CPU for the writes: %d0 ms; for creating the watches: %d0 ms; for the writes then: %d0 ms", alone, created, watched)
	if watched > 5*(alone+created)+spareTicks {
		t.Error("the writes cost more than five times as much as the writes and the watches by themselves")
	}
}

func TestACostlySearchIsGivenUp(t *testing.T) {
	s := start(t)
	value, random := make([]byte, 100_000), rand.New(rand.NewPCG(1, 1))
	for at := range value {
		value[at] = "ab"[random.IntN(2)]
	}
	ok(t)(s.kv.Put(within(t), &pb.PutRequest{Key: []byte("a"), Value: value}))
	for pattern, want := range map[string]string{
		"[ab]*a[ab]{9000}c": "simplify the pattern",
		"[ab]*a[ab]{30}c":   `"searched":"1"`,
		`\bb*a[ab]{20}`:     `"in_value":true`,
	} {
		request, err := json.Marshal(map[string]any{"span": map[string][]byte{"key": []byte("a")}, "pattern": pattern, "regex": true})
		ok(t)(nil, err)
		response, err := http.Post("http://"+s.Address()+"/v3/browse/search", "application/json", strings.NewReader(string(request)))
		ok(t)(nil, err)
		body, err := io.ReadAll(response.Body)
		ok(t)(response.Body.Close(), err)
		if !strings.Contains(string(body), want) {
			t.Errorf("%s: want %s in %s", pattern, want, body)
		}
	}
}
