package outputs

import (
	"context"
	"os"
	"strconv"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
)

// announce records that a layer has changes. It says that a dataset's original lacks them, and how
// to change it. written and removed are results of exampleOf.
func (h *Hook) announce(a *fsm.Attempt, p places.Place, files int, written, removed string) error {
	if a == nil || (files == 0 && removed == "") {
		return nil
	}
	err := h.Remark(a, func(r *outcome.Remarks) {
		r.Written = append(r.Written, fsm.Written{Tree: p.Tree, Kept: p.Kept, Files: files, Removed: removed != ""})
	})
	if err != nil || p.Dataset == "" { // the files of a copy are put back
		return err
	}
	v := h.Replica.View()
	original := p.Path
	if t := v.Tree(p.Tree); t != nil {
		original = t.Path
	}
	var changes []message.Message
	if written != "" {
		command := []string{"cvlab", "get", strconv.FormatUint(a.Experiment, 10), p.Kept + "/.", "-o", original}
		if rank := a.Rank(h.Replica.ID()); rank > 0 {
			command = append(command, "--rank", strconv.Itoa(rank))
		}
		changes = append(changes, message.New("layer.moved", "dataset", p.Dataset, "example", written, "command", cmdline.QuoteWords(command)))
	}
	if removed != "" {
		changes = append(changes, message.New("layer.not_removed", "dataset", p.Dataset, "example", removed, "path", cmdline.ShellWord(original)))
	}
	return h.Remark(a, func(r *outcome.Remarks) { r.Changes = append(r.Changes, changes...) })
}

// exampleOf returns the quoted name of the first entry that matches, or "". It ignores locks and
// caches, which are not worth a warning.
func exampleOf(entries []entry, matches func(entry) bool) string {
	for _, e := range entries {
		if !localdata.IsVolatile(e.name()) && matches(e) {
			return quote(e.name())
		}
	}
	return ""
}

// isSupplied reports whether a file is a predecessor's, which the job has not changed.
func (e entry) isSupplied() bool {
	info, err := os.Lstat(e.file())
	return err == nil && info.ModTime().Equal(fsm.CodeTime())
}

func (e entry) hasContent() bool {
	info, err := os.Lstat(e.file())
	return err == nil && info.Size() > 0
}

// exampleOfRemoved is like exampleOf, for a path that the dataset has and the job has deleted.
func (h *Hook) exampleOfRemoved(ctx context.Context, p places.Place, entries []entry, layer runs.Layer) string {
	if example := exampleOf(entries, func(e entry) bool { return e.Removes && !e.isDir }); example != "" {
		return example
	}
	// The kernel marks a new directory just like one that has replaced a directory of the dataset.
	marked := exampleOf(entries, func(e entry) bool { return e.Removes })
	if marked == "" || h.Trees == nil {
		return ""
	}
	written := map[string]bool{}
	for _, e := range entries {
		written[e.name()] = true
	}
	name, err := h.Trees.FindPath(ctx, p.Tree, func(name string) bool {
		return layer.Hides(name) && !written[name] && !localdata.IsVolatile(name)
	})
	if err != nil {
		h.Logger.WarnContext(ctx, "failed to compare a run's directories with its dataset", "tree", p.Tree, "error", err)
		return marked
	}
	return quote(name)
}

func quote(name string) string {
	if name == "" {
		return ""
	}
	return message.Clip(strconv.Quote(name), 200)
}
