package spec

import (
	"encoding/json"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Passed describes how a spec passes values to its program. It is the same for a whole sweep.
type Passed struct {
	spec        *fsm.Spec
	command     *commandLine
	args        map[string][]argument // by canonical key
	used        map[string]bool       // the canonical keys that have a placeholder
	readsConfig bool
}

// PassedBy analyzes the command of a spec.
func PassedBy(s *fsm.Spec) *Passed {
	p := &Passed{spec: s, command: parseCommand(s), args: map[string][]argument{}, used: map[string]bool{}}
	p.readsConfig = s.ReadsConfig || mentionsConfig(s) || slices.ContainsFunc(textsOf(shellWords(p.command.text)), IsConfig)
	for _, a := range p.command.args {
		p.args[CanonicalKey(a.name)] = append(p.args[CanonicalKey(a.name)], a)
	}
	for _, a := range placeholders(s) {
		p.used[CanonicalKey(strings.TrimSuffix(a.key, "..."))] = true
	}
	return p
}

// typed returns the value that the command spells out for a key, or nil. words are all the words
// that may belong to it.
func (p *Passed) typed(key string) (value json.RawMessage, words []string) {
	args := p.args[CanonicalKey(key)]
	if len(args) == 0 || isOwnKey(p.spec, key) || !consistent(args) || p.used[CanonicalKey(key)] && len(p.command.calls) > 1 {
		return nil, nil
	}
	for _, a := range args {
		if a.computed() || a.hasPlaceholder() {
			return nil, nil
		}
		words = append(words, textsOf(a.values)...)
	}
	var items []json.RawMessage
	for _, w := range args[len(args)-1].ownValues() { // the last one wins
		item := json.RawMessage(w.text)
		if !isNumber(w.text) || !json.Valid(item) {
			item, _ = json.Marshal(w.text) // a string can always be encoded
		}
		items = append(items, item)
	}
	switch len(items) {
	case 0:
		return json.RawMessage("true"), nil
	case 1:
		return items[0], words
	}
	value, _ = json.Marshal(items) // its items are valid
	return value, words
}

// Typed returns the values that the command spells out, by the names of their options.
func (p *Passed) Typed() (list []fsm.Param) {
	for _, a := range p.command.args {
		if value, _ := p.typed(a.name); value != nil && p.args[CanonicalKey(a.name)][0].word == a.word && !isOwnKey(p.spec, CanonicalKey(a.name)) {
			list = append(list, fsm.Param{Key: strings.TrimLeft(a.name, "+-"), Value: value})
		}
	}
	return list
}

// observed returns the observed parameter that stands for a submitted key, or nil.
func (p *Passed) observed(key string, got Received) *Parameter {
	known, name := got.Find(key), CanonicalKey(key)
	if known == nil || string(known.Value) == hiddenParameter || isOwnKey(p.spec, key) || key == "command" {
		return nil
	}
	// The value may go to another option, as in --head-lr {lr}, or be read from the file later.
	if len(p.args[name]) == 0 && (p.used[name] || p.readsConfig) {
		return nil
	}
	started := slices.ContainsFunc(p.command.calls, func(c programCall) bool { return c.program == got.Program })
	for _, a := range p.args[name] {
		text := strings.Join(textsOf(a.ownValues()), " ")
		composed := strings.Contains(text, "{") && placeholder().FindString(text) != text // as in runs/{name}
		if composed || started && p.command.calls[a.call].program != got.Program {
			return nil
		}
	}
	return known
}

// actual returns the value that the program received for a submitted one, or nil if it received
// none. differs is false if that is merely another form of the submitted value.
func (p *Passed) actual(submitted fsm.Param, got Received) (value json.RawMessage, differs bool) {
	typed, words := p.typed(submitted.Key)
	known := p.observed(submitted.Key, got)
	switch {
	case known != nil:
		value = known.Value
	case typed != nil:
		value = typed
	case slices.Contains(p.spec.Unused, submitted.Key):
		return nil, true
	default:
		return submitted.Value, false
	}
	if sameValue(submitted.Value, value) || strings.Contains(string(submitted.Value), hiddenValue) {
		return submitted.Value, false
	}
	if known == nil || typed == nil || !sameValue(submitted.Value, typed) {
		return value, true
	}
	// Only the parser knows which of the words after an option are its values.
	within := strings.Contains(normalized(strings.Join(words, " ")), normalized(unquoted(value)))
	return value, !within && len(words) > 0 && !known.isFlag()
}

// Correct returns settings with the values that the program received, and without the keys that it
// did not receive.
func (p *Passed) Correct(settings []fsm.Param, got Received) []fsm.Param {
	var out []fsm.Param
	for _, s := range settings {
		if value, _ := p.actual(s, got); value != nil {
			out = append(out, fsm.Param{Key: s.Key, Value: value})
		}
	}
	return out
}

// Mismatch is a submitted value that the program did not receive.
type Mismatch struct {
	Key, Submitted string
	// Received is what it received instead, unless Unused is set.
	Received string
	Unused   bool
}

// Mismatches compares the config and the options of an experiment with what its program received.
func (p *Passed) Mismatches(ordinal int, got Received) (list []Mismatch) {
	submitted, _ := Flat(p.spec, ordinal) // a trial may have no config yet
	for _, option := range p.Typed() {
		if !slices.ContainsFunc(submitted, func(s fsm.Param) bool { return CanonicalKey(s.Key) == CanonicalKey(option.Key) }) {
			submitted = append(submitted, option)
		}
	}
	for _, s := range submitted {
		if value, differs := p.actual(s, got); differs {
			list = append(list, Mismatch{Key: s.Key, Submitted: shownValue(s.Value), Received: shownValue(value), Unused: value == nil})
		}
	}
	return list
}

// sameValue reports whether two values differ at most in form, as 1e-3 and 0.001 do, "1,2" and
// [1, 2], or a path and its absolute version.
func sameValue(a, b json.RawMessage) bool {
	x, y := unquoted(a), unquoted(b)
	if path.IsAbs(y) && !path.IsAbs(x) {
		x, y = path.Base(x), path.Base(y)
	}
	return x == y || normalized(x) == normalized(y)
}

// normalized returns the items of a text in one spelling, each between spaces.
func normalized(text string) string {
	out := " "
	for _, item := range strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return strings.ContainsRune(` ,[]()"'`, r) }) {
		switch n, err := strconv.ParseFloat(item, 64); {
		case err == nil:
			item = strconv.FormatFloat(n, 'g', -1, 64)
		case slices.Contains([]string{"true", "yes", "on", "t", "y"}, item):
			item = "1"
		case slices.Contains([]string{"false", "no", "off", "f", "n"}, item):
			item = "0"
		case item == "none":
			item = "null"
		}
		out += path.Clean(item) + " "
	}
	return out
}

// unquoted returns a JSON string without its quotes, and any other value unchanged.
func unquoted(value json.RawMessage) string {
	var text string
	if len(value) == 0 || value[0] != '"' || json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}

func shownValue(value json.RawMessage) string { return message.Clip(unquoted(value), 200) }
