package spec

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// binding is a key that a request sets, with the kind of its values.
type binding struct {
	key           string
	boolean, list bool
	// harmless is set if no value needs quotes in a shell.
	harmless bool
}

// bindingsOf returns the keys of the program among the settings of a request. Invalid settings have
// none; withSets reports them.
func bindingsOf(s *fsm.Spec, sets []string) (all []binding) {
	if len(sets) == 0 || s.NeedsKit() {
		return nil
	}
	text, _ := withSets("", sets, false)
	root, err := load(text)
	if err != nil {
		return nil
	}
	config, err := load(s.Config)
	sweeps := err != nil || !readBlock(config, &report{}).whole
	flatten(root, "", func(key string, v *yamldoc.Value) {
		choices := []*yamldoc.Value{v}
		if sweeps && v.IsList() && len(v.Items) > 0 {
			choices = v.Items
		}
		b := binding{key: key, boolean: true, harmless: true}
		for _, c := range choices {
			b.boolean = b.boolean && c.IsScalar() && c.PythonKind() == "bool"
			b.list = b.list || c.IsList()
			b.harmless = b.harmless && cmdline.Harmless().MatchString(strings.Join(c.Words(), ""))
		}
		if !isOwnKey(s, key) {
			all = append(all, b)
		}
	})
	if strings.Contains(strings.Join(sets, " "), searchPath) {
		for _, key := range searchedKeys(s) {
			all = append(all, binding{key: key, harmless: true})
		}
	}
	return all
}

// isOwnKey reports whether a config key is meant for cvlab, even if the program has an option of
// that name.
func isOwnKey(s *fsm.Spec, key string) bool {
	return key == "project" || key == "run_name" || (s.Sbatch && key == ArrayKey)
}

// WithOptions returns a spec whose command passes on the keys of sets: a placeholder replaces the
// value of each matching option. got is what an earlier run of the command received. It supplies
// other spellings of an option, and options that the command omits. WithOptions returns s itself if
// there is nothing to change.
func WithOptions(s *fsm.Spec, sets []string, got Received) *fsm.Spec {
	for _, b := range bindingsOf(s, sets) {
		c := cmdline.Parse(s)
		if (c.Inner > 0 && !b.harmless) || !placeholder().MatchString("{"+b.key+"}") {
			continue
		}
		edits := b.edits(c, usesKey(s, b.key), got)
		text, ok := usertext.ApplyEdits(c.Text, edits)
		if len(edits) == 0 || !ok {
			continue
		}
		out := *s
		switch {
		case s.Shell != "":
			out.Shell = text
		case c.Inner > 0:
			out.Command = slices.Clone(s.Command)
			out.Command[c.Inner] = text
		default:
			out.Command, _ = cmdline.SplitWords(text) // edits replace whole words, so the quotes still match
		}
		if storeCommand(&out) == nil { // otherwise the key is reported as unused
			s = &out
		}
	}
	return s
}

// usesKey reports whether a placeholder of the command or of its variables refers to a key.
func usesKey(s *fsm.Spec, key string) bool {
	return slices.ContainsFunc(placeholders(s), func(a reference) bool {
		_, _, ok := a.find(map[string]*yamldoc.Value{key: {}})
		return ok
	})
}

// edits returns the edits that pass a key to the program. used is set if it has a placeholder.
func (b binding) edits(c *cmdline.Command, used bool, got Received) (edits []usertext.Edit) {
	key := cmdline.CanonicalKey(b.key)
	known := got.Find(b.key)
	args := slices.DeleteFunc(slices.Clone(c.Args), func(a cmdline.Argument) bool {
		name := cmdline.CanonicalKey(a.Name)
		isAlias := known != nil && c.Calls[a.Call].Program == got.Program && known.HasName(name)
		return name != key && !isAlias && (!b.boolean || name != "no_"+key)
	})
	switch {
	case used && (len(args) == 0 || len(c.Calls) > 1 || slices.ContainsFunc(args, func(a cmdline.Argument) bool { return a.HasPlaceholder() })):
		return nil
	case len(args) == 0 && known != nil:
		return b.add(c, known, got.Program)
	case !cmdline.Consistent(args):
		return nil
	}
	for _, a := range args {
		e, ok := b.replace(a)
		if !ok {
			return nil
		}
		edits = append(edits, e)
	}
	return edits
}

var truthWord = lazyregexp.New(`^(?i:true|false|yes|no|on|off|[01])$`)

// replace returns the edit that gives an argument the value of a key, or false if none is safe.
func (b binding) replace(a cmdline.Argument) (usertext.Edit, bool) {
	values := a.OwnValues()
	isFlag := !a.Joined && (len(values) == 0 || (b.boolean && !truthWord().MatchString(values[0].Text)))
	switch name := cmdline.CanonicalKey(a.Name); {
	case isFlag && b.boolean:
		named := strings.TrimPrefix(name, "no_") == strings.TrimPrefix(cmdline.CanonicalKey(b.key), "no_")
		return usertext.Edit{From: a.Word.From, To: a.Word.To, Text: "{" + a.Name + "}"}, named && strings.HasPrefix(a.Name, "--")
	case a.Computed(), name == "no_"+cmdline.CanonicalKey(b.key):
		return usertext.Edit{}, false
	case isFlag:
		return usertext.Edit{From: a.Word.From, To: a.Word.To, Text: a.Name + " " + b.placeholder()}, true
	case a.Joined && (!b.list || !strings.HasPrefix(a.Name, "-")):
		return usertext.Edit{From: a.Word.From, To: a.Word.To, Text: a.Name + "={" + b.key + "}"}, true
	case b.list && !cmdline.IsNumber(values[0].Text):
		values = a.Values
	}
	return usertext.Edit{From: a.Word.From, To: values[len(values)-1].To, Text: a.Name + " " + b.placeholder()}, true
}

func (b binding) placeholder() string {
	if b.list {
		return "{" + b.key + "...}"
	}
	return "{" + b.key + "}"
}

// add returns the edit that adds a known parameter to the call of a program. It goes before the
// first argument of its form, because some programs give trailing words another meaning.
func (b binding) add(c *cmdline.Command, known *Parameter, program string) []usertext.Edit {
	at := slices.IndexFunc(c.Calls, func(x cmdline.Call) bool { return x.Program == program })
	text, _, _ := strings.Cut(known.Options, " ")
	switch {
	case at < 0, text == "": // a wrapper may not pass the option on
		return nil
	case strings.HasSuffix(text, "="):
		text += "{" + b.key + "}"
	case !known.isFlag():
		text += " " + b.placeholder()
	case !b.boolean || !usesKey(&fsm.Spec{Shell: text}, b.key):
		return nil
	}
	for _, a := range c.Args {
		if a.Call == at && strings.HasPrefix(a.Name, "-") != strings.HasSuffix(known.Options, "=") {
			return []usertext.Edit{{From: a.Word.From, To: a.Word.From, Text: text + " "}}
		}
	}
	return []usertext.Edit{{From: c.Calls[at].End, To: c.Calls[at].End, Text: " " + text}}
}

// unusedKeys returns the keys that do not reach the program, among those that sets changes and
// those that were unused before.
func unusedKeys(s *fsm.Spec, sets, before []string) []string {
	keys := slices.Clone(before)
	for _, b := range bindingsOf(s, sets) {
		keys = append(keys, b.key)
	}
	keys = slices.DeleteFunc(keys, func(key string) bool { return usesKey(s, key) })
	if len(keys) == 0 || s.NeedsKit() || s.Interactive || mentionsConfig(s) {
		return nil
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// UnusedInClone returns Spec.Unused for an edited copy of old, in whose text new and changed keys
// take the place of settings.
func UnusedInClone(s, old *fsm.Spec, ordinal int) []string {
	keys := slices.Clone(s.Unused)
	before, _ := Flat(old, ordinal) // without it, all keys count as new
	now, _ := Flat(s, 0)
	for _, p := range now {
		isNew := !slices.ContainsFunc(before, func(o fsm.Param) bool { return o.Key == p.Key })
		if ((isNew && old.Chosen(ordinal)) || slices.Contains(old.Unused, p.Key)) && !isOwnKey(s, p.Key) {
			keys = append(keys, p.Key)
		}
	}
	return unusedKeys(s, nil, keys)
}

// WarnUnused returns a warning for each key that the program does not receive, or that an option of
// the command contradicts. Make has already warned about swept keys.
func WarnUnused(s *fsm.Spec) (warnings []Problem) {
	root, err := load(s.Config)
	if err != nil || s.NeedsKit() || s.Interactive {
		return nil
	}
	passed := PassedBy(s)
	flatten(root, "", func(key string, v *yamldoc.Value) {
		if len(warnings) == maxWarnings || slices.ContainsFunc(s.Axes, func(a fsm.Axis) bool { return a.Key == key }) {
			return
		}
		short := message.Clip(key, 60)
		typed, _ := passed.typed(key)
		switch {
		case typed != nil && !sameValue(v.JSON(), typed):
			warnings = append(warnings, Problem{Key: key, Message: message.New("params.contradicted", "key", short, "value", shownValue(typed)),
				Hint: message.New("params.hint_contradicted", "value", "{"+short+"}")})
		case slices.Contains(s.Unused, key):
			warnings = append(warnings, Problem{Key: key, Message: message.New("params.unused", "key", short),
				Hint: message.New("params.hint_unused", "option", "{--"+short+"}", "override", short+"={"+short+"}", "file", "{"+ConfigFile+"}")})
		}
	})
	return warnings
}

// MayReadConfig reports whether the config has keys that the program can only get from its file,
// although the command does not mention that file.
func MayReadConfig(s *fsm.Spec) bool {
	root, err := load(s.Config)
	if err != nil || s.NeedsKit() || mentionsConfig(s) {
		return false
	}
	found := len(s.Unused) > 0
	flatten(root, "", func(key string, _ *yamldoc.Value) { found = found || (!isOwnKey(s, key) && !usesKey(s, key)) })
	return found
}

// SourceReadsConfig reports whether source code refers to the config file of its run.
func SourceReadsConfig(text string) bool {
	return strings.Contains(text, "CVLAB_CONFIG") || (strings.Contains(text, "CVLAB_RUN_DIR") && strings.Contains(text, ConfigFile))
}
