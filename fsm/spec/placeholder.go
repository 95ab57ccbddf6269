package spec

import (
	"errors"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// placeholder matches the placeholders in commands and in the values of environment variables:
//
//	{lr}  {{lr}}    the value, as one argument; the second form is cvlab-kit's
//	{--lr}          the option and its value (--lr 0.1), all items of a list (--layers 500 500),
//	                the bare option for true (--amp), and nothing for false or null
//	{layers...}     the items of a list, as separate arguments
//	{config.yaml}   the path of the experiment's config file; {config.json} is the same in JSON
//
// A dollar sign before the brace leaves ${key} to the shell.
var placeholder = lazyregexp.New(`\$?(?:\{\{([A-Za-z_][A-Za-z0-9_.-]*)\}\}|\{(-{0,2}[A-Za-z_][A-Za-z0-9_.-]*)\})`)

// Names of an experiment's config files in its run directory. JSONFile exists only if the command
// refers to it.
const (
	ConfigFile = "config.yaml"
	JSONFile   = "config.json"
)

// reference is a placeholder in a command or a variable.
type reference struct {
	text string // with its braces
	key  string
	// option is set for {--key}, and spread for {key...}.
	option, spread bool
}

// placeholders returns the distinct placeholders in a command and its variables.
func placeholders(s *fsm.Spec) []reference {
	var all []reference
	for _, word := range slices.Concat([]string{s.Shell}, s.Command, slices.Sorted(maps.Values(s.Env))) {
		if !strings.Contains(word, "{") { // much cheaper than the pattern
			continue
		}
		for _, m := range placeholder().FindAllStringSubmatch(word, -1) {
			a := reference{text: m[0], key: m[1] + m[2]}
			a.key, a.option = strings.CutPrefix(a.key, "--")
			if a.text[0] == '$' || a.key[0] == '-' || a.key == deviceKey || a.key == blockKey || strings.HasPrefix(a.key, blockKey+".") ||
				slices.ContainsFunc(all, func(o reference) bool { return o.text == a.text }) {
				continue
			}
			all = append(all, a)
		}
	}
	return all
}

// find returns the config key that a placeholder refers to. {--batch-size} also matches batch_size,
// and {--no-amp} is emitted if amp is false.
func (a *reference) find(known map[string]*yamldoc.Value) (key string, negated, ok bool) {
	if known[a.key] != nil {
		return a.key, false, true
	}
	if key, spread := strings.CutSuffix(a.key, "..."); spread && !a.option && known[key] != nil {
		a.spread = true
		return key, false, true
	}
	if !a.option {
		return "", false, false
	}
	for _, key := range []string{a.key, strings.TrimPrefix(a.key, "no-"), strings.TrimPrefix(a.key, "no_")} {
		for _, key := range []string{key, strings.ReplaceAll(key, "-", "_"), strings.ReplaceAll(key, "_", "-")} {
			if known[key] != nil {
				return key, len(key) < len(a.key), true
			}
		}
	}
	return "", false, false
}

// words returns the expansion of a placeholder, or false if it is left unexpanded.
func (a *reference) words(v *yamldoc.Value, negated bool) ([]string, bool) {
	truth := v.IsScalar() && v.PythonKind() == "bool"
	switch {
	case a.option && truth:
		if yamldoc.PyTrue().MatchString(v.Text) == negated {
			return nil, true
		}
		return []string{"--" + a.key}, true
	case negated:
		return nil, false
	case a.option && v.IsNull():
		return nil, true
	case a.option && v.IsList() && len(v.Items) == 0:
		return nil, true
	case a.option:
		return append([]string{"--" + a.key}, v.Words()...), true
	case a.spread:
		return v.Words(), true
	}
	return []string{v.Shown()}, true
}

// fillers returns the expansions of one experiment's placeholders, keyed by their text including
// braces.
func fillers(s *fsm.Spec, ordinal int, dir string) (map[string][]string, error) {
	all := placeholders(s)
	if s.Config == "" {
		if ordinal != 0 || len(s.Axes) > 0 {
			return nil, errors.New("there is no config to take values from")
		}
		return nil, nil
	}
	if len(all) == 0 {
		return nil, nil
	}
	r, err := new(Grid).chosen(s, ordinal)
	if err != nil {
		return nil, err
	}
	known := map[string]*yamldoc.Value{}
	flatten(r.root, "", func(key string, v *yamldoc.Value) { known[key] = v })
	for _, p := range r.picks {
		known[p.key] = p.value
	}
	filled := map[string][]string{}
	for _, a := range all {
		if key, negated, ok := a.find(known); ok {
			if words, ok := a.words(known[key], negated); ok {
				filled[a.text] = words
			}
		} else if a.isFile() {
			filled[a.text] = []string{path.Join(dir, a.key)}
		}
	}
	return filled, nil
}

func (a *reference) isFile() bool { return !a.option && (a.key == ConfigFile || a.key == JSONFile) }

// fill expands the placeholders in word. write returns the text for the expansion at a given offset
// in word.
func fill(word string, values map[string][]string, write func(words []string, offset int) string) string {
	if len(values) == 0 {
		return word
	}
	var b strings.Builder
	done := 0
	for _, m := range placeholder().FindAllStringIndex(word, -1) {
		words, ok := values[word[m[0]:m[1]]]
		if !ok {
			continue
		}
		b.WriteString(word[done:m[0]])
		b.WriteString(write(words, m[0]))
		done = m[1]
	}
	b.WriteString(word[done:])
	return b.String()
}

// AsJSON converts the config that is passed to one experiment to JSON if the command refers to the
// JSON file. Otherwise it returns "".
func AsJSON(s *fsm.Spec, handed string) (string, error) {
	if handed == "" || !slices.ContainsFunc(placeholders(s), func(a reference) bool { return a.key == JSONFile && a.isFile() }) {
		return "", nil
	}
	root, err := load(handed)
	if err != nil {
		return "", err
	}
	return string(root.JSON()) + "\n", nil
}

// readsConfig matches commands that read their values from a file or the environment, so that the
// keys they use are unknown.
var readsConfig = lazyregexp.New(`(?:^|[\s="'{<])(?:\.\.?/|\$\{?PWD\}?/)*config\.(?:yaml|json)|CVLAB_(?:CONFIG|RUN_DIR)`)

// mentionsConfig reports whether a command, its job script or its variables refer to the config
// file.
func mentionsConfig(s *fsm.Spec) bool {
	texts := slices.Concat([]string{s.Shell}, s.Command, slices.Sorted(maps.Values(s.Env)))
	return slices.ContainsFunc(texts, readsConfig().MatchString) || SourceReadsConfig(s.Script)
}

// warnPlaceholders warns about placeholders whose config key is misspelled or missing, and about
// swept keys that have no effect.
func warnPlaceholders(s *fsm.Spec, root *yamldoc.Value, r *report) {
	known := map[string]*yamldoc.Value{}
	names := []string(nil)
	used := map[string]bool{}
	flatten(root, "", func(key string, v *yamldoc.Value) {
		known[key] = v
		names = append(names, key)
	})
	for _, key := range searchedKeys(s) {
		if known[key] == nil {
			known[key] = &yamldoc.Value{}
			names = append(names, key)
		}
	}
	warn := func(p Problem) {
		if block := root.Get(blockKey); block != nil {
			p = at(block.Key, p)
		}
		r.warn(p)
	}
	all := placeholders(s)
	for _, a := range all {
		if key, _, ok := a.find(known); ok {
			used[key] = true
			continue
		}
		near := ""
		if len(names)*len(all) <= 10_000 { // comparing all pairs would be slow
			near = Nearest(a.key, names)
		}
		if a.key == "config" && len(names) > 0 {
			near = ConfigFile
		}
		hint := message.New("config.hint_nearest_placeholder", "key", near)
		if near == "" {
			hint = message.New("config.hint_unknown_placeholder")
		}
		// Other braces may be the program's own, as in awk '{print}'.
		if a.option || (near != "" && !a.isFile()) {
			warn(Problem{Key: blockKey + ".command", Message: message.New("config.unknown_placeholder", "key", message.Clip(a.key, 60)), Hint: hint})
		}
	}
	if (len(s.Axes) == 0 && s.Search == nil) || mentionsConfig(s) {
		return
	}
	unused := func(key string, count int) {
		if !used[key] && (!s.Sbatch || key != ArrayKey) {
			r.warn(Problem{Key: key, Message: message.New("config.swept_unused", "key", message.Clip(key, 60), "count", count),
				Hint: message.New("config.hint_swept_unused", "value", "{"+key+"}", "option", "{--"+key+"}", "file", "{"+ConfigFile+"}")})
		}
	}
	for _, axis := range s.Axes {
		unused(axis.Key, len(axis.Values))
	}
	for _, key := range searchedKeys(s) {
		unused(key, s.Search.Trials)
	}
}

// flatten visits all non-map values with their dotted keys, in document order.
func flatten(v *yamldoc.Value, prefix string, visit func(key string, v *yamldoc.Value)) {
	for _, p := range v.Pairs {
		key := prefix + p.Key.Value
		if prefix == "" && (key == blockKey || key == deviceKey) {
			continue
		}
		if p.Val.IsMap() {
			flatten(p.Val, key+".", visit)
			continue
		}
		visit(key, p.Val)
	}
}
