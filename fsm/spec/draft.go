package spec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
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
	if w := wishIn(s.Device); !reflect.DeepEqual(w, wishIn(inText.Spec.Device)) && (w.node != "" || yamldoc.Has(s.Config, deviceKey)) {
		beside = append(beside, setting(deviceKey, w.text()))
		if yamldoc.Has(s.Config, blockKey+".gpus") {
			beside = append(beside, blockKey+".gpus=null") // Copy writes the effective number
		}
	}
	hadBlock := yamldoc.Has(s.Config, blockKey)
	if len(s.Command) > 0 && !yamldoc.Has(s.Config, blockKey+".command") {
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
		if !yamldoc.Has(d.Config, key) && !usesKey(old, key) && !slices.ContainsFunc(options(), func(o Option) bool { return o.Config == key }) {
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
	if word, is := any(value).(string); is && yamldoc.IsPlainKey(word) {
		return key + "=" + word
	}
	text, _ := json.Marshal(value) // marshaling strings cannot fail
	return key + "=" + string(text)
}

// withBlockLast moves a cvlab: block that overrides have put on one line to the end, with one line
// per option. If that is not possible, it returns text unchanged.
func withBlockLast(text string) string {
	root, err := load(text)
	if err != nil || root.Get(blockKey) == nil {
		return text
	}
	block := root.Get(blockKey)
	edits, done := yamldoc.NewSource(text).RemovePair(root, block)
	rest, applied := usertext.ApplyEdits(text, edits)
	if len(root.Pairs) == 1 {
		rest = ""
	} else if !done || !applied {
		return text
	}
	if rest != "" && !strings.HasSuffix(rest, "\n") {
		rest += "\n"
	}
	lines := []string{rest + blockKey + ":"}
	for _, p := range block.Val.Pairs {
		lines = append(lines, "  "+p.Key.Value+": "+inlineText(p.Val))
	}
	want := *root
	want.Pairs = append(slices.DeleteFunc(slices.Clone(root.Pairs), func(p *yamldoc.Pair) bool { return p == block }), block)
	if out := strings.Join(lines, "\n") + "\n"; yamldoc.Holds(out, &want) {
		return out
	}
	return text
}

// plainWord matches a string that needs no quotes inside brackets and that no YAML parser reads as
// a number.
var plainWord = lazyregexp.New(`^(?:--?[A-Za-z]|\.{0,2}/|[A-Za-z_])[A-Za-z0-9_./=+-]*$`)

// inlineText formats a value on one line, with quotes only where needed.
func inlineText(v *yamldoc.Value) string {
	var parts []string
	switch v.Kind {
	case yaml.SequenceNode:
		for _, item := range v.Items {
			parts = append(parts, inlineText(item))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case yaml.MappingNode:
		for _, p := range v.Pairs {
			parts = append(parts, yamldoc.EntryText([]string{p.Key.Value}, inlineText(p.Val)))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	}
	if v.Tag != "!!str" {
		return cmp.Or(v.Text, "null")
	}
	// The secret that replaces it may contain commas or backslashes.
	if strings.Contains(v.Text, hiddenValue) && !usertext.HasControl(v.Text) {
		return "'" + strings.ReplaceAll(v.Text, "'", "''") + "'"
	}
	if plainWord().MatchString(v.Text) && !yamldoc.PyBool().MatchString(v.Text) && !yamldoc.PyNull().MatchString(v.Text) {
		return v.Text
	}
	return strconv.Quote(v.Text) // YAML has the same escapes, and they keep line breaks
}

// KeptEnv returns the values of the named variables that old's request specified outside its
// config. It omits a variable that the new config sets or changes, since the user's latest edit
// must win.
func KeptEnv(old *fsm.Spec, config string, names []string) map[string]string {
	before, now := envOf(old.Config), envOf(config)
	kept := map[string]string{}
	for _, name := range Private(old) {
		if text, written := now[name]; slices.Contains(names, name) && (!written || text == before[name]) {
			kept[name] = old.Env[name]
		}
	}
	return kept
}

// Copy returns a config that is equivalent to a spec, for editing and resubmission: the submitted
// text, plus the command and options that the request specified separately. It omits dependencies,
// and variables that were not in the text, since those may be secrets.
func Copy(s *fsm.Spec) (string, error) {
	inText := &fsm.Spec{}
	if s.Config != "" {
		made, err := Make(Request{Config: s.Config}, nil)
		if err != nil {
			return "", err
		}
		inText = &made.Spec
	}
	var sets []string
	set := func(key string, value any) error {
		text, err := json.Marshal(value)
		if err != nil {
			return fmt.Errorf("write %s into a config: %w", key, err)
		}
		sets = append(sets, key+"="+string(text))
		return nil
	}
	if len(s.Command) > 0 && len(inText.Command) == 0 {
		if err := set(blockKey+".command", s.Command); err != nil {
			return "", err
		}
	}
	if d := s.Device; d.Node != inText.Device.Node {
		device := d.Node
		if len(d.Indexes) > 0 {
			device += ":" + strings.ReplaceAll(fmt.Sprint(d.Indexes), " ", ",")
		}
		if err := set(deviceKey, device); err != nil {
			return "", err
		}
	}
	said := map[string]json.RawMessage{}
	for _, p := range Asked(inText) {
		said[p.Key] = p.Value
		if !slices.ContainsFunc(Asked(s), func(x fsm.Param) bool { return x.Key == p.Key }) {
			sets = append(sets, blockKey+"."+p.Key+"=null")
		}
	}
	for _, p := range Asked(s) {
		if p.Key != "env" && p.Key != searchKey && !strings.HasPrefix(p.Key, "after") && !bytes.Equal(said[p.Key], p.Value) {
			sets = append(sets, blockKey+"."+p.Key+"="+string(p.Value))
		}
	}
	return withSets(s.Config, append(sets, waivedReservations(s)...), s.NeedsKit())
}
