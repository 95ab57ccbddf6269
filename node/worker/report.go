package worker

import (
	"bytes"
	"context"
	"log/slog"
	"os"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// reporter commits the end of an attempt, with its results and the end of its output.
type reporter struct {
	replica   *replica.Replica
	orphans   *orphanHandler
	masks     func(*fsm.Experiment) (runaccess.Masks, error)
	logPath   func(token string) string
	metrics   func(ctx context.Context, token fsm.Token, class fsm.Class) *fsm.Results // Options.Results
	errorTail func(ctx context.Context, token fsm.Token, size int64) []byte            // Options.ErrorTail
	logTail   func(ctx context.Context, token fsm.Token, size int64) []byte            // Options.LogTail
	gpuLoad   func(token fsm.Token) *fsm.GPULoad                                       // Options.GPULoad
	at        func(step string)                                                        // Options.At
	logger    *slog.Logger
}

// commitFinish proposes Finish until the cluster responds, and returns the log index of the result.
func (rp *reporter) commitFinish(ctx context.Context, token fsm.Token, o outcome.Outcome) (uint64, error) {
	rp.logger.InfoContext(ctx, "ended", "token", token.String(), "class", o.Class, "message", o.Message)
	reached(rp.at, StepReporting)
	finish := &fsm.Finish{Token: token, Node: rp.replica.ID(), Class: o.Class, ExitCode: o.Code, Message: o.Message, Ran: o.Ran, Results: rp.results(ctx, token, o), Lacks: o.Lacks, Refused: o.Refused, Fault: o.Fault, Mismatch: o.Mismatch, Usage: o.Usage, Follows: o.Follows, Missing: o.Missing, Written: o.Written}
	if rp.gpuLoad != nil {
		finish.Load = rp.gpuLoad(token)
	}
	r, err := rp.replica.ProposeFinish(ctx, finish)
	if err == nil && r.Code == fsm.NotFound && rp.orphans.readopt(ctx, token) {
		r, err = rp.replica.ProposeFinish(ctx, finish)
	}
	if err == nil && r.Refused() {
		rp.logger.InfoContext(ctx, "the cluster rejected the final report", "token", token.String(), "why", r.Message)
	}
	return r.Index, err
}

// results returns the attempt's results, with the tail of its output if it failed.
func (rp *reporter) results(ctx context.Context, token fsm.Token, o outcome.Outcome) *fsm.Results {
	var r *fsm.Results
	if rp.metrics != nil {
		r = rp.metrics(ctx, token, o.Class)
	}
	if o.Class == fsm.ClassCompleted || o.Class == fsm.ClassCancelled {
		return r
	}
	if tail := outcome.LastLines(rp.outputTail(ctx, token), outcome.TailLines, fsm.MaxTail); tail != "" {
		if r == nil {
			r = &fsm.Results{}
		}
		r.Tail = tail
	}
	return r
}

// outputTail returns the masked end of an attempt's output, and of the file that has its errors.
func (rp *reporter) outputTail(ctx context.Context, token fsm.Token) []byte {
	tail := rp.maskedOutput(token, func(size int64) int64 { return max(0, size-outcome.TailSize) })
	if rp.errorTail != nil {
		tail = append(tail, rp.errorTail(ctx, token, outcome.TailSize)...)
	}
	return tail
}

// recentOutput is like outputTail for an attempt that may be running.
func (rp *reporter) recentOutput(ctx context.Context, a *fsm.Attempt) []byte {
	tail := rp.maskedOutput(a.Token, func(size int64) int64 { return max(0, size-outcome.TailSize) })
	if rp.logTail != nil && len(a.Logs) > 0 {
		tail = append(tail, rp.logTail(ctx, a.Token, outcome.TailSize)...)
	}
	return tail
}

// maskedOutput returns up to outcome.TailSize bytes of an attempt's output, from the offset that
// from chooses. The text is replicated and shown to every reader, so it is empty for a shell and
// whenever any of the run's secrets is unknown.
func (rp *reporter) maskedOutput(token fsm.Token, from func(size int64) int64) []byte {
	v := rp.replica.View()
	a := v.Attempt(token)
	if a == nil {
		return nil
	}
	e := v.Experiment(a.Experiment)
	if e == nil || v.Spec(e).Interactive {
		return nil
	}
	masks, err := rp.masks(e)
	if err != nil {
		rp.logger.Warn("omitting the output tail from the report", "token", token.String(), "error", err)
		return nil
	}
	f, err := supervisor.OpenRegular(rp.logPath(token.String()), os.O_RDONLY)
	if err != nil {
		return nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil
	}
	// Only in-place masking with a margin finds secrets that cross either end of the text.
	offset := from(info.Size())
	margin := int64(masks.All.Reach())
	before := min(offset, margin)
	text := make([]byte, before+outcome.TailSize+margin)
	n, _ := f.ReadAt(text, offset-before)
	starred := bytes.Clone(text[:n])
	masks.All.InPlace(starred)
	start, end := min(n, int(before)), min(n, int(before)+outcome.TailSize)
	return shortenStars(text[start:end], starred[start:end])
}

// shortenStars returns starred with each masked span replaced by ***, which hides its length.
func shortenStars(original, starred []byte) []byte {
	out := make([]byte, 0, len(starred))
	for i := 0; i < len(starred); {
		n := len(starred[i:]) - len(bytes.TrimLeft(starred[i:], "*"))
		switch {
		case n == 0:
			out = append(out, starred[i])
			n = 1
		case bytes.Equal(original[i:i+n], starred[i:i+n]): // asterisks that the program printed
			out = append(out, starred[i:i+n]...)
		default:
			out = append(out, "***"...)
		}
		i += n
	}
	return out
}
