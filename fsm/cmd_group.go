package fsm

import "github.com/deveronica/cvlab/fsm/message"

// VersionOfGroups is from when on submissions may share an entry of the log.
const VersionOfGroups = 9

// MaxGroup is how many submissions share one entry at most.
const MaxGroup = 128

// Group is submissions that arrived together. They are applied in their order, each as if it were an entry of its own with the group's
// time and log index. So one that is refused or repeated stops no other. Result.Group has their answers.
type Group struct {
	Submissions []Grouped `json:"submissions"`
	// Compress lets Encode compress the entry. Submissions that arrive together mostly come from one script and differ in a few values, and
	// the log's file writes its last entries again with each new one.
	Compress bool `json:"-" since:"10"`
}

// Grouped is one submission of a Group, with the fields of its Entry.
type Grouped struct {
	By         string `json:"by,omitempty"`
	Key        string `json:"key,omitempty"`
	Experiment uint64 `json:"experiment,omitempty"`
	Assistant  string `json:"assistant,omitempty"`
	// Digest is that of Submit.Measure. Without it, each replica encodes the submission to compute it.
	Digest []byte `json:"digest,omitempty" since:"10"`
	Submit
}

// Kind implements Command.
func (*Group) Kind() string { return "group" }

func (*Group) since() int { return VersionOfGroups }

// Submit refuses before it writes anything. That lets all submissions change the same copy of the tables, which is most of the saving.
func (c *Group) apply(t *tx) Result {
	if len(c.Submissions) == 0 || len(c.Submissions) > MaxGroup {
		return refuse(Invalid, message.New("state.group_size", "most", MaxGroup))
	}
	all, taken := ok(), 0
	all.Group = make([]Result, len(c.Submissions))
	for i := range c.Submissions {
		s := &c.Submissions[i]
		e := Entry{By: s.By, Key: s.Key, Experiment: s.Experiment, Assistant: s.Assistant, Command: &s.Submit}
		t.by, t.repeat = s.By, false
		if all.Group[i] = t.runWith(e, s.Digest); !t.repeat && !all.Group[i].Refused() {
			t.audit(e, all.Group[i], taken)
			taken++
		}
	}
	t.repeat = taken == 0 // then it leaves no trace, like each of them alone
	return all
}
