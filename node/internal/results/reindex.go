package results

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/ui/api"
)

// Reindex implements server.Charts.
func (c *Charts) Reindex(ctx context.Context, node string) (api.Reindexed, error) {
	if node == c.Self {
		return c.reindex(ctx)
	}
	if c.Away(node) {
		found, err := c.reindexOf(ctx, node)
		found.Away = true
		return found, err
	}
	var r api.Reindexed
	if err := c.Peers.PostJSON(ctx, node, "/reindex", struct{}{}, &r); err != nil {
		return r, err
	}
	if r.Error != "" {
		return r, fmt.Errorf("reindex: %s", r.Error)
	}
	return r, nil
}

func (c *Charts) serveReindex(w http.ResponseWriter, r *http.Request) {
	w.WriteHeader(http.StatusOK) // who asks waits long for the end, but not for the beginning
	if http.NewResponseController(w).Flush() != nil {
		return
	}
	got, err := c.reindex(r.Context())
	if err != nil {
		got.Error = err.Error()
	}
	peer.Respond(w, got)
}

// toldAtOnce is how many runs one entry of the log tells of.
const toldAtOnce = 100

// isFull reports whether an entry has room for no further run. One with trainings can be large.
func isFull(m *fsm.Measure) bool {
	n := len(m.Runs)
	return n == toldAtOnce || (n > 0 && m.Runs[n-1].Results.HasSeveral())
}

// reindex reads the files of all ended runs of this machine again, as if nothing had been derived from them, and has the state
// corrected where it differs. What runs is followed all the time.
func (c *Charts) reindex(ctx context.Context) (api.Reindexed, error) {
	found, err := c.reindexOf(ctx, c.Self)
	found.Strangers = c.strangers(c.Member.State().View())
	return found, err
}

// reindexOf does it for the runs of one machine.
func (c *Charts) reindexOf(ctx context.Context, node string) (api.Reindexed, error) {
	v := c.Member.State().View()
	found := api.Reindexed{}
	tell := &fsm.Measure{Node: node, Again: true}
	for e := range v.Experiments() {
		a := v.Attempt(e.Token)
		if a == nil || a.Open() || a.Node != node || a.FilesDeleted {
			continue
		}
		if ctx.Err() != nil {
			return found, ctx.Err()
		}
		o, err := c.readAgain(ctx, v, a, &found)
		if err != nil {
			return found, err
		}
		if o == nil {
			continue
		}
		got := c.results(ctx, v, a, o, c.progressNow(ctx, v, a, o))
		if got == nil || sameButTail(got, e.Results) {
			continue
		}
		found.Changed++
		if tell.Runs = append(tell.Runs, fsm.Measured{Token: a.Token, Results: *got}); isFull(tell) {
			if err := c.tell(ctx, tell); err != nil {
				return found, err
			}
		}
	}
	return found, c.tell(ctx, tell)
}

// sameButTail leaves out the end of the output, which the report of the end has brought.
func sameButTail(got, known *fsm.Results) bool {
	if known == nil {
		return false
	}
	plain := *known
	plain.Tail = ""
	return got.Equal(&plain)
}

// readAgain drops what was derived from a run's files and reads them; nil if they are gone.
func (c *Charts) readAgain(ctx context.Context, v fsm.View, a *fsm.Attempt, found *api.Reindexed) (*opened, error) {
	if _, err := c.filesOf(a).Find(ctx); err != nil {
		if ctx.Err() != nil {
			return nil, err
		}
		found.Missing++
		return nil, nil
	}
	o, err := c.openAttempt(a)
	if err == nil {
		err = o.run.Reset()
	}
	if err != nil {
		return nil, err
	}
	o.said.restart(printed.Tracker{})
	o.continuation.forget()
	o.reader.Reset()
	_ = c.link(ctx, v, a, o) // results reports what is missing
	if err := c.update(ctx, v, a, o, true); err != nil && ctx.Err() == nil {
		c.Logger.WarnContext(ctx, "could not read some metrics of a run", "token", a.Token.String(), "error", err)
	}
	found.Runs++
	found.Series += len(o.run.Series())
	return o, nil
}

func (c *Charts) tell(ctx context.Context, m *fsm.Measure) error {
	if len(m.Runs) == 0 {
		return nil
	}
	r, err := c.Commit(ctx, fsm.Entry{By: c.Self, At: time.Now().UTC(), Command: m})
	m.Runs = nil
	switch {
	case err != nil:
		return fmt.Errorf("commit run results: %w", err)
	case r.Refused() && r.Code != fsm.Conflict: // some were started again meanwhile
		return errors.New("run results were rejected: " + r.Message.String())
	}
	return nil
}

// strangers counts the directories of runs that the state does not know.
func (c *Charts) strangers(v fsm.View) int {
	n := 0
	entries, err := os.ReadDir(c.RunsDir)
	if err != nil {
		return 0
	}
	for _, d := range entries {
		id, err := strconv.ParseUint(d.Name(), 10, 64)
		if err != nil || v.Experiment(id) == nil {
			n++
		}
	}
	return n
}
