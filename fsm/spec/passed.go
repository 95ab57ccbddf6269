package spec

import (
	"cmp"
	"encoding/json"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
)

// Passed describes how a spec passes values to its program. It is the same for a whole sweep.
type Passed struct {
	spec        *fsm.Spec
	command     *cmdline.Command
	args        map[string][]cmdline.Argument // by canonical key
	used        map[string]bool               // the canonical keys that have a placeholder
	readsConfig bool
}

// PassedBy analyzes the command of a spec.
func PassedBy(s *fsm.Spec) *Passed {
	p := &Passed{spec: s, command: cmdline.Parse(s), args: map[string][]cmdline.Argument{}, used: map[string]bool{}}
	words := strings.FieldsFunc(p.command.Text, func(r rune) bool { return strings.ContainsRune(" \t\r\n;&|'\"", r) })
	p.readsConfig = s.ReadsConfig || mentionsConfig(s) || slices.ContainsFunc(words, cmdline.IsConfig)
	for _, a := range p.command.Args {
		p.args[cmdline.CanonicalKey(a.Name)] = append(p.args[cmdline.CanonicalKey(a.Name)], a)
	}
	for _, a := range placeholders(s) {
		p.used[cmdline.CanonicalKey(strings.TrimSuffix(a.key, "..."))] = true
	}
	return p
}

// typed returns the value that the command spells out for a key, or nil. words are all the words
// that may belong to it.
func (p *Passed) typed(key string) (value json.RawMessage, words []string) {
	args := p.args[cmdline.CanonicalKey(key)]
	isAmbiguous := len(args) > 0 && p.used[cmdline.CanonicalKey(key)] && len(p.command.Calls) > 1
	if len(args) == 0 || isOwnKey(p.spec, key) || !cmdline.Consistent(args) || isAmbiguous {
		return nil, nil
	}
	for _, a := range args {
		if a.Computed() || a.HasPlaceholder() {
			return nil, nil
		}
		words = append(words, cmdline.Texts(a.Values)...)
	}
	var items []json.RawMessage
	for _, w := range args[len(args)-1].OwnValues() { // the last one wins
		item := json.RawMessage(w.Text)
		if !cmdline.IsNumber(w.Text) || !json.Valid(item) {
			item, _ = json.Marshal(w.Text) // a string can always be encoded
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
	for _, a := range p.command.Args {
		if value, _ := p.typed(a.Name); value != nil && p.args[cmdline.CanonicalKey(a.Name)][0].Word == a.Word && !isOwnKey(p.spec, cmdline.CanonicalKey(a.Name)) {
			list = append(list, fsm.Param{Key: strings.TrimLeft(a.Name, "+-"), Value: value})
		}
	}
	return list
}

// observed returns the observed parameter that stands for a submitted key, or nil.
func (p *Passed) observed(key string, got Received) *Parameter {
	known := got.Find(key)
	name := cmdline.CanonicalKey(key)
	if known == nil || string(known.Value) == hiddenParameter || isOwnKey(p.spec, key) || key == "command" {
		return nil
	}
	// The value may go to another option, as in --head-lr {lr}, or be read from the file later.
	if len(p.args[name]) == 0 && (p.used[name] || p.readsConfig) {
		return nil
	}
	started := slices.ContainsFunc(p.command.Calls, func(c cmdline.Call) bool { return c.Program == got.Program })
	for _, a := range p.args[name] {
		text := strings.Join(cmdline.Texts(a.OwnValues()), " ")
		composed := strings.Contains(text, "{") && placeholder().FindString(text) != text // as in runs/{name}
		if composed || (started && p.command.Calls[a.Call].Program != got.Program) {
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
		if !slices.ContainsFunc(submitted, func(s fsm.Param) bool { return cmdline.CanonicalKey(s.Key) == cmdline.CanonicalKey(option.Key) }) {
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

var (
	epochsKey = lazyregexp.New(`^(?i:(?:num_|n_?|max_|total_|nb_)?(?:train_)?epochs|max_epoch)$`)
	stepsKey  = lazyregexp.New(`^(?i:(?:max|num|n|total)_(?:train(?:ing)?_)?(?:iters?|iterations|steps|updates)|train_steps)$`)
	// otherPhase matches the sections of a config whose totals are not those of the training.
	otherPhase = lazyregexp.New(`(?i)sched|warm|eval|val|test|callback|sampl|diffus|env`)
)

// Totals returns the number of epochs and of steps that an experiment trains for, or 0 where that
// is unknown. Observed values take precedence over the command's options and the config.
func Totals(s *fsm.Spec, ordinal int, got Received) (epochs, steps int) {
	if s.NeedsKit() {
		return s.Epochs, 0
	}
	passed := PassedBy(s)
	config, _ := Flat(s, ordinal) // an unparsable one has no totals
	all := passed.Correct(slices.Concat(passed.Typed(), config), got)
	for _, p := range got.Parameters {
		all = append(all, fsm.Param{Key: p.Key, Value: p.Value})
	}
	for _, p := range slices.Backward(all) { // the first one wins
		dot := strings.LastIndexByte(p.Key, '.') + 1
		n, err := strconv.ParseFloat(unquoted(p.Value), 64)
		switch name := cmdline.CanonicalKey(p.Key[dot:]); {
		case err != nil || !(n >= 1 && n < 1<<31) || otherPhase().MatchString(p.Key[:dot]):
		case epochsKey().MatchString(name):
			epochs = int(math.Ceil(n))
		case stepsKey().MatchString(name):
			steps = int(n)
		}
	}
	return cmp.Or(epochs, s.Epochs), steps
}
