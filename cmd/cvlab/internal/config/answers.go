package config

import (
	"fmt"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// InputAnswers holds the user's answers to whether a path is an input, and not an old output, by
// the directory of the submission and then by the path. Like DirectoryProjects, it is stored next to
// the login.
type InputAnswers map[string]map[string]bool

// InputAnswersPath returns the file of the InputAnswers.
func InputAnswersPath() (string, error) {
	path, err := LoginPath()
	return filepath.Join(filepath.Dir(path), "inputs.yaml"), err
}

// LoadInputAnswers reads the answers. If they are unreadable, the user is asked again.
func LoadInputAnswers() InputAnswers {
	var all InputAnswers
	path, _ := InputAnswersPath()
	text, _ := os.ReadFile(path)
	if yaml.Unmarshal(text, &all) != nil || all == nil {
		return InputAnswers{}
	}
	return all
}

// Record stores an answer.
func (a InputAnswers) Record(dir, name string, isInput bool) error {
	if a[dir] == nil {
		a[dir] = map[string]bool{}
	}
	a[dir][name] = isInput
	path, err := InputAnswersPath()
	if err == nil {
		err = saveYAML(path, a)
	}
	if err != nil {
		return fmt.Errorf("save the answer: %w", err)
	}
	return nil
}

// saveYAML writes a file that only the user can read.
func saveYAML(path string, value any) error {
	text, err := yaml.Marshal(value)
	if err == nil {
		err = atomicfile.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err != nil {
		return err
	}
	return atomicfile.Write(path, text, 0o600)
}
