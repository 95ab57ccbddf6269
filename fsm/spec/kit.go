package spec

import (
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
)

// kitCheck validates a config against the kit that will read it.
type kitCheck struct {
	kit  *kitinfo.Inventory
	root *yamldoc.Value
	r    *report
}

// kitFindings is what a check learns besides its warnings.
type kitFindings struct {
	supplied []string  // see Result.Supplied
	fatal    []Problem // see Result.Unknown
	// restarting is as in Result.
	restarting []string
}

// chosen returns the agents that the config names. There are several if it sweeps over them.
func (c kitCheck) chosen() []*yamldoc.Value {
	p := c.root.Get("agent")
	if p == nil || p.Val.IsNull() {
		return nil
	}
	return listOf(p.Val)
}

// agents returns the config's agents that the kit has.
func (c kitCheck) agents() []string {
	var known []string
	for _, v := range c.chosen() {
		name := strings.TrimSpace(v.Text)
		if _, has := c.kit.Agents[name]; has && v.IsScalar() {
			known = append(known, name)
		}
	}
	return known
}

// unknownAgents warns about the config's agents that the kit lacks.
func (c kitCheck) unknownAgents(found *kitFindings) {
	var unknown []Problem
	for _, v := range c.chosen() {
		name := strings.TrimSpace(v.Text)
		if _, has := c.kit.Agents[name]; !has && v.IsScalar() && !strings.Contains(name, "{{") {
			unknown = append(unknown, c.unknown(v, "agent", name))
		}
	}
	if len(unknown) == len(c.chosen()) {
		found.fatal = append(found.fatal, unknown...)
	}
}

// names returns the kit's component names in a category.
func (c kitCheck) names(category string) []string {
	if category == "agent" {
		return c.kit.Choices(category)
	}
	return c.kit.Components[category]
}

// unknown warns about a name that the kit lacks, and returns the warning.
func (c kitCheck) unknown(v *yamldoc.Value, category, name string) Problem {
	has := c.names(category)
	hint := message.New("kit.has", "names", has[:min(len(has), 12)])
	switch near := kitinfo.NearestNames(name, c.kit.Choices(category)); {
	case len(near) == 1:
		hint = message.New("kit.did_you_mean", "name", near[0])
	case len(near) > 1:
		hint = message.New("kit.nearest", "names", near)
	}
	p := at(v.Place(), Problem{Key: category, Message: message.New("kit.unknown", "category", category, "name", message.Clip(name, 60)), Hint: hint})
	c.r.warn(p)
	return p
}

// check warns about errors that the kit will raise: missing components that its agent needs,
// unknown names, and files that a run cannot see. It reports whether curves depend on the config's
// logger.
func (c kitCheck) check(found *kitFindings) (logger bool) {
	c.unknownAgents(found)
	agents := c.agents()
	if _, has := c.kit.Agents[usualAgent]; has && len(c.chosen()) == 0 {
		agents = []string{usualAgent} // report other missing components in the same pass
	}
	logger = len(agents) == 0
	for _, name := range agents {
		agent := c.kit.Agents[name]
		logger = logger || (agent.Asks("logger") && !agent.Writes)
		if !slices.Contains(kitinfo.ResumingAgents(), name) {
			found.restarting = append(found.restarting, name)
		}
		if missing := c.missing(agent); len(missing) > 0 {
			c.r.warn(at(keyOr(c.root.Get("agent"), c.root), Problem{Key: "agent", Message: message.New("kit.missing", "agent", name, "parts", missing), Hint: message.New("kit.fill")}))
		}
		for _, key := range slices.Concat(agent.Needs, agent.May) {
			if v := c.get(key); v != nil {
				fatal := c.components(key, v, found)
				if len(c.chosen()) <= 1 && slices.Contains(agent.Needs, key) {
					found.fatal = append(found.fatal, fatal...)
				}
			}
		}
	}
	c.files(c.root, "")
	return logger
}

// missing returns the components that an agent always needs and the config lacks.
func (c kitCheck) missing(a kitinfo.Agent) []string {
	var keys []string
	for _, key := range a.Needs {
		category, _, _ := strings.Cut(key, ".")
		if len(c.kit.Components[category]) > 0 && c.lacks(key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// lacks reports whether a key is absent or empty.
func (c kitCheck) lacks(key string) bool {
	v := c.get(key)
	return v == nil || v.IsNull() || (v.IsScalar() && v.Text == "")
}

// get returns the value of a dotted key, or nil if there is none.
func (c kitCheck) get(key string) *yamldoc.Value {
	if p := c.root.Get(key); p != nil {
		return p.Val
	}
	category, part, dotted := strings.Cut(key, ".")
	p := c.root.Get(category)
	if p == nil || !dotted {
		return valueOf(p)
	}
	return valueOf(p.Val.Get(part))
}

func valueOf(p *yamldoc.Pair) *yamldoc.Value {
	if p == nil {
		return nil
	}
	return p.Val
}

var component = lazyregexp.New(`^\s*([A-Za-z_][A-Za-z0-9_]*)\s*(?:\(|$)`)

// componentName returns the name in a component's text, or "" if the text is no component.
func componentName(text string) string {
	if m := component().FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}

// components warns about names that neither the kit nor a library has. A value may be one
// component, a pipeline of components, or a list of choices. It returns the warnings if every
// choice has one.
func (c kitCheck) components(key string, v *yamldoc.Value, found *kitFindings) []Problem {
	category, _, _ := strings.Cut(key, ".")
	has := c.names(category)
	library := kitinfo.LibraryOf(category)
	var unknown []Problem
	usable := false
	for _, v := range listOf(v) {
		if p := v.Get("_type"); v.IsMap() && p != nil {
			v = p.Val
		}
		before := len(unknown)
		for _, step := range steps(v.Text) {
			switch name := componentName(step); {
			case name == "" || !v.IsScalar() || v.IsNull() || len(has) == 0 || slices.Contains(has, name):
			case !library.Has(name):
				unknown = append(unknown, c.unknown(v, category, name))
			default:
				if line := category + ": " + name + " (" + library.Source + ")"; !slices.Contains(found.supplied, line) {
					found.supplied = append(found.supplied, line)
				}
			}
		}
		usable = usable || len(unknown) == before
	}
	if usable {
		return nil
	}
	return unknown
}

// steps splits a pipeline such as "a | b(x=1)", ignoring separators in brackets or quotes.
func steps(text string) []string {
	var list []string
	depth := 0
	from := 0
	quote := byte(0)
	for i := range len(text) {
		switch ch := text[i]; {
		case quote != 0:
			if ch == quote {
				quote = 0
			}
		case ch == '"' || ch == '\'':
			quote = ch
		case strings.IndexByte("([{", ch) >= 0:
			depth++
		case strings.IndexByte(")]}", ch) >= 0:
			depth--
		case ch == '|' && depth == 0:
			list = append(list, text[from:i])
			from = i + 1
		}
	}
	return append(list, text[from:])
}

var pathLike = lazyregexp.New(`[\p{L}\p{N}_.~+-]*(?:/[\p{L}\p{N}_.~+-]+)+`)

// files warns about paths to files of the checkout. A run has its own directory, which links only
// to the kit's data.
func (c kitCheck) files(v *yamldoc.Value, key string) {
	if v.Kind == yaml.ScalarNode && !v.IsNull() {
		for _, word := range pathLike().FindAllString(v.Text, -1) {
			if _, is := slices.BinarySearch(c.kit.Files, path.Clean(word)); is {
				c.r.warn(at(v.Place(), Problem{Key: key, Message: message.New("kit.file_not_in_run", "path", word), Hint: message.New("kit.file_into_data")}))
			}
		}
		return
	}
	for _, item := range v.Items {
		c.files(item, key)
	}
	for _, p := range v.Pairs {
		if key == "" && p.Key.Value == blockKey {
			continue
		}
		c.files(p.Val, strings.TrimPrefix(key+"."+p.Key.Value, "."))
	}
}

// refusedByKit returns the first warning that means the kit will not start, or the zero Problem if
// there is none.
func refusedByKit(warnings []Problem) Problem {
	for _, w := range warnings {
		if CauseOf(w.Message) == CauseKitRefuses {
			return w
		}
	}
	return Problem{}
}

// ReadsKitData reports whether a config may depend on the entries of a checkout's data directory:
// it names one, or has a dataset that does not download itself.
func ReadsKitData(s *fsm.Spec, entries []string) bool {
	root, err := load(s.Config)
	if err != nil || len(entries) == 0 || len(s.Inputs)+len(s.LocalData)+len(s.Directories()) > 0 {
		return err != nil
	}
	local := slices.ContainsFunc(entries, func(name string) bool { return strings.Contains(s.Config, "data/"+name) })
	flatten(root, "", func(key string, v *yamldoc.Value) {
		for _, choice := range listOf(v) {
			downloads := kitinfo.LibraryOf("dataset").Has(componentName(choice.Text)) || strings.Contains(strings.ToLower(choice.Text), "download=true")
			local = local || (strings.HasPrefix(key+".", "dataset.") && componentName(choice.Text) != "" && !downloads)
		}
	})
	return local
}

// mistake returns a problem if a config names no agent, so that cvlab-kit cannot start it on any
// machine. The problem names the tool if the config clearly belongs to another one. A config with
// an agent yields the zero Problem.
func mistake(root *yamldoc.Value) Problem {
	if p := root.Get("agent"); p != nil && !p.Val.IsNull() {
		return Problem{}
	}
	if tool, hint := toolOf(root); tool != "" {
		return Problem{Message: message.New("config.of_another_tool", "tool", tool), Hint: hint}
	}
	return Problem{Message: message.New("config.nothing_to_run"), Hint: message.New("config.hint_nothing_to_run")}
}

// strayCommand returns a top-level command that belongs in the cvlab: block, or nil. Beside an
// agent, or in another tool's config, the key has a meaning of its own.
func strayCommand(root *yamldoc.Value) *yamldoc.Pair {
	p := root.Get("command")
	if p == nil || p.Val.IsNull() || p.Val.IsMap() || CauseOf(mistake(root).Message) != CauseNothingToRun {
		return nil
	}
	return p
}

// toolOf recognizes other tools' configs by their keys.
func toolOf(root *yamldoc.Value) (string, message.Message) {
	has := func(keys ...string) bool {
		for _, key := range keys {
			if root.Get(key) == nil {
				return false
			}
		}
		return true
	}
	run := message.New("config.hint_command_for_tool")
	switch {
	case has("method", "parameters") || has("program", "parameters"):
		return "a W&B sweep", message.New("config.hint_wandb")
	case has("backbone", "head"), has("nc", "names"), has("nc", "anchors"):
		return "YOLO", run
	case has("_BASE_"), has("MODEL") && root.Get("MODEL").Val.IsMap():
		return "detectron2", run
	case has("defaults") && root.Get("defaults").Val.IsList():
		return "Hydra", run
	case has("_base_"):
		return "mmengine", run
	}
	capitals := 0
	for _, p := range root.Pairs {
		if key := p.Key.Value; len(key) > 2 && key == strings.ToUpper(key) && key != strings.ToLower(key) && p.Val.IsMap() {
			capitals++
		}
	}
	if capitals > 1 { // yacs, which many vision projects use
		return "yacs", run
	}
	return "", message.Message{}
}
