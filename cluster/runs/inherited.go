package runs

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/deveronica/cvlab/fsm"
)

// InheritedFile is where releases without an InputsFile list some of an attempt's inputs, as JSON.
const InheritedFile = ".cvlab-inherited"

// LegacyInput is an entry of an InheritedFile.
type LegacyInput struct {
	Path string `json:"path"`
	Input
	Shared bool `json:"shared,omitempty"` // stands for FromRankZero
}

// ReadLegacyInputs parses an InheritedFile. It has only metrics files and the files of rank 0, so
// the result cannot tell which files are supplied or deleted.
func ReadLegacyInputs(r io.Reader) (*Inputs, error) {
	var list []LegacyInput
	if err := json.NewDecoder(io.LimitReader(r, maxInputs)).Decode(&list); err != nil {
		return nil, fmt.Errorf("read %s: %w", InheritedFile, err)
	}
	in := &Inputs{Files: make(map[string]Input, len(list))}
	for _, f := range list {
		switch {
		case f.Shared:
			f.Origin = FromRankZero
		case f.Modified.Equal(fsm.CodeTime()):
			f.Origin = FromSubmission
		default:
			f.Origin = FromAttempt
		}
		in.Files[f.Path] = f.Input
	}
	return in, nil
}

// Legacy returns the entries that an InheritedFile would have.
func (in *Inputs) Legacy() (list []LegacyInput) {
	for name, f := range in.Files {
		if shared := f.Origin == FromRankZero; shared || f.Head != 0 {
			list = append(list, LegacyInput{Path: name, Input: f, Shared: shared})
		}
	}
	return list
}
