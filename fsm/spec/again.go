package spec

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// Again makes a spec of what one experiment of a batch was asked for (ordinal from 0), to run it again by itself: the config with its own
// values of the sweep. The settings and options of the request r change it, and everything that follows from them; a list sweeps. What the
// first request said besides its text stays. What it had to wait for does not: that was then. The error is an *Error.
func Again(old *fsm.Spec, ordinal int, r Request) (*Result, error) {
	text, err := alone(old, ordinal)
	if err != nil {
		return nil, err
	}
	before, err := remade(old, text)
	if err != nil {
		return nil, err
	}
	if text, err = withSets(text, r.settings(), old.NeedsKit()); err != nil {
		return nil, err
	}
	made, err := remade(old, text)
	if err != nil {
		return nil, err
	}
	if r.HydraSweep {
		swept, _, err := withHydraSweep(&made.Spec)
		if err != nil {
			return nil, err
		}
		if made, err = remade(swept, swept.Config); err != nil {
			return nil, err
		}
	}
	if bound := WithOptions(&made.Spec, r.settings(), Received{}); bound != &made.Spec {
		if made, err = remade(bound, bound.Config); err != nil {
			return nil, err
		}
	}
	m := maker{request: &r, spec: merged(old, &before.Spec, &made.Spec)}
	if old.Like != 0 { // its config may hold the command of its original
		m.spec.Command, m.spec.Shell = old.Command, ""
	}
	m.askAgain()
	m.spec.Unused = unusedKeys(&m.spec, r.settings(), old.Unused)
	for _, w := range m.finish() {
		if !slices.Contains(made.Warnings, w) {
			made.Warnings = append(made.Warnings, w)
		}
	}
	made.Warnings = warnCommasInSettings(made.Warnings, r.settings())
	made.Spec = m.spec
	return made, m.err()
}

// askAgain lays the request over a spec that is already complete.
func (m *maker) askAgain() {
	if strings.EqualFold(m.request.Device, "any") { // the way off a machine that is gone
		m.spec.Device.Node, m.spec.Device.Indexes = "", nil
	}
	if m.spec.Launcher == usualLauncher(&m.spec) {
		m.spec.Launcher = "" // it follows the number of GPUs
	}
	m.ask()
	m.complete(nil)
}

// Resize returns the resources of a spec after the changes of a request. The error is an *Error.
func Resize(old *fsm.Spec, r Request) (fsm.Needs, error) {
	m := maker{request: &r, spec: *old}
	m.askAgain()
	return m.spec.Needs(), m.err()
}

// alone gives the text of a config with one combination of its sweep. Lists that are left in it are data.
func alone(s *fsm.Spec, ordinal int) (string, error) {
	if s.Config == "" {
		return "", nil
	}
	if !s.Chosen(ordinal) {
		return "", refuse(Problem{Message: message.New("search.not_chosen"), Hint: message.New("search.hint_not_chosen")})
	}
	r, err := new(Grid).chosen(s, ordinal)
	if err != nil {
		return "", fmt.Errorf("read the config of experiment %d of its sweep: %w", ordinal, err)
	}
	r.whole = true
	text, err := r.render()
	if err != nil {
		return "", fmt.Errorf("write the config of experiment %d of its sweep: %w", ordinal, err)
	}
	root, err := load(text)
	if err != nil || readBlock(root, &report{}).whole {
		return text, err
	}
	axes, err := axesOf(root)
	if err != nil || len(axes) == 0 {
		return text, err
	}
	return withSets(text, []string{blockKey + ".sweep=false"}, s.NeedsKit())
}

// remade reads a text as a request without settings would, with the command of the old spec where the text has none.
func remade(old *fsm.Spec, text string) (*Result, error) {
	root := &yamldoc.Value{Kind: yaml.MappingNode, Tag: "!!map"}
	if text != "" {
		var err error
		if root, err = load(text); err != nil {
			return nil, err
		}
	}
	m := maker{request: &Request{Code: old.Code}, root: root, spec: fsm.Spec{Config: text}}
	if old.Shell == "" && !readBlock(root, &report{}).runs() {
		m.request.Command = old.Command
	}
	return m.make()
}

// merged takes from with what the settings have changed since before, and the rest from the old spec.
func merged(old, before, with *fsm.Spec) fsm.Spec {
	s := *with
	// The text says what runs, and an order of waiting was for then.
	was := *old
	was.Config, was.Command, was.Shell, was.Epochs, was.Axes, was.Rerun = s.Config, s.Command, s.Shell, s.Epochs, s.Axes, 0
	was.Search = s.Search
	was.Continues = fsm.Token{} // a rerun starts from the beginning
	was.After, was.AfterAny, was.AfterFailure, was.MaxParallel = nil, nil, nil, 0
	to := reflect.ValueOf(&s).Elem()
	for i := range to.NumField() {
		if reflect.DeepEqual(reflect.ValueOf(before).Elem().Field(i).Interface(), to.Field(i).Interface()) {
			to.Field(i).Set(reflect.ValueOf(&was).Elem().Field(i))
		}
	}
	s.Inputs = slices.DeleteFunc(inputsAgain(old.Inputs, before.Inputs, with.Inputs), fsm.Input.IsCopy)
	return s
}

// Private gives the names of the variables that a request gave beside its config, sorted: their values are shown to nobody.
func Private(s *fsm.Spec) []string {
	inConfig := envOf(s.Config)
	var names []string
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		if said, there := inConfig[name]; !there || said != s.Env[name] {
			names = append(names, name)
		}
	}
	return names
}

// WithoutPrivate returns a spec that has only the variables of its config.
func WithoutPrivate(s *fsm.Spec) *fsm.Spec {
	own := *s
	own.Env = envOf(s.Config)
	return &own
}

// WithoutScript returns a spec without its script and its standard input, which its config may
// have too.
func WithoutScript(s *fsm.Spec) *fsm.Spec {
	own := *s
	own.Script = ""
	own.Stdin = ""
	for _, key := range []string{blockKey + ".script", blockKey + ".stdin"} {
		if s.Script+s.Stdin != "" && yamldoc.Has(own.Config, key) {
			own.Config, _ = withSets(own.Config, []string{key + "=null"}, false) // after an error, nothing is shown
		}
	}
	return &own
}

// envOf returns the variables that a config sets.
func envOf(config string) map[string]string {
	root, err := load(config)
	if err != nil {
		return nil
	}
	return readBlock(root, &report{}).spec.Env
}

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
		text = yamldoc.WithoutKey(text, key)
	}
	if yamldoc.Has(text, blockKey+".script") {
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
	flatten(root, "", func(key string, _ *yamldoc.Value) {
		setsKey := func(word string) bool {
			name, _, _ := strings.Cut(word, "=")
			return word != key && strings.ReplaceAll(strings.TrimLeft(name, "-+"), "-", "_") == strings.ReplaceAll(key, "-", "_")
		}
		if !usesKey(s, key) && (usesKey(old, key) || slices.ContainsFunc(s.Command, setsKey)) {
			keys = append(keys, key)
		}
	})
	return keys
}
