package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// MaxTags is the maximum number of tags on an experiment or a project.
const MaxTags = 50

// VersionOfEdits is the state version from which single tags can be added and removed, and an edit
// is rejected if the caller has not seen the previous one. Two nodes may propose edits
// concurrently, so only apply can decide.
const VersionOfEdits = 6

// EditTag returns a hash of an experiment's user-editable fields. It changes with the name, tags,
// notes, priority, time limit or resumable option, and with nothing else.
func (e *Experiment) EditTag() string {
	fields := []string{e.Name, e.Notes, e.Priority.String()}
	if e.TimeLimit != nil {
		fields = append(fields, time.Duration(e.TimeLimit.Limit).String())
	}
	if e.Resumable != "" {
		fields = append(fields, "resumable "+string(e.Resumable))
	}
	return editTag(e.Tags, fields...)
}

// EditTag returns a hash of a project's user-editable fields.
func (p *Project) EditTag() string { return editTag(p.Tags, p.Metric, string(p.Goal), p.Notes) }

func editTag(tags []string, others ...string) string {
	h := sha256.New()
	for _, text := range slices.Concat(others, tags) {
		fmt.Fprintf(h, "%d %s", len(text), text)
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// Retag returns a copy of tags with remove deleted and add appended, without duplicates.
func Retag(tags, add, remove []string) []string {
	tags = slices.DeleteFunc(slices.Clone(tags), func(tag string) bool { return slices.Contains(remove, tag) })
	for _, tag := range add {
		if !slices.Contains(tags, tag) {
			tags = append(tags, tag)
		}
	}
	return tags
}

// outdated rejects an edit of a record that has changed since the caller read it.
func outdated(seen, now string) (Result, bool) {
	if seen == "" || seen == now {
		return Result{}, false
	}
	return refuse(Outdated, message.New("state.changed_meanwhile")), true
}
