package fsm

import "github.com/deveronica/cvlab/fsm/message"

// MaxGroup is the maximum number of submissions in one entry.
const MaxGroup = 128

// Group holds submissions that arrived together. They are applied in order, each as if it were a
// separate entry with the group's time and log index, so a rejected or duplicate submission does
// not affect the others. Result.Group holds their results.
type Group struct {
	Submissions []Grouped `json:"submissions"`
	// Compress allows Encode to compress the entry. Submissions that arrive together usually come
	// from one script and differ in only a few values, and the log file rewrites its last entries
	// with each new one.
	Compress bool `json:"-" since:"10"`
}

// Grouped is one submission of a Group, with the fields of its Entry.
type Grouped struct {
	By         string `json:"by,omitempty"`
	Key        string `json:"key,omitempty"`
	Experiment uint64 `json:"experiment,omitempty"`
	Assistant  string `json:"assistant,omitempty"`
	Request    []byte `json:"request,omitempty" since:"19"`
	// Digest is the digest from Submit.Measure. Without it, each replica encodes the submission to
	// compute it.
	Digest []byte `json:"digest,omitempty" since:"10"`
	Submit
}

// Entry returns the submission as an entry of its own.
func (s *Grouped) Entry() Entry {
	return Entry{By: s.By, Key: s.Key, Experiment: s.Experiment, Assistant: s.Assistant, Request: s.Request, Command: &s.Submit}
}

// Kind implements Command.
func (*Group) Kind() string { return "group" }

// Submit rejects a submission before it writes anything. All submissions can therefore share one
// copy of the tables, which accounts for most of the savings.
func (c *Group) apply(t *tx) Result {
	if len(c.Submissions) == 0 || len(c.Submissions) > MaxGroup {
		return refuse(Invalid, message.New("state.group_size", "most", MaxGroup))
	}
	all := ok()
	taken := 0
	all.Group = make([]Result, len(c.Submissions))
	for i := range c.Submissions {
		s := &c.Submissions[i]
		e := s.Entry()
		t.by = s.By
		t.repeat = false
		all.Group[i] = t.runWith(e, s.Digest)
		if !t.repeat && !all.Group[i].Refused() {
			t.audit(e, all.Group[i], taken)
			taken++
		}
	}
	t.repeat = taken == 0 // then, like each submission alone, it leaves no trace
	return all
}
