package spec

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// WithCommand returns the spec of one experiment of a batch (ordinal from 0) with another command,
// for Again. The error is an *Error.
func WithCommand(old *fsm.Spec, ordinal int, argv []string) (*fsm.Spec, error) {
	if err := checkWords(argv); err != nil {
		return nil, refuse(Problem{Key: "command", Message: message.Of(err)})
	}
	text, err := alone(old, ordinal)
	if err != nil {
		return nil, err
	}
	before, err := remade(old, text)
	if err != nil {
		return nil, err
	}
	s := *old
	s.Command, s.Shell, s.Axes, s.Search = slices.Clone(argv), "", nil, nil
	gone := append(replacedKeys(old, &s, text), blockKey+".command")
	if len(old.Command) == 0 || old.Command[0] != argv[0] { // otherwise only the script's arguments change
		s.Script, s.Sbatch = "", false
		gone = append(gone, blockKey+".script", blockKey+".sbatch")
	}
	for _, key := range gone {
		text = withoutKey(text, key)
	}
	if has(text, blockKey+".script") {
		text, err = withSets(text, []string{setting(blockKey+".command", argv)}, false)
		if err != nil {
			return nil, err
		}
	}
	s.Config = text
	after, err := remade(&s, text)
	if err != nil {
		return nil, err
	}
	if s.Name == before.Spec.Name { // the user has not named it
		s.Name = after.Spec.Name
	}
	return &s, nil
}

// replacedKeys returns the keys of a config whose values the command of s no longer gets: those that
// only the old command has placeholders for, and those that s sets itself. They would be recorded as
// parameters that the program never received.
func replacedKeys(old, s *fsm.Spec, config string) (keys []string) {
	root, err := load(config)
	if err != nil || slices.ContainsFunc(s.Command, readsConfig().MatchString) {
		return nil
	}
	flatten(root, "", func(key string, v *value) {
		isKey := func(a asked) bool {
			_, _, ok := a.find(map[string]*value{key: v})
			return ok
		}
		setsKey := func(word string) bool {
			name, _, _ := strings.Cut(word, "=")
			return word != key && strings.ReplaceAll(strings.TrimLeft(name, "-+"), "-", "_") == strings.ReplaceAll(key, "-", "_")
		}
		if !slices.ContainsFunc(placeholders(s), isKey) && (slices.ContainsFunc(placeholders(old), isKey) || slices.ContainsFunc(s.Command, setsKey)) {
			keys = append(keys, key)
		}
	})
	return keys
}

// withoutKey removes a dotted key from a config, and the maps that become empty.
func withoutKey(text, key string) string {
	root, err := load(text)
	if err != nil {
		return text
	}
	parts := strings.Split(key, ".")
	m, p, _, err := locate(root, parts)
	switch {
	case err != nil || p == nil:
		return text
	case len(m.pairs) == 1 && m == root:
		return ""
	case len(m.pairs) == 1:
		return withoutKey(text, strings.Join(parts[:len(parts)-1], "."))
	}
	edits, done := newSource(text).removePair(m, p)
	if rest, applied := applyEdits(text, edits); done && applied {
		return rest
	}
	return text
}
