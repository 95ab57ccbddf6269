package stall

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/stack"
	"github.com/deveronica/cvlab/ui/api"
)

// Capture reads the stacks of a running attempt on all of its machines. A machine that fails is
// listed in the result's Problems.
func (w *Watcher) Capture(ctx context.Context, a *fsm.Attempt) api.Stacks {
	return w.capture(ctx, a, capturePath)
}

func (w *Watcher) capture(ctx context.Context, a *fsm.Attempt, path string) api.Stacks {
	ctx, cancel := context.WithTimeout(ctx, captureTimeout+time.Second)
	defer cancel()
	out := api.Stacks{Experiment: a.Experiment, Attempt: a.Number, At: time.Now().UTC()}
	nodes := running(a)
	captures, errs := make([]capture, len(nodes)), make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() { captures[i], errs[i] = request(ctx, w, node, path, a.Token, w.localCapture(path)) })
	}
	wg.Wait()

	var groups []api.StackGroup
	var problems []message.Message
	for i, node := range nodes {
		name := node
		if n := w.o.View().Node(node); n != nil {
			name = n.Name
		}
		switch err := errs[i]; {
		case err != nil:
			w.o.Logger.InfoContext(ctx, "could not read stacks", "token", a.Token.String(), "node", name, "error", err)
			problems = append(problems, message.New("stall.node_failed", "node", name))
		case len(captures[i].Groups) == 0:
			problems = append(problems, message.New("stall.no_processes", "node", name))
		case captures[i].Omitted > 0:
			problems = append(problems, message.New("stall.omitted", "node", name, "count", captures[i].Omitted, "limit", stack.MaxProcesses))
		}
		for _, g := range captures[i].Groups {
			for _, p := range g.Processes {
				p.Node = name
				if p.Rank == nil && len(a.Gang) > 0 {
					p.Rank = new(a.Rank(node))
				}
				g.Processes = []api.StackProcess{p}
				groups = append(groups, g)
			}
		}
	}
	out.Groups = stack.Merge(groups)
	out.Problems = out.Codes.SayAll("problems", problems)
	return out
}

// Saved returns the stacks of an attempt's last stall, or nil if it has none.
func (w *Watcher) Saved(ctx context.Context, a *fsm.Attempt) (newest *api.Stacks, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout/2)
	defer cancel()
	paths := []string{savedPath}
	if a.Class == fsm.ClassStalled { // NCCL's watchdog may have ended it before it was reported
		paths = append(paths, savedEarlyPath)
	}
	for _, p := range a.Parts() { // a higher rank takes over the watch when a lower one ends
		var here *api.Stacks
		for _, path := range paths {
			saved, failed := request(ctx, w, p.Node, path, a.Token, w.localSaved(path))
			switch {
			case failed != nil:
				err = errors.Join(err, failed)
			case saved != nil && (here == nil || saved.At.After(here.At)):
				here, newest = saved, saved
			}
		}
	}
	if newest != nil {
		return newest, nil
	}
	return nil, err
}

// keepEarlyStacks saves the stacks of a distributed training whose silence NCCL's watchdog may end
// before it is a stall. They are removed once it has recovered. That takes several samples with
// progress, because the watchdog's own message is output too.
func (w *Watcher) keepEarlyStacks(ctx context.Context, a *fsm.Attempt, p policy, r *record, progressed bool) {
	var err error
	switch distributed := len(a.GPUs) > 1 || len(a.Gang) > 1; {
	case progressed && r.EarlyFor > 0:
		r.EarlyFor--
		if r.EarlyFor == 0 {
			err = os.Remove(filepath.Join(w.machine.dir(a.Token), earlyStacksFile))
		}
	case distributed && r.EarlyFor < historySamples && r.Detector.suspect(p):
		stacks := w.capture(ctx, a, captureEarlyPath)
		if ctx.Err() == nil {
			stacks.Saved = true
			r.EarlyFor = historySamples
			err = w.machine.store(a.Token, earlyStacksFile, stacks)
		}
	}
	if err != nil {
		w.o.Logger.WarnContext(ctx, "could not update the stacks of a silent run", "token", a.Token.String(), "error", err)
	}
}
