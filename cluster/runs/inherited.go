package runs

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/deveronica/cvlab/fsm"
)

// InheritedFile lists some of an attempt's inputs, as JSON stored by releases without an InputsFile.
const InheritedFile = ".cvlab-inherited"

// ReadLegacyInputs parses an InheritedFile. It has only metrics files and the files of rank 0, so
// the result cannot tell which files are supplied or deleted.
func ReadLegacyInputs(r io.Reader) (*Inputs, error) {
	var list []struct {
		Path string `json:"path"`
		Input
		Shared bool `json:"shared"` // stands for FromRankZero
	}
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
