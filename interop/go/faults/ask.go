package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"tenet.test/interop/server"
)

const (
	// Time limit for a Status request to a member.
	statusTimeout = 300 * time.Millisecond
	// Time limit for the members to reach the same state at the end.
	agreeTimeout = 30 * time.Second
)

// leader returns the place of the member that reports itself as the leader of the newest term, or
// otherwise if there is none.
func leader(cluster *server.Cluster, otherwise int) int {
	found, term := otherwise, uint64(0)
	for at, member := range cluster.Members {
		status, err := statusOf(member)
		if err == nil && status.Leader == status.Header.MemberId && status.RaftTerm > term {
			found, term = at, status.RaftTerm
		}
	}
	return found
}

func statusOf(member *server.Server) (*clientv3.StatusResponse, error) {
	client, err := member.Client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	return client.Status(ctx, member.Endpoint())
}

// moveLeader transfers the leadership to a member.
func moveLeader(cluster *server.Cluster, to int) error {
	status, err := statusOf(cluster.Members[to])
	if err != nil {
		return err
	}
	client, err := cluster.Members[leader(cluster, to)].Client()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*statusTimeout)
	defer cancel()
	_, err = client.MoveLeader(ctx, status.Header.MemberId)
	return err
}

// agree waits until all members vote, and have the same hash of their keys at the same revision.
func agree(cluster *server.Cluster) error {
	last := errors.New("no member was compared")
	for end := time.Now().Add(agreeTimeout); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if last = hashesAgree(cluster); last == nil {
			return nil
		}
	}
	return last
}

func hashesAgree(cluster *server.Cluster) error {
	ctx, cancel := context.WithTimeout(context.Background(), agreeTimeout)
	defer cancel()
	var first *clientv3.HashKVResponse
	for at, member := range cluster.Members {
		client, err := member.Client()
		if err != nil {
			return err
		}
		defer client.Close()
		list, err := client.MemberList(ctx)
		isLearner := func(one *etcdserverpb.Member) bool { return one.IsLearner }
		if err != nil || len(list.Members) != members || slices.ContainsFunc(list.Members, isLearner) {
			return fmt.Errorf("member %d lists %v: %w", at, list, err)
		}
		revision := int64(0)
		if first != nil {
			revision = first.Header.Revision
		}
		hash, err := client.HashKV(ctx, member.Endpoint(), revision)
		if err != nil {
			return fmt.Errorf("member %d: %w", at, err)
		}
		if first == nil {
			first = hash
		}
		if hash.Hash != first.Hash || hash.CompactRevision != first.CompactRevision {
			return fmt.Errorf("at revision %d member %d has hash %x compacted at %d, member 0 has %x at %d",
				first.Header.Revision, at, hash.Hash, hash.CompactRevision, first.Hash, first.CompactRevision)
		}
	}
	return nil
}
