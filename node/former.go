package node

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/datadir"
)

// former notifies the cluster that this machine's previous node no longer runs anything: its jobs
// were all stopped before its identity was discarded. Its experiments can then start elsewhere
// without a user confirming that the machine is off.
type former struct {
	dataDir string
	member  *cluster.Member
	// renamed announces this node's name again, which the previous node held until its removal.
	renamed func(ctx context.Context) error
	logger  *slog.Logger
}

// Run retries until the cluster has committed the removal, and then blocks until ctx is done.
func (f *former) Run(ctx context.Context) error {
	id, err := datadir.ReadFormer(f.dataDir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		f.logger.WarnContext(ctx, "cannot read this machine's former identity; remove that node with: cvlab machine remove MACHINE --it-is-off", "error", err)
	}
	// The file holds this node's own ID if discarding the identity was interrupted.
	for err == nil && id != f.member.ID() {
		var r fsm.Result
		r, err = f.member.Propose(ctx, fsm.Entry{By: f.member.ID(), At: time.Now().UTC(), Command: &fsm.Remove{Node: id, Off: true}})
		if err == nil {
			err = f.renamed(ctx)
		}
		if err == nil {
			f.logger.InfoContext(ctx, "this machine's former identity was removed from the cluster", "node", id, "answer", r.Code)
			break
		}
		if err = backoff.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
	if err := os.Remove(datadir.FormerPath(f.dataDir)); err != nil && !errors.Is(err, os.ErrNotExist) {
		f.logger.WarnContext(ctx, "could not delete the record of the former identity", "error", err)
	}
	<-ctx.Done()
	return ctx.Err()
}
