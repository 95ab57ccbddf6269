// Package resume starts an attempt with the files, checkpoint and arguments that let it continue
// the earlier ones. It keeps the manifest of a run's inputs, which tells them from its results.
package resume

import (
	"context"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/code"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Hook prepares one attempt. It must follow the hooks that supply files.
type Hook struct {
	*hook.Node
	source      Restorer
	checkpoints Checkpoints
	code        *code.Hook
	start       start
}

// New returns the hook for one attempt. If source is nil, no attempt resumes in place; if
// checkpoints is nil, none gets a published checkpoint.
func New(n *hook.Node, source Restorer, checkpoints Checkpoints, code *code.Hook) *Hook {
	return &Hook{Node: n, source: source, checkpoints: checkpoints, code: code}
}

// Report says what an attempt starts with. The fields are as in fsm.Start.
type Report struct {
	*fsm.Resumed
	Anew     message.Message `json:"-"`
	Restored *fsm.Restored   `json:"restored,omitempty"`
	Clean    message.Message `json:"clean,omitzero"`
	Addition *fsm.Addition   `json:"addition,omitempty"`
}

// start is the state that the hook keeps between its phases.
type start struct {
	Report
	added      hook.Result // by the current phase
	inherited  inherited
	inputs     *runs.Inputs
	resumeCopy string // path of CVLAB_RESUME_FROM in the run directory
	unusable   bool   // no published checkpoint could be fetched
	notes      []message.Message
}

// Name implements hook.Hook.
func (*Hook) Name() string { return "resume" }

// Fetch gets the files of earlier attempts and the newest intact checkpoint.
func (h *Hook) Fetch(ctx context.Context, o hook.Request) (hook.Result, error) {
	return h.phase(ctx, o, h.gather, h.resume)
}

// Populate lists the supplied files, and moves the fetched ones over them.
func (h *Hook) Populate(ctx context.Context, o hook.Request) (hook.Result, error) {
	return h.phase(ctx, o, h.listSupplied, h.place, h.bringOriginal)
}

// Prestart adds the arguments that make the program continue.
func (h *Hook) Prestart(ctx context.Context, o hook.Request) (hook.Result, error) {
	res, err := h.phase(ctx, o, h.addArguments)
	res.Notes = h.start.notes
	return res, err
}

// Seal writes the manifest, and stores the report for Recover.
func (h *Hook) Seal(ctx context.Context, o hook.Request) (hook.Result, error) {
	if err := sealInputs(ctx, o, &h.start); err != nil || h.start.Report == (Report{}) {
		return hook.Result{}, err
	}
	return hook.Result{}, h.Dirs.WriteNote(o.Attempt.Experiment, o.Attempt.Number, layout.ResumeNote, h.start.Report)
}

func (h *Hook) phase(ctx context.Context, o hook.Request, steps ...func(context.Context, hook.Request, *start) error) (hook.Result, error) {
	h.start.added = hook.Result{}
	for _, step := range steps {
		archive.Progress(ctx, 0)
		if err := step(ctx, o, &h.start); err != nil {
			return hook.Result{}, err
		}
	}
	return h.start.added, nil
}

// Report returns what the prepared attempt starts with.
func (h *Hook) Report() Report { return h.start.Report }

// Recover returns the report of an attempt that an earlier daemon prepared.
func (h *Hook) Recover(experiment uint64, attempt int) (r Report) {
	if !h.Dirs.ReadNote(experiment, attempt, layout.ResumeNote, &r) {
		return Report{}
	}
	if r.Resumed != nil && (r.Seq == 0 || r.Token.IsZero()) {
		r.Resumed = nil
	}
	return r
}

// Cleanup removes the unchanged inputs from the run directory, so that only results remain.
func (h *Hook) Cleanup(ctx context.Context, e hook.Ended) error {
	h.dropInputs(ctx, e.Token, e.RunDir, runs.FromSubmission)
	return nil
}

// DropCheckpoint removes the checkpoint copy of an attempt whose end the replica has recorded.
func (h *Hook) DropCheckpoint(ctx context.Context, token fsm.Token) {
	v := h.Replica.View()
	if a := v.Attempt(token); a != nil && h.unneededCopy(v, a) {
		h.dropInputs(ctx, token, h.Dirs.RunDir(a.Experiment, a.Number), runs.FromCheckpoint)
	}
}
