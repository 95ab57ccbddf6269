package spec

import (
	"slices"
	"strconv"
	"strings"
)

// Proposal is a config completed with the components that its agent requires.
type Proposal struct {
	Config string
	// Changes lists the added or replaced settings, such as "metric: accuracy", in the order in
	// which they were applied.
	Changes []string
}

// habit is the default for a component that a config omits. The key is a category, optionally
// followed by a prefix of the component's name.
type habit struct{ key, value string }

// usual returns the defaults. Those for components whose name indicates training come first.
func usual() []habit {
	return []habit{
		{"transform.train", `random_flip | to_tensor | normalize`}, {"transform.labeled", `random_flip | to_tensor | normalize`},
		{"transform.weak", `random_flip | to_tensor | normalize`}, {"transform", `to_tensor | normalize`},
		{"dataloader.train", `basic(shuffle=True)`}, {"dataloader.labeled", `basic(shuffle=True)`}, {"dataloader.unlabeled", `basic(shuffle=True)`},
		{"dataloader", `basic(shuffle=False)`},
		{"model", `resnet18(num_classes=10)`}, {"optimizer", `adam(lr=0.001)`}, {"loss", `cross_entropy`}, {"metric", `accuracy`},
		{"sampler", `subset_random`}, {"logger", `csv`},
	}
}

// usualAgent is the default agent, which trains on labeled data.
const usualAgent = "supervised"

// Fill proposes a config that adds the lines that its agent needs, and replaces components that the
// kit lacks with the nearest names. Comments and everything else are preserved. It returns nil if
// there is nothing to propose.
func Fill(text string, sets []string, kit *Inventory) *Proposal {
	text, _ = tidied(text)
	text, _, err := withSettings(text, sets)
	if err != nil || kit == nil {
		return nil
	}
	f := filler{text: text, kit: kit}
	if !f.read() {
		return nil
	}
	f.agent()
	if agent, has := kit.Agents[f.name()]; has {
		f.rename(agent)
		for _, key := range f.missing(agent) {
			f.set(key, f.usualOf(key))
		}
		if f.get("logger") == nil && agent.asks("logger") {
			f.set("logger", f.usualOf("logger"))
		}
	}
	if len(f.changes) == 0 {
		return nil
	}
	return &Proposal{Config: f.text, Changes: f.changes}
}

// filler edits a config step by step. Each step parses the output of the previous one.
type filler struct {
	kitCheck
	text    string
	kit     *Inventory
	changes []string
}

func (f *filler) read() bool {
	root, err := load(f.text)
	if err != nil || takesCommand(root) {
		return false
	}
	f.kitCheck = kitCheck{kit: f.kit, root: root, r: &report{}}
	return true
}

func takesCommand(root *value) bool { return readBlock(root, &report{}).runs() }

func (f *filler) set(key, val string) {
	if val == "" {
		return // no sensible default, as for a dataset
	}
	word := val
	if strings.ContainsAny(val, "|") {
		word = strconv.Quote(val)
	}
	before := f.text
	text, err := withSet(f.text, key, word, true)
	if err != nil {
		return
	}
	if f.text = text; !f.read() {
		f.text = before
		f.read()
		return
	}
	f.changes = append(f.changes, key+": "+val)
}

// agent sets the default agent if none is named, or corrects a misspelled name to one that the kit
// has.
func (f *filler) agent() {
	switch name := f.name(); {
	case name == "" && len(f.chosen()) > 0: // a sweep over agents, or not a string
	case name == "":
		if _, has := f.kit.Agents[usualAgent]; has {
			f.set("agent", usualAgent)
		}
	default:
		if _, has := f.kit.Agents[name]; !has {
			f.set("agent", Nearest(name, f.names("agent")))
		}
	}
}

func (f *filler) name() string {
	if v := f.get("agent"); v != nil && v.isScalar() && !v.isNull() {
		return strings.TrimSpace(v.text)
	}
	return ""
}

// rename replaces components that the kit lacks with the nearest name that it has, and keeps their
// settings.
func (f *filler) rename(a Agent) {
	for _, key := range slices.Concat(a.Needs, a.May) {
		category, _, _ := strings.Cut(key, ".")
		v, has := f.get(key), f.names(category)
		if v == nil || !v.isScalar() || len(has) == 0 {
			continue
		}
		m := component().FindStringSubmatchIndex(v.text)
		if m == nil || strings.Contains(v.text, "|") || slices.Contains(has, v.text[m[2]:m[3]]) {
			continue
		}
		if near := Nearest(v.text[m[2]:m[3]], has); near != "" {
			f.set(key, v.text[:m[2]]+near+v.text[m[3]:])
		}
	}
}

// usualOf returns the default for a component, or "" if the kit has nothing suitable.
func (f *filler) usualOf(key string) string {
	category, _, _ := strings.Cut(key, ".")
	has := f.names(category)
	for _, u := range usual() {
		if strings.HasPrefix(key, u.key) && !slices.ContainsFunc(steps(u.value), func(step string) bool {
			return !slices.Contains(has, component().FindStringSubmatch(step)[1])
		}) {
			return u.value
		}
	}
	if len(has) == 1 {
		return has[0]
	}
	return ""
}
