package outcome

import (
	"regexp"
	"slices"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Remarks are what the preparation and cleanup of an attempt add to its outcome.
type Remarks struct {
	// ReadOnly has the remedy for each input that the job could not write to.
	ReadOnly []message.Message `json:"read_only,omitempty"`
	// Changes says what became of the files that the job wrote into its datasets.
	Changes []message.Message `json:"changes,omitempty"`
	Written []fsm.Written     `json:"written,omitempty"`
}

// failedWrite is broad, because each library has its own words, and a match only adds advice.
var failedWrite = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)read[- ]?only|permission|denied|not permitted|EROFS|EACCES|(?:errno|error)\W*(?:13|30)\b|\block|writ(?:e|able|ing)|(?:unable to|cannot|can't|could not|failed to) (?:open|create)`)
})

// WithRemarks adds the remarks that apply to an outcome. tail is the end of the output.
func (o Outcome) WithRemarks(r Remarks, tail []byte) Outcome {
	o.Written = r.Written
	advice := r.Changes
	if o.Class == fsm.ClassUserError && failedWrite().Match(tail) {
		advice = slices.Concat(r.ReadOnly, advice)
	}
	advice = advice[:min(len(advice), 3)] // the message is stored in the replicated state
	switch {
	case len(advice) == 0:
	case o.Class == fsm.ClassCompleted:
		if !o.Message.IsZero() {
			advice = slices.Concat(advice, []message.Message{o.Message})
		}
		o.Message = message.New("layer.warning", "problem", message.All(advice))
	case o.Message.IsZero():
		o.Message = message.All(advice)
	default:
		o.Message = message.New("layer.advised", "reason", o.Message, "advice", message.All(advice))
	}
	return o
}
