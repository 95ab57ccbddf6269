package fsm

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// MaxTags is the maximum number of tags on an experiment or a project.
const MaxTags = 50

// An edit is rejected if the caller has not seen the previous one. Two nodes may propose edits
// concurrently, so only apply can decide.

// EditTag returns a hash of an experiment's user-editable fields. It changes with the name, tags,
// notes, priority, time limit, resumable or on_resume option, and with nothing else.
func (e *Experiment) EditTag() string {
	fields := []string{e.Name, e.Notes, e.Priority.String()}
	if e.TimeLimit != nil {
		fields = append(fields, time.Duration(e.TimeLimit.Limit).String())
	}
	if e.Resumable != "" {
		fields = append(fields, "resumable "+string(e.Resumable))
	}
	if e.OnResume != "" {
		fields = append(fields, "on_resume "+e.OnResume)
	}
	return editTag(e.Tags, fields...)
}

// An edit is rejected if the caller has not seen the previous one. Two nodes may propose edits
// concurrently, so only apply can decide.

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
	tags = without(tags, remove)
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

// Needs are the resources that replace the submitted ones for a single experiment.
type Needs struct {
	Device   Device            `json:"device"`
	CPUs     int               `json:"cpus,omitempty"`
	Memory   uint64            `json:"memory,omitempty"`
	Where    map[string]string `json:"where,omitempty"`
	Launcher string            `json:"launcher,omitempty"`
}

// Needs returns the resources of a spec.
func (s *Spec) Needs() Needs { return Needs{s.Device, s.CPUs, s.Memory, s.Where, s.Launcher} }

// Apply replaces the options of a spec that were changed for the experiment.
func (e *Experiment) Apply(s *Spec) {
	if e.TimeLimit != nil {
		s.TimeLimit = e.TimeLimit.Limit
	}
	if n := e.Needs; n != nil {
		s.Device = n.Device
		s.CPUs = n.CPUs
		s.Memory = n.Memory
		s.Where = n.Where
		s.Launcher = n.Launcher
	}
	if d := e.Data; d != nil {
		s.Inputs = slices.Concat(d.Datasets, slices.DeleteFunc(slices.Clone(s.Inputs), isDataset))
		s.LocalData = d.LocalData
	}
	if e.Copies != nil {
		s.Inputs = slices.Concat(s.Inputs, e.Copies.Inputs)
	}
	s.OnResume = cmp.Or(e.OnResume, s.OnResume)
	if s.OnResume == OnResumeAuto {
		s.OnResume = ""
	}
}

// Edited reports whether the experiment has options of its own, and not only those of its batch.
func (e *Experiment) Edited() bool {
	return e.TimeLimit != nil || e.Resumable != "" || e.Needs != nil || e.Data != nil || e.Copies != nil || e.OnResume != ""
}

// For returns the batch as it applies to one of its experiments: a copy with the experiment's own
// options if it has any, and otherwise b itself.
func (b *Batch) For(e *Experiment) *Batch {
	if b == nil {
		return nil
	}
	if e.TimeLimit == nil && e.Needs == nil && e.Data == nil && e.Copies == nil && e.OnResume == "" {
		return b
	}
	own := *b
	e.Apply(&own.Spec)
	if e.OnResume != "" {
		own.ResumeKey = own.Spec.resumeKey()
	}
	return &own
}
