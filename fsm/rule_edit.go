package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// MaxTags is how many tags an experiment or a project may have.
const MaxTags = 50

// VersionOfEdits is from when on the state adds and removes single tags, and refuses a change by somebody who has not seen the one before. Two
// nodes may propose such changes at the same moment, so only apply can decide.
const VersionOfEdits = 6

// EditTag stands for what people have written of an experiment. It is another one after each change of its name, tags, notes or priority, and the same
// whatever else happens to the experiment.
func (e *Experiment) EditTag() string {
	return editTag(e.Tags, e.Name, e.Notes, e.Priority.String())
}

// EditTag is the same for a project.
func (p *Project) EditTag() string { return editTag(p.Tags, p.Metric, string(p.Goal), p.Notes) }

func editTag(tags []string, others ...string) string {
	h := sha256.New()
	for _, text := range slices.Concat(others, tags) {
		fmt.Fprintf(h, "%d %s", len(text), text)
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// Retag gives a list of tags without some and with others, each once.
func Retag(tags, add, remove []string) []string {
	tags = slices.DeleteFunc(slices.Clone(tags), func(tag string) bool { return slices.Contains(remove, tag) })
	for _, tag := range add {
		if !slices.Contains(tags, tag) {
			tags = append(tags, tag)
		}
	}
	return tags
}

// outdated refuses a change of what somebody else has changed since it was read.
func outdated(seen, now string) (Result, bool) {
	if seen == "" || seen == now {
		return Result{}, false
	}
	return refuse(Outdated, message.New("state.changed_meanwhile")), true
}
