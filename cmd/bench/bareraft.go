package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/lib/processes"
)

// bareRaft is a cluster of three processes in which net/http passes each request body to
// hashicorp/raft on raft-boltdb. It has no accounts, JSON, encryption or state, so it measures the
// cost of the libraries alone.
type bareRaft struct {
	running []*processes.Process
	lines   []io.Closer // a server exits when its stdin is closed
	clients []*http.Client
	leader  string // URL
}

// startBareRaft starts three instances of this binary, each running bareRaftServer.
func startBareRaft(ctx context.Context, self, dir string) (_ *bareRaft, err error) {
	b := &bareRaft{}
	defer func() {
		if err != nil {
			b.end()
			err = fmt.Errorf("start bare raft: %w", err)
		}
	}()
	addresses := make([]string, 6) // three for clients, three for raft
	for i := range addresses {
		addresses[i], err = processes.FreeAddress()
		if err != nil {
			return nil, err
		}
	}
	for i, api := range addresses[:3] {
		name := filepath.Join(dir, "raft"+strconv.Itoa(i))
		cmd := exec.Command(self, append([]string{"bare-raft", name + ".db", api, addresses[3+i]}, addresses[3:]...)...)
		line, err := cmd.StdinPipe()
		if err != nil {
			return nil, err
		}
		p, err := processes.Start(cmd, name+".log")
		if err != nil {
			return nil, err
		}
		b.running, b.lines = append(b.running, p), append(b.lines, line)
	}
	ctx, cancel := context.WithTimeout(ctx, lab.StartTimeout)
	defer cancel()
	try := b.writer()
	turn := 0
	return b, processes.Until(ctx, "a leader", func() (bool, error) {
		b.leader = "http://" + addresses[turn%3]
		turn++
		return try(ctx) == nil, nil
	})
}

// writer returns a client with one connection to the leader.
func (b *bareRaft) writer() write {
	c := &http.Client{Transport: &http.Transport{}, Timeout: 10 * time.Second}
	b.clients = append(b.clients, c)
	record := make([]byte, recordSize)
	return func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, b.leader, bytes.NewReader(record))
		if err != nil {
			return fmt.Errorf("write to bare raft: %w", err)
		}
		text, resp, err := fetch(c, req)
		if err != nil {
			return fmt.Errorf("write to bare raft: %w", err)
		}
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("write to bare raft: %s", text)
		}
		return nil
	}
}

func (b *bareRaft) end() {
	for _, c := range b.clients {
		c.CloseIdleConnections()
	}
	for i, p := range b.running {
		_ = b.lines[i].Close()
		_ = p.Kill() // it may have exited already
	}
}

// bareRaftServer implements the command "bare-raft FILE API-ADDRESS RAFT-ADDRESS MEMBER…".
func bareRaftServer(args []string, stderr io.Writer) int {
	if len(args) < 4 {
		_, _ = fmt.Fprintln(stderr, "usage: bench bare-raft FILE API-ADDRESS RAFT-ADDRESS MEMBER…")
		return 2
	}
	server, err := newBareRaft(args[0], args[2], args[3:])
	if err == nil {
		err = serveBareRaft(server, args[1])
	}
	if err != nil {
		_, _ = fmt.Fprintln(stderr, "bare-raft:", err)
		return 1
	}
	return 0
}

// newBareRaft starts a server with the performance-relevant settings of package cluster. The server
// runs until the process exits.
func newBareRaft(file, own string, members []string) (*raft.Raft, error) {
	store, err := raftboltdb.New(raftboltdb.Options{Path: file, BoltOptions: &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}})
	if err != nil {
		return nil, err
	}
	wire, err := raft.NewTCPTransport(own, nil, 3, 3*time.Second, io.Discard)
	if err != nil {
		return nil, err
	}
	cache, err := raft.NewLogCache(256, store)
	if err != nil {
		return nil, err
	}
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(own)
	c.LogOutput = io.Discard
	c.LogLevel = "OFF"
	c.MaxAppendEntries = 256
	c.BatchApplyCh = true
	c.SnapshotInterval = time.Hour
	var all raft.Configuration
	for _, m := range members {
		all.Servers = append(all.Servers, raft.Server{ID: raft.ServerID(m), Address: raft.ServerAddress(m)})
	}
	snapshots := raft.NewDiscardSnapshotStore()
	if err := raft.BootstrapCluster(c, cache, store, snapshots, wire, all); err != nil {
		return nil, err
	}
	return raft.NewRaft(c, noState{}, cache, store, snapshots, wire)
}

// serveBareRaft serves requests until standard input is closed.
func serveBareRaft(server *raft.Raft, address string) error {
	api := &http.Server{Addr: address, ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		record, err := io.ReadAll(r.Body)
		if err == nil {
			err = server.Apply(record, 0).Error()
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})}
	var serving errgroup.Group
	serving.Go(api.ListenAndServe)
	_, _ = io.Copy(io.Discard, os.Stdin) // treat an error like EOF
	_ = api.Close()
	if err := serving.Wait(); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// noState is a raft.FSM that discards every entry.
type noState struct{}

func (noState) Apply(*raft.Log) any { return nil }

func (noState) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }

func (noState) Restore(io.ReadCloser) error { return errors.ErrUnsupported }
