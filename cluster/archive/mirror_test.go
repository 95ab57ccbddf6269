//go:build full

package archive

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/transfer"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// shortRuns is a Cluster in which many runs have finished on this machine. It counts connections.
type shortRuns struct {
	Cluster
	made  *atomic.Pointer[[]runs.Ref]
	dials *atomic.Int64
}

func (c shortRuns) Made(uint64) ([]runs.Ref, uint64) {
	if list := c.made.Load(); list != nil {
		return *list, 0
	}
	return nil, 0
}

func (shortRuns) Running() []runs.Ref { return nil }

func (shortRuns) Over(runs.Ref) bool { return true }

func (c shortRuns) Dial(ctx context.Context, node string) (net.Conn, error) {
	c.dials.Add(1)
	return c.Cluster.Dial(ctx, node)
}

func TestManyShortRunsShareConnections(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	var made atomic.Pointer[[]runs.Ref]
	var dials atomic.Int64
	l := newLab(t, 2, func(o *Options) {
		if o.Patience = time.Minute; o.Self == "a" {
			o.Cluster = shortRuns{o.Cluster, &made, &dials}
		}
	})
	m, keeper := l.machines["a"], l.machines["b"]
	var list []runs.Ref
	for i := range uint64(200) {
		run := runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: 100 + i}, Experiment: 100 + i, Attempt: 1, Node: "a"}
		writer := &machine{Archive: m.Archive, dir: m.dir, run: run}
		writer.write(t, runs.Output, "")
		writer.write(t, "result.json", fmt.Sprint(i))
		list = append(list, run)
	}
	made.Store(&list)
	for i, run := range list {
		until(t, "a copy of each", func() error { return keeper.copied(run, "result.json", fmt.Sprint(i)) })
	}
	if n := dials.Load(); n > 20 {
		t.Errorf("%d runs took %d connections", len(list), n)
	}
	until(t, "the keeper to let go of all", func() error {
		return m.service.Transport.Send(t.Context(), keeper.id, func(s *transfer.Sender) error {
			for _, run := range list {
				if _, err := s.Link.Ask(peer.Request{Ask: peer.AskBegin, Run: run}); err != nil {
					return err
				}
			}
			return nil
		})
	})
}
