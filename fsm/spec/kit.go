package spec

import (
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// kitCheck validates a config against the kit that will read it.
type kitCheck struct {
	kit  *Inventory
	root *value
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
func (c kitCheck) chosen() []*value {
	p := c.root.get("agent")
	if p == nil || p.val.isNull() {
		return nil
	}
	return choices(p.val)
}

// choices returns the items of a swept value, or else the value itself.
func choices(v *value) []*value {
	if v.isList() {
		return v.items
	}
	return []*value{v}
}

// agents returns the config's agents that the kit has.
func (c kitCheck) agents() []string {
	var known []string
	for _, v := range c.chosen() {
		name := strings.TrimSpace(v.text)
		if _, has := c.kit.Agents[name]; has && v.isScalar() {
			known = append(known, name)
		}
	}
	return known
}

// unknownAgents warns about the config's agents that the kit lacks.
func (c kitCheck) unknownAgents(found *kitFindings) {
	var unknown []Problem
	for _, v := range c.chosen() {
		name := strings.TrimSpace(v.text)
		if _, has := c.kit.Agents[name]; !has && v.isScalar() && !strings.Contains(name, "{{") {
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
func (c kitCheck) unknown(v *value, category, name string) Problem {
	has := c.names(category)
	hint := message.New("kit.has", "names", has[:min(len(has), 12)])
	switch near := nearestNames(name, c.kit.Choices(category)); {
	case len(near) == 1:
		hint = message.New("kit.did_you_mean", "name", near[0])
	case len(near) > 1:
		hint = message.New("kit.nearest", "names", near)
	}
	p := at(v.place(), Problem{Key: category, Message: message.New("kit.unknown", "category", category, "name", message.Clip(name, 60)), Hint: hint})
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
		logger = logger || agent.asks("logger") && !agent.Writes
		if !slices.Contains(ResumingAgents(), name) {
			found.restarting = append(found.restarting, name)
		}
		if missing := c.missing(agent); len(missing) > 0 {
			c.r.warn(at(keyOr(c.root.get("agent"), c.root), Problem{Key: "agent", Message: message.New("kit.missing", "agent", name, "parts", missing), Hint: message.New("kit.fill")}))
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
func (c kitCheck) missing(a Agent) []string {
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
	return v == nil || v.isNull() || v.isScalar() && v.text == ""
}

// get returns the value of a dotted key, or nil if there is none.
func (c kitCheck) get(key string) *value {
	if p := c.root.get(key); p != nil {
		return p.val
	}
	category, part, dotted := strings.Cut(key, ".")
	p := c.root.get(category)
	if p == nil || !dotted {
		return valueOf(p)
	}
	return valueOf(p.val.get(part))
}

func valueOf(p *pair) *value {
	if p == nil {
		return nil
	}
	return p.val
}

var component = pattern(`^\s*([A-Za-z_][A-Za-z0-9_]*)\s*(?:\(|$)`)

// componentName returns the name in a component's text, or "" if the text is no component.
func componentName(text string) string {
	if m := component().FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}

// components warns about names that neither the kit nor a library has. A value may be one
// component, a pipeline of components, or a list of choices. It returns the warnings if every choice
// has one.
func (c kitCheck) components(key string, v *value, found *kitFindings) []Problem {
	category, _, _ := strings.Cut(key, ".")
	has, library := c.names(category), libraryOf(category)
	var unknown []Problem
	usable := false
	for _, v := range choices(v) {
		if p := v.get("_type"); v.isMap() && p != nil {
			v = p.val
		}
		before := len(unknown)
		for _, step := range steps(v.text) {
			switch name := componentName(step); {
			case name == "" || !v.isScalar() || v.isNull() || len(has) == 0 || slices.Contains(has, name):
			case !library.has(name):
				unknown = append(unknown, c.unknown(v, category, name))
			default:
				if line := category + ": " + name + " (" + library.source + ")"; !slices.Contains(found.supplied, line) {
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
	depth, from, quote := 0, 0, byte(0)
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
			list, from = append(list, text[from:i]), i+1
		}
	}
	return append(list, text[from:])
}

var pathLike = pattern(`[\p{L}\p{N}_.~+-]*(?:/[\p{L}\p{N}_.~+-]+)+`)

// files warns about paths to files of the checkout. A run has its own directory, which links only
// to the kit's data.
func (c kitCheck) files(v *value, key string) {
	if v.kind == yaml.ScalarNode && !v.isNull() {
		for _, word := range pathLike().FindAllString(v.text, -1) {
			if _, is := slices.BinarySearch(c.kit.Files, path.Clean(word)); is {
				c.r.warn(at(v.place(), Problem{Key: key, Message: message.New("kit.file_not_in_run", "path", word), Hint: message.New("kit.file_into_data")}))
			}
		}
		return
	}
	for _, item := range v.items {
		c.files(item, key)
	}
	for _, p := range v.pairs {
		if key == "" && p.key.Value == blockKey {
			continue
		}
		c.files(p.val, strings.TrimPrefix(key+"."+p.key.Value, "."))
	}
}

// refusedByKit returns the first warning that means the kit will not start, or the zero Problem if
// there is none.
func refusedByKit(warnings []Problem) Problem {
	for _, w := range warnings {
		if code := w.Message.Code(); code == "kit.missing" || code == "kit.unknown" {
			return w
		}
	}
	return Problem{}
}

// ReadsKitData reports whether a config may depend on the entries of a checkout's data directory:
// it names one, or has a dataset that does not download itself.
func ReadsKitData(s *fsm.Spec, entries []string) bool {
	root, err := load(s.Config)
	if err != nil || len(entries) == 0 || len(s.Inputs)+len(s.LocalData) > 0 {
		return err != nil
	}
	local := slices.ContainsFunc(entries, func(name string) bool { return strings.Contains(s.Config, "data/"+name) })
	flatten(root, "", func(key string, v *value) {
		for _, choice := range choices(v) {
			downloads := libraryOf("dataset").has(componentName(choice.text)) || strings.Contains(strings.ToLower(choice.text), "download=true")
			local = local || strings.HasPrefix(key+".", "dataset.") && componentName(choice.text) != "" && !downloads
		}
	})
	return local
}
