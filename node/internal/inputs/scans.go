package inputs

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server"
)

const (
	// scanWait is how long a request waits for a scan to end. It is below the second after which a
	// client also tries another server.
	scanWait = 500 * time.Millisecond
	// keepScans is how long the result of a scan can be queried.
	keepScans = 10 * time.Minute
	// maxScans is the maximum number of running scans of one user on one machine. A loop of
	// parallel submissions has one for each, but those of one directory take turns.
	maxScans = 64
)

// Scans reads users' directories and registers them as trees. Scans do not survive a restart, but
// the cache remembers the digests that they have computed.
type Scans struct {
	*machine
	originals *Originals

	mu   sync.Mutex
	byID map[string]*scan
}

type scan struct {
	user   string
	cancel context.CancelFunc
	done   chan struct{}

	mu      sync.Mutex
	status  api.Scan
	endedAt time.Time
}

func (c *scan) progress(p trees.Progress) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.endedAt.IsZero() { // an abandoned call may still report
		c.status.Files = p.Files
		c.status.Bytes = p.Bytes
		c.status.TotalFiles = p.TotalFiles
		c.status.TotalBytes = p.TotalBytes
	}
}

func (c *scan) snapshot() (api.Scan, time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status, c.endedAt
}

// await returns the scan's status when it has ended, or after scanWait.
func (c *scan) await(ctx context.Context) api.Scan {
	chans.WaitUpTo(ctx, c.done, scanWait)
	status, _ := c.snapshot()
	return status
}

// startScan starts a scan on this machine, or finds the one that the same order has started.
func (s *Scans) startScan(ctx context.Context, order server.ScanOrder) (api.Scan, error) {
	if err := s.mayScan(ctx, order); err != nil {
		return api.Scan{}, err
	}
	c, err := s.findOrStart(order)
	if err != nil {
		return api.Scan{}, err
	}
	return c.await(ctx), nil
}

// mayScan refuses to read with the node's own account for a user who cannot run a job with it.
func (s *Scans) mayScan(ctx context.Context, order server.ScanOrder) error {
	// The user's account may just have been changed through another node.
	if err := s.opts.Member.Barrier(ctx); err != nil {
		return err
	}
	a, err := s.accountOf(ctx, order.User)
	if err != nil {
		return api.NewError(http.StatusConflict, plain(err))
	}
	isSelf := func(n *fsm.Node) bool { return n.ID == s.self }
	switch {
	case a != nil || order.Admin || order.User == s.opts.NodeUser:
	case s.opts.NoExec:
		return api.NewError(http.StatusForbidden, message.New("scan.node_account", "node", s.name(), "user", s.opts.NodeUser))
	case slices.ContainsFunc(s.view().ClosedTo(order.User), isSelf):
		closed := message.New("cluster.accounts_closed", "user", order.User, "nodes", s.name(), "account", s.opts.NodeUser)
		return api.NewError(http.StatusForbidden, closed, message.New("cluster.accounts_closed_hint"))
	}
	return nil
}

func (s *Scans) findOrStart(order server.ScanOrder) (*scan, error) {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", order))
	id := s.self + "." + hex.EncodeToString(sum[:12])
	s.mu.Lock()
	defer s.mu.Unlock()
	running := 0
	maps.DeleteFunc(s.byID, func(_ string, c *scan) bool {
		_, endedAt := c.snapshot()
		if endedAt.IsZero() && c.user == order.User {
			running++
		}
		return !endedAt.IsZero() && time.Since(endedAt) > keepScans
	})
	if c := s.byID[id]; c != nil {
		return c, nil
	}
	if running >= maxScans {
		return nil, api.NewError(http.StatusTooManyRequests, message.New("scan.too_many", "node", s.name(), "most", maxScans))
	}
	c := &scan{user: order.User, done: make(chan struct{}), status: api.Scan{
		ID: id, Node: s.name(), Path: order.Path, State: api.ScanRunning, Trees: []api.ScannedTree{}, Warnings: []string{},
	}}
	c.cancel = s.background.start(func(ctx context.Context) { s.runScan(ctx, c, order) })
	if c.cancel == nil {
		return nil, context.Canceled
	}
	if s.byID == nil {
		s.byID = map[string]*scan{}
	}
	s.byID[id] = c
	return c, nil
}

func (s *Scans) runScan(ctx context.Context, c *scan, order server.ScanOrder) {
	defer close(c.done)
	defer s.wakeup.send()
	result, err := s.register(ctx, order, c.progress)
	c.mu.Lock()
	defer c.mu.Unlock()
	out := &c.status
	c.endedAt = time.Now()
	switch {
	case err == nil:
		out.State = api.ScanDone
		out.Index = result.index
		out.Unchanged = result.unchanged
		out.Version = result.version
		out.Files = result.Files
		out.TotalFiles = result.Files
		out.Bytes = result.Bytes
		out.TotalBytes = result.Bytes
		out.Trees = []api.ScannedTree{{ID: result.ID.String(), Path: order.Path, Bytes: result.Bytes, Files: result.Files, NewBytes: result.NewBytes}}
		if order.Dataset != "" {
			out.Dataset = order.User + "/" + order.Dataset
			out.Warnings = out.Codes.SayAll("warnings", append(warningsOf(result.Result), result.warnings...))
		}
	case ctx.Err() != nil:
		out.State = api.ScanCancelled
		out.Error = out.Codes.Say("error", message.New("scan.cancelled"))
	default:
		s.opts.Logger.InfoContext(ctx, "a scan failed", "user", order.User, "path", order.Path, "error", err)
		out.State = api.ScanFailed
		out.Error = out.Codes.Say("error", s.scanFailure(order.User, order.Path, err))
	}
}

// queryScan returns or cancels a scan of this machine.
func (s *Scans) queryScan(ctx context.Context, query server.ScanQuery) (api.Scan, error) {
	s.mu.Lock()
	c := s.byID[query.ID]
	s.mu.Unlock()
	if c == nil || (c.user != query.User && !query.Admin) {
		return api.Scan{}, api.NewError(http.StatusNotFound, message.New("scan.not_found"))
	}
	if query.Cancel {
		c.cancel()
		chans.WaitUpTo(ctx, c.done, 2*cancelGrace)
	}
	return c.await(ctx), nil
}
