package results

import (
	"cmp"
	"context"
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/internal/resume"
)

// observation holds what the Python hooks of a running attempt have reported.
type observation struct {
	mu    sync.Mutex
	facts resume.Facts
	// sent holds the commands that are committed, although the replica may not show them yet.
	sent     map[string]bool
	retryAt  time.Time
	takeover *fsm.Takeover // the last one that was committed
	logs     []string      // likewise
	// declared holds the outputs in the command, and outputsAt is when they are checked next.
	declared  []string
	outputsAt time.Time
	// parameters are those of the facts, and received is their encoding.
	parameters spec.Received
	received   string
	totals     *totals
}

// outputsEvery is the interval between checks of whether an attempt writes outside its directory.
const outputsEvery = 5 * time.Second

// read adds the new facts. The caller holds mu.
func (x *observation) read(ctx context.Context, files runFiles) {
	if f, err := files.Open(ctx, runs.FactsFile); err == nil {
		x.facts.Read(f, f.Size)
		f.Close()
	}
}

// progress returns the epoch that a framework has reported, if it has a total.
func (x *observation) progress() (printed.Progress, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	epoch, epochs := x.facts.Epoch()
	return printed.Progress{Epoch: epoch, Epochs: epochs, Fraction: float64(epoch-1) / float64(max(1, epochs))}, epoch > 0 && epoch <= epochs
}

// fraction returns how far a framework has reported to be in its steps.
func (x *observation) fraction() (float64, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.facts.Fraction()
}

// observe commits what is new about an attempt of this machine: whether it has resumed, and where
// else it writes. final is set after its exit.
func (c *Charts) observe(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened, final bool) {
	if a.Node != c.Self {
		return
	}
	x := &o.observation
	x.mu.Lock()
	defer x.mu.Unlock()
	x.read(ctx, o.files)
	var found resume.Finding
	if v.Predecessor(a) != nil && a.Rejected.IsZero() && !o.trainings().Skips {
		found = x.facts.Judge(a, o.compare(a, plannedEpochs(v, a)))
	}
	if final || time.Now().After(x.retryAt) {
		if continued(v, a) != nil {
			c.commitTakeover(ctx, a, x, c.takeoverOf(ctx, a, o, x.facts.Takeover(final), cmp.Or(a.Verdict, found.Verdict)))
		}
		if found.Verdict != "" && a.Verdict == "" {
			c.commitOnce(ctx, x, &fsm.ReportResume{Token: a.Token, Node: c.Self, Verdict: found.Verdict, Evidence: found.Evidence})
		}
		seen := &fsm.Observe{Token: a.Token, Node: c.Self, Rejected: found.Rejected, Caveat: found.Caveat, Outside: x.outside(v, a, final)}
		if !seen.Rejected.IsZero() || !seen.Caveat.IsZero() || len(seen.Outside) > 0 {
			c.commitOnce(ctx, x, seen)
		}
		if logs := o.reader.Last().Logs; len(logs) > 0 && !slices.Equal(logs, x.logs) {
			if c.commit(ctx, x, &fsm.Observe{Token: a.Token, Node: c.Self, Logs: logs}) {
				x.logs = logs
			}
		}
		if name := x.facts.Framework(); name != "" && a.Framework == "" {
			c.commitOnce(ctx, x, &fsm.Observe{Token: a.Token, Node: c.Self, Framework: name})
		}
		c.noteBackups(ctx, a, x, final)
		c.commitReceived(ctx, v, a, x)
		c.commitOutlook(ctx, a, x, final)
	}
}

// commitTakeover commits a takeover that differs from the last one. The caller holds x.mu.
func (c *Charts) commitTakeover(ctx context.Context, a *fsm.Attempt, x *observation, t *fsm.Takeover) {
	last := cmp.Or(x.takeover, a.Takeover)
	isKnown := t != nil && last != nil && last.Loaded == t.Loaded && last.Inferred == t.Inferred && last.At.Equal(t.At)
	if t == nil || isKnown {
		return
	}
	if c.commit(ctx, x, &fsm.Observe{Token: a.Token, Node: c.Self, Takeover: t}) {
		x.takeover = t
	}
}

// commitOnce commits a command unless it has done so before. The caller holds x.mu.
func (c *Charts) commitOnce(ctx context.Context, x *observation, command fsm.Command) {
	text, err := json.Marshal(command)
	if err != nil || x.sent[string(text)] || !c.commit(ctx, x, command) {
		return
	}
	if x.sent == nil {
		x.sent = map[string]bool{}
	}
	x.sent[string(text)] = true
}

// commit reports whether an observation has reached the log. The caller holds x.mu.
func (c *Charts) commit(ctx context.Context, x *observation, command fsm.Command) bool {
	ctx, cancel := context.WithTimeout(ctx, pastTimeout)
	defer cancel()
	r, err := c.Commit(ctx, fsm.Entry{By: c.Self, At: time.Now().UTC(), Command: command})
	text, _ := json.Marshal(command) // only for the log
	c.Logger.InfoContext(ctx, "observed an attempt", "observation", string(text), "refused", r.Message, "error", err)
	if err != nil {
		x.retryAt = time.Now().Add(pastRetry)
	}
	return err == nil
}

// outside returns the paths on this machine's own disks that an attempt has newly been seen to
// write to: those of its checkpoints, and the outputs in its command once they have changed.
func (x *observation) outside(v fsm.View, a *fsm.Attempt, final bool) (paths []string) {
	if (!final && time.Now().Before(x.outputsAt)) || len(a.Outside) >= fsm.MaxOutside {
		return nil
	}
	x.outputsAt = time.Now().Add(outputsEvery)
	e := v.Experiment(a.Experiment)
	if x.declared == nil {
		x.declared = append([]string{}, spec.OutputsOf(v.Spec(e), e.Ordinal)...)
	}
	declared := x.declared
	for i, name := range slices.Concat(declared, x.facts.Outputs()) {
		known := slices.ContainsFunc(slices.Concat(a.Outside, paths), func(dir string) bool { return subpath.Within(name, dir) })
		isCertain := i >= len(declared) && !mayBeInLayer(v, e, name)
		if known || !path.IsAbs(name) || subpath.Within(name, cmp.Or(e.WorkDir, "/dev")) || localdata.Shared(name) {
			continue
		}
		if isCertain || changedSince(name, a.StartedAt) {
			paths = append(paths, message.Clip(name, 1000))
		}
	}
	return paths[:min(len(paths), fsm.MaxOutside)]
}

// mayBeInLayer reports whether a path is in a dataset, so that writes may not reach the machine's.
func mayBeInLayer(v fsm.View, e *fsm.Experiment, name string) bool {
	return slices.ContainsFunc(v.Spec(e).Inputs, func(in fsm.Input) bool {
		t := v.Tree(in.Tree)
		return in.Kind == fsm.TreeDataset && (subpath.Within(name, in.Path) || (t != nil && subpath.Within(name, t.Path)))
	})
}

// changedSince reports whether a file, a directory or one of its first entries is newer than t.
func changedSince(name string, t time.Time) bool {
	newer := func(info fs.FileInfo) bool { return info.ModTime().After(t.Add(-time.Second)) }
	if info, err := os.Stat(name); err != nil || newer(info) || !info.IsDir() {
		return err == nil && newer(info)
	}
	dir, err := os.Open(name + "/.")
	if err != nil {
		return false
	}
	defer dir.Close()
	entries, _ := dir.Readdir(1000) // those that could be read
	return slices.ContainsFunc(entries, newer)
}
