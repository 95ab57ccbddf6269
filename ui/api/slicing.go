package api

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Pause describes a pause by time-slicing, or the request for one.
type Pause struct {
	// Since is when the run was paused, or when the pause was requested.
	Since time.Time `json:"since"`
	// For is the experiment that borrows the GPUs.
	For uint64 `json:"for"`
	// Reason is a sentence that names that experiment by its ID only.
	Reason string `json:"reason"`
	Codes  Codes  `json:"codes,omitzero"`
}

// Choice is a setting that a user turns on or off, or leaves to cvlab. It is also decoded from the
// JSON values true and false.
type Choice string

// Values of Choice.
const (
	Yes  Choice = "yes"
	No   Choice = "no"
	Auto Choice = "auto"
)

// ParseChoice parses yes, no or auto, and their usual synonyms.
func ParseChoice(text string) (Choice, error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "yes", "y", "true", "on", "1":
		return Yes, nil
	case "no", "n", "false", "off", "0":
		return No, nil
	case "auto":
		return Auto, nil
	}
	return "", &message.Error{Message: message.New("api.bad_choice", "value", message.Clip(text, 40))}
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *Choice) UnmarshalJSON(data []byte) (err error) {
	var text string
	if json.Unmarshal(data, &text) != nil {
		text = string(data)
	}
	if text == "" { // the zero value
		*c = ""
		return nil
	}
	*c, err = ParseChoice(text)
	return err
}

// Verdicts on an attempt that was started from a checkpoint.
const (
	Resumed     = "resumed"
	StartedOver = "started_over"
)

// Resumable reports whether time-slicing may pause an experiment, and why.
type Resumable struct {
	Value bool `json:"value"`
	// Option is the owner's choice.
	Option Choice `json:"option"`
	// Record is what cvlab has observed of the owner's program: resumed or started_over. It is
	// empty if there is no record.
	Record string `json:"record"`
	// Reason explains Value in one sentence.
	Reason string `json:"reason"`
	Codes  Codes  `json:"codes,omitzero"`
}

// ResumeRecord is what cvlab has observed when one program of one user was continued.
type ResumeRecord struct {
	User    string `json:"user"`
	Program string `json:"program"`
	// Verdict is resumed or started_over.
	Verdict string `json:"verdict"`
	// Experiment is the run in which it was observed. Its ID also clears the record.
	Experiment uint64    `json:"experiment"`
	At         time.Time `json:"at"`
}

// ResumeRecords lists resume records by user, newest first.
type ResumeRecords struct {
	Records []ResumeRecord `json:"records"`
}
