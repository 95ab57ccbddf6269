package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/deveronica/cvlab/node/processes"
)

// bareRaft is three servers of hashicorp/raft on raft-boltdb in this process. They have no API, no encryption and no state, so they show what
// the libraries alone cost.
type bareRaft struct {
	servers []*raft.Raft
	closers []io.Closer
	leader  *raft.Raft
}

func startBareRaft(ctx context.Context, dir string) (_ *bareRaft, err error) {
	b := &bareRaft{}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("start bare raft: %w", err), b.end())
		}
	}()
	var members raft.Configuration
	for i := range 3 {
		id := fmt.Sprint("raft", i)
		address, err := b.add(id, filepath.Join(dir, id+".db"))
		if err != nil {
			return nil, err
		}
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(id), Address: address})
	}
	if err := b.servers[0].BootstrapCluster(members).Error(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, leaderLimit)
	defer cancel()
	return b, processes.Until(ctx, "a leader", func() (bool, error) {
		if i := slices.IndexFunc(b.servers, func(s *raft.Raft) bool { return s.State() == raft.Leader }); i >= 0 {
			b.leader = b.servers[i]
		}
		return b.leader != nil, nil
	})
}

// add starts a server with those settings of package cluster that matter for speed.
func (b *bareRaft) add(id, file string) (raft.ServerAddress, error) {
	store, err := raftboltdb.New(raftboltdb.Options{Path: file, BoltOptions: &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}})
	if err != nil {
		return "", err
	}
	b.closers = append(b.closers, store)
	wire, err := raft.NewTCPTransport("127.0.0.1:0", nil, 3, 3*time.Second, io.Discard)
	if err != nil {
		return "", err
	}
	b.closers = append(b.closers, wire)
	cache, err := raft.NewLogCache(256, store)
	if err != nil {
		return "", err
	}
	c := raft.DefaultConfig()
	c.LocalID, c.LogOutput, c.LogLevel, c.MaxAppendEntries, c.BatchApplyCh, c.SnapshotInterval = raft.ServerID(id), io.Discard, "OFF", 256, true, time.Hour
	server, err := raft.NewRaft(c, noState{}, cache, store, raft.NewDiscardSnapshotStore(), wire)
	if err != nil {
		return "", err
	}
	b.servers = append(b.servers, server)
	return wire.LocalAddr(), nil
}

func (b *bareRaft) write(context.Context) error {
	return b.leader.Apply(make([]byte, recordSize), 0).Error()
}

func (b *bareRaft) end() (err error) {
	for _, s := range b.servers {
		err = errors.Join(err, s.Shutdown().Error())
	}
	for _, c := range b.closers {
		err = errors.Join(err, c.Close())
	}
	return err
}

// noState is a raft.FSM that forgets every entry.
type noState struct{}

func (noState) Apply(*raft.Log) any                 { return nil }
func (noState) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (noState) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }
