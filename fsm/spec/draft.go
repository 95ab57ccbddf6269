package spec

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
)

// Draft is a stored submission as editable text. Together with the spec's code and Private
// variables, it reproduces the submission.
type Draft struct {
	// Config includes the command and the options, even those that were specified outside the
	// config.
	Config string
	// Name is a name that was specified outside the config, or "" if there was none or it is now in
	// Config.
	Name string
	// Unknown lists the override keys that the config did not have. The program may never read
	// them.
	Unknown []string
}

// WholeBatch, passed as the ordinal to DraftOf, keeps the lists of a sweep.
const WholeBatch = -1

// DraftOf returns one experiment of a batch (ordinal from 0) as a draft, with key=value overrides
// applied. It omits dependencies. The error is an *Error.
func DraftOf(old *fsm.Spec, ordinal int, sets []string) (Draft, error) {
	old = WithOptions(old, sets, Received{})
	inText, err := remade(old, old.Config)
	if err != nil {
		return Draft{}, err
	}
	s := *old
	// A trial without values represents its entire search.
	if ordinal != WholeBatch && old.Chosen(ordinal) {
		one, err := Again(old, ordinal, Request{})
		if err != nil {
			return Draft{}, err
		}
		s = one.Spec
		s.MaxParallel = old.MaxParallel // the overrides may make it a sweep again
	}
	var d Draft
	var beside []string
	if old.Project != inText.Spec.Project {
		beside = append(beside, setting("project", old.Project))
	}
	switch {
	case old.Name == inText.Spec.Name:
	case strings.Contains(old.Name, "{{") && inText.Spec.Name == "":
		// Only in the config does it track edited values.
		beside = append(beside, setting("run_name", old.Name))
	default:
		d.Name = old.Name
	}
	if w := wishIn(s.Device); !reflect.DeepEqual(w, wishIn(inText.Spec.Device)) && (w.node != "" || has(s.Config, deviceKey)) {
		beside = append(beside, setting(deviceKey, w.text()))
		if has(s.Config, blockKey+".gpus") {
			beside = append(beside, blockKey+".gpus=null") // Copy writes the effective number
		}
	}
	hadBlock := has(s.Config, blockKey)
	if len(s.Command) > 0 && !has(s.Config, blockKey+".command") {
		beside = append(beside, setting(blockKey+".command", s.Command))
	}
	s.Config, err = withSets(s.Config, beside, s.NeedsKit())
	if err != nil {
		return Draft{}, err
	}
	d.Config, err = Copy(&s)
	if err != nil {
		return Draft{}, err
	}
	for _, set := range sets {
		key, _, _ := strings.Cut(set, "=")
		key = strings.TrimLeft(strings.TrimSpace(key), "+")
		if !has(d.Config, key) && !usesKey(old, key) && !slices.ContainsFunc(options(), func(o Option) bool { return o.Config == key }) {
			d.Unknown = append(d.Unknown, key)
		}
	}
	d.Config, err = withSets(d.Config, sets, s.NeedsKit())
	if err != nil {
		return Draft{}, err
	}
	if !hadBlock {
		d.Config = withBlockLast(d.Config)
	}
	return d, nil
}

// text formats the machine and GPUs of a wish as a device string, which cannot express a GPU count.
func (w wish) text() string {
	switch {
	case w.cpu:
		return strings.TrimPrefix(w.node+":cpu", ":")
	case len(w.indexes) > 0:
		return w.node + ":" + strings.ReplaceAll(fmt.Sprint(w.indexes), " ", ",")
	}
	return cmp.Or(w.node, "any")
}

// setting formats key=value. Plain words are left unquoted, as a user would write them.
func setting[T string | []string](key string, value T) string {
	if word, is := any(value).(string); is && isPlainKey(word) {
		return key + "=" + word
	}
	text, _ := json.Marshal(value) // marshaling strings cannot fail
	return key + "=" + string(text)
}

// has reports whether a config contains a dotted key.
func has(text, key string) bool {
	root, err := load(text)
	if err != nil {
		return false
	}
	_, p, _, err := locate(root, strings.Split(key, "."))
	return err == nil && p != nil
}

// withBlockLast moves a cvlab: block that overrides have put on one line to the end, with one line
// per option. If that is not possible, it returns text unchanged.
func withBlockLast(text string) string {
	root, err := load(text)
	if err != nil || root.get(blockKey) == nil {
		return text
	}
	block := root.get(blockKey)
	edits, done := newSource(text).removePair(root, block)
	rest, applied := applyEdits(text, edits)
	if len(root.pairs) == 1 {
		rest = ""
	} else if !done || !applied {
		return text
	}
	if rest != "" && !strings.HasSuffix(rest, "\n") {
		rest += "\n"
	}
	lines := []string{rest + blockKey + ":"}
	for _, p := range block.val.pairs {
		lines = append(lines, "  "+p.key.Value+": "+inlineText(p.val))
	}
	want := *root
	want.pairs = append(slices.DeleteFunc(slices.Clone(root.pairs), func(p *pair) bool { return p == block }), block)
	if out := strings.Join(lines, "\n") + "\n"; holds(out, &want) {
		return out
	}
	return text
}

// plainWord matches a string that needs no quotes inside brackets and that no YAML parser reads as
// a number.
var plainWord = pattern(`^(?:--?[A-Za-z]|\.{0,2}/|[A-Za-z_])[A-Za-z0-9_./=+-]*$`)

// inlineText formats a value on one line, with quotes only where needed.
func inlineText(v *value) string {
	var parts []string
	switch v.kind {
	case yaml.SequenceNode:
		for _, item := range v.items {
			parts = append(parts, inlineText(item))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case yaml.MappingNode:
		for _, p := range v.pairs {
			parts = append(parts, entryText([]string{p.key.Value}, inlineText(p.val)))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	}
	if v.tag != "!!str" {
		return cmp.Or(v.text, "null")
	}
	// The secret that replaces it may contain commas or backslashes.
	if strings.Contains(v.text, hiddenValue) && !hasControl(v.text) {
		return "'" + strings.ReplaceAll(v.text, "'", "''") + "'"
	}
	if plainWord().MatchString(v.text) && !pyBool().MatchString(v.text) && !pyNull().MatchString(v.text) {
		return v.text
	}
	return doubleQuoted(v.text)
}

// KeptEnv returns the values of the named variables that old's request specified outside its
// config. It omits a variable that the new config sets or changes, since the user's latest edit
// must win.
func KeptEnv(old *fsm.Spec, config string, names []string) map[string]string {
	envOf := func(text string) map[string]string {
		root, err := load(text)
		if err != nil {
			return nil
		}
		return readBlock(root, &report{}).spec.Env
	}
	before, now := envOf(old.Config), envOf(config)
	kept := map[string]string{}
	for _, name := range Private(old) {
		if text, written := now[name]; slices.Contains(names, name) && (!written || text == before[name]) {
			kept[name] = old.Env[name]
		}
	}
	return kept
}
