package diskguard

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/raftlog"
)

// filesTick is how often the files are looked for: a promise made on a log that is gone is forgotten with the process.
const filesTick = time.Second

// WatchFiles ends the member when its log is no longer in its place: the data directory was deleted or replaced under it. The
// open file would go on working until the end of the process, and then everything since would be lost.
func (g *Guard) WatchFiles(ctx context.Context) error {
	path := filepath.Join(consensus.Dir(g.Dir), "raft.db")
	opened, err := os.Stat(path)
	if err != nil {
		return g.filesGone(path, err)
	}
	tick := time.NewTicker(filesTick)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		now, err := os.Stat(path)
		if err == nil && !os.SameFile(opened, now) {
			err = errors.New("a different file has replaced it")
		}
		if err == nil {
			_, err = os.Stat(g.File.Path)
		}
		if err != nil && ctx.Err() == nil {
			return g.filesGone(path, err)
		}
	}
}

func (g *Guard) filesGone(path string, err error) error {
	return g.Advise(raftlog.Damage(path, "it was deleted or replaced while this node was running", err))
}
