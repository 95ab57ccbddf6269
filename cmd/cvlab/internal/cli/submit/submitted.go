package submit

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// submittedCommand is the command to run, as the submitter wrote it.
type submittedCommand struct {
	// words holds the command's arguments. If shell is set, they are fragments of a script.
	words []string
	shell bool
	kit   bool
	text  string
	// environment is the value of the config's environment key.
	environment string
	// spec is the parsed submission, or nil if it has errors.
	spec *fsm.Spec
}

// lookHere extracts the command from a request. Config errors are left for the server to report.
func lookHere(r api.AddRequest) submittedCommand {
	h := submittedCommand{words: r.Command, text: r.Config, environment: r.Environment}
	if whole, err := spec.Make(spec.Request(r), nil); err == nil {
		h.spec = &whole.Spec
	}
	if r.Config == "" {
		return h
	}
	made, err := spec.Make(spec.Request{Config: r.Config, Set: r.Set, Search: r.Search}, nil)
	if err != nil {
		return submittedCommand{kit: true}
	}
	h.kit = made.Spec.NeedsKit()
	h.words = made.Spec.Command
	if h.environment == "" {
		h.environment = made.Spec.Environment
	}
	if made.Spec.Shell != "" {
		h.shell = true
		h.words = []string{made.Spec.Shell}
	}
	return h
}

// pieces returns the command's arguments, with scripts split into words and --option=VALUE reduced
// to VALUE.
func (h submittedCommand) pieces() []string {
	var all []string
	for i, word := range h.words {
		parts := []string{word}
		if h.shell || strings.ContainsAny(word, betweenWords) {
			parts = strings.FieldsFunc(word, func(r rune) bool { return strings.ContainsRune(betweenWords, r) })
		}
		for j, part := range parts {
			if _, value, is := strings.Cut(part, "="); is {
				part = value
			}
			if module := moduleFile(parts, j); module != "" {
				part = module
			} else if module := moduleFile(h.words, i); module != "" {
				part = module
			}
			// A program without a slash is found via PATH.
			if part != "" && (i > 0 || j > 0 || strings.Contains(part, "/")) {
				all = append(all, part)
			}
		}
	}
	return all
}

// betweenWords lists the characters that separate words in a script.
const betweenWords = " \t\n\"'`;&|<>()"

// moduleFile returns the file of the Python module words[i] if "-m" precedes it, or "" otherwise.
func moduleFile(words []string, i int) string {
	if i == 0 || words[i-1] != "-m" {
		return ""
	}
	name := strings.ReplaceAll(words[i], ".", "/")
	for _, file := range []string{name + ".py", name + "/__main__.py", name + "/__init__.py"} {
		if isFile(file) {
			return file
		}
	}
	return ""
}

// namedFile returns the first argument that names a file in the current directory.
func (h submittedCommand) namedFile() string {
	for _, word := range h.pieces() {
		if filepath.IsLocal(word) && isFile(word) {
			return word
		}
	}
	return ""
}

// namesData is true if an argument is a directory of data in the current one, and none is a script,
// which has its own project.
func (h submittedCommand) namesData() bool {
	return len(h.scripts()) == 0 && slices.ContainsFunc(h.pieces(), func(word string) bool {
		isNamedSo := strings.HasPrefix(strings.ToLower(filepath.Clean(word)), "data")
		return isNamedSo && filepath.IsLocal(word) && localdata.Holds(word)
	})
}

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular()
}

// codeDir returns the directory to ship: the one specified, or the current one if the command names
// a file or data in it. This matches batch queues, which run a command in the directory it was
// submitted from.
func codeDir(f *submitFlags, h submittedCommand) (string, error) {
	if f.request.Code != "" || f.noCode {
		return f.request.Code, nil
	}
	if h.kit {
		return kitCheckout(), nil
	}
	file := h.namedFile()
	switch {
	case len(f.with) > 0:
		file = f.with[0]
	case file == "" && len(f.request.Datasets) == 0 && h.namesData() && !ship.TooBroad("."):
		return ".", nil
	case file == "":
		return "", nil
	}
	dir, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("get the working directory: %w", err)
	}
	if home, err := os.UserHomeDir(); (err == nil && filepath.Clean(home) == dir) || dir == "/" {
		return "", exitcode.Usagef("%s is in %s, which would be uploaded in full. Move it to its own directory, or use its absolute path: %s", file, dir, filepath.Join(dir, file))
	}
	return ".", nil
}

// valuesOf returns the strings in a config that could be paths.
func valuesOf(config string) []string {
	return strings.FieldsFunc(config, func(r rune) bool { return strings.ContainsRune(" \t\r\n\"'[]{},=()|", r) })
}
