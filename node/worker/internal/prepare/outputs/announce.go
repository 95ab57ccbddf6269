package outputs

import (
	"os"
	"strconv"

	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
)

// announce says that a dataset's original was not changed, and how to change it. written and removed
// are results of exampleOf.
func (h *Hook) announce(a *fsm.Attempt, p places.Place, written, removed string) error {
	if a == nil || written+removed == "" {
		return nil
	}
	v := h.Replica.View()
	original := p.Path
	if t := v.Tree(p.Tree); t != nil {
		original = t.Path
	}
	var changes []message.Message
	if written != "" && v.Version() >= fsm.Version18 {
		command := []string{"cvlab", "get", strconv.FormatUint(a.Experiment, 10), p.Kept + "/.", "-o", original}
		if rank := a.Rank(h.Replica.ID()); rank > 0 {
			command = append(command, "--rank", strconv.Itoa(rank))
		}
		changes = append(changes, message.New("layer.moved", "dataset", p.Dataset, "example", written, "command", cmdline.QuoteWords(command)))
	}
	if removed != "" && v.Version() >= fsm.Version19 {
		changes = append(changes, message.New("layer.not_removed", "dataset", p.Dataset, "example", removed, "path", cmdline.ShellWord(original)))
	}
	return h.Remark(a, func(r *outcome.Remarks) { r.Changes = append(r.Changes, changes...) })
}

// exampleOf returns the quoted name of the first entry that matches, or "". It ignores locks and
// caches, which are not worth a warning.
func exampleOf(entries []entry, matches func(entry) bool) string {
	for _, e := range entries {
		if !localdata.IsVolatile(e.name()) && matches(e) {
			return message.Clip(strconv.Quote(e.name()), 200)
		}
	}
	return ""
}

func (e entry) hasContent() bool {
	info, err := os.Lstat(e.file())
	return err == nil && info.Size() > 0
}

// isDeletion excludes directories, because the kernel also makes new ones opaque.
func (e entry) isDeletion() bool { return e.Removes && !e.isDir }
