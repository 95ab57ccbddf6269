package spec

import (
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
)

// Proposal is an edited config that the user may accept.
type Proposal struct {
	Config string
	// Changes lists the added settings, such as "metric: accuracy", in the order in which they
	// were applied.
	Changes []string
}

// componentDefault is the default for a component that a config omits. The key is a category,
// optionally followed by a prefix of the component's name.
type componentDefault struct{ key, value string }

// componentDefaults returns the defaults. Those for components whose name indicates training come
// first.
func componentDefaults() []componentDefault {
	return []componentDefault{
		{"transform.train", `random_flip | to_tensor | normalize`}, {"transform.labeled", `random_flip | to_tensor | normalize`},
		{"transform.weak", `random_flip | to_tensor | normalize`}, {"transform", `to_tensor | normalize`},
		{"dataloader.train", `basic(shuffle=True)`}, {"dataloader.labeled", `basic(shuffle=True)`}, {"dataloader.unlabeled", `basic(shuffle=True)`},
		{"dataloader", `basic(shuffle=False)`},
		{"model", `resnet18`}, {"optimizer", `adam`}, {"loss", `cross_entropy`}, {"metric", `accuracy`},
		{"sampler", `subset_random`}, {"logger", `csv`},
	}
}

const (
	// usualAgent is the default agent, which trains on labeled data, and usualDataset is its
	// default dataset.
	usualAgent   = "supervised"
	usualDataset = "cifar10"
	// usualBatchSize replaces cvlab-kit's default of 1, with which batch normalization fails.
	usualBatchSize = "128"
)

// Fill proposes a config that adds the lines that its agent needs, and a logger. It never replaces
// a component, and it preserves comments. For a stray command it proposes the right place instead.
// It returns nil if there is nothing to propose.
func Fill(text string, sets []string, kit *kitinfo.Inventory) *Proposal {
	text, _ = yamldoc.Tidied(text)
	text, root, err := withSettings(text, sets)
	if err != nil || readBlock(root, &report{}).runs() {
		return nil
	}
	if p := strayCommand(root); p != nil {
		return movedCommand(text, inlineText(p.Val))
	}
	if kit == nil {
		return nil
	}
	f := newFiller(text, root, kit)
	f.required()
	f.logger()
	if len(f.changes) == 0 {
		return nil
	}
	return &Proposal{Config: f.text, Changes: f.changes}
}

// movedCommand proposes a config with its top-level command in the cvlab: block, or returns nil if
// the text cannot be edited.
func movedCommand(text, command string) *Proposal {
	hadBlock := yamldoc.Has(text, blockKey)
	text, root, err := withSettings(text, []string{"cvlab.command=" + command})
	if err != nil {
		return nil
	}
	edits, done := yamldoc.NewSource(text).RemovePair(root, root.Get("command"))
	text, applied := usertext.ApplyEdits(text, edits)
	if !done || !applied {
		return nil
	}
	if !hadBlock {
		text = withBlockLast(text)
	}
	return &Proposal{Config: text, Changes: []string{"cvlab.command: " + command}}
}

// filled returns the result for the config with the required parts that it omits. It returns asIs
// if the kit can start the config, or if the config is not evidently meant for the kit.
func (m *maker) filled(asIs *Result) (*Result, error) {
	if m.kit == nil || !asIs.Spec.NeedsKit() || strayCommand(m.root) != nil {
		return asIs, nil
	}
	f := newFiller(asIs.Spec.Config, m.root, m.kit)
	if !f.meantForKit() {
		return asIs, nil
	}
	f.required()
	if len(f.changes) == 0 {
		return asIs, nil
	}
	f.logger()
	whole := maker{request: m.request, kit: m.kit, root: f.root}
	whole.spec.Config = f.text
	whole.warnings = slices.Clone(m.tidying)
	made, err := whole.make()
	if err != nil {
		return nil, err
	}
	made.Filled = f.changes
	// Positions refer to the text that the user wrote.
	for _, list := range [][]Problem{made.Warnings, made.Unknown} {
		for i, p := range list {
			if j := slices.IndexFunc(asIs.Warnings, func(w Problem) bool { return w.Key == p.Key && w.Message == p.Message }); j >= 0 {
				list[i].Line = asIs.Warnings[j].Line
				list[i].Column = asIs.Warnings[j].Column
			}
		}
	}
	return made, nil
}

// filler edits a config step by step. Each step parses the output of the previous one.
type filler struct {
	kitCheck
	text    string
	changes []string
}

func newFiller(text string, root *yamldoc.Value, kit *kitinfo.Inventory) *filler {
	return &filler{kit: kit, root: root, r: &report{}, text: text}
}

// meantForKit reports whether the config names an agent, a model or a dataset, and is not another
// tool's.
func (f *filler) meantForKit() bool {
	if len(f.chosen()) > 0 {
		return true
	}
	tool, _ := toolOf(f.root)
	return tool == "" && (f.get("model") != nil || f.get("dataset") != nil)
}

// required adds the agent and the components without which the kit does not start.
func (f *filler) required() {
	if _, has := f.kit.Agents[usualAgent]; has && len(f.chosen()) == 0 {
		f.set("agent", usualAgent)
	}
	for _, name := range f.agents() {
		missing := f.missing(f.kit.Agents[name])
		loaders := false
		for _, key := range missing {
			category, part, _ := strings.Cut(key, ".")
			loaders = loaders || category == "dataloader"
			if v := f.get(category); part != "" && v != nil && v.IsScalar() && !v.IsNull() && v.Text != "" {
				f.spread(category, v.Text, missing)
			} else if f.lacks(key) {
				f.set(key, f.usualOf(name, key))
			}
		}
		if loaders && f.lacks("batch_size") && !strings.Contains(f.text, "batch_size=") && !f.searches("batch_size") {
			f.set("batch_size", usualBatchSize)
		}
	}
}

func (f *filler) searches(key string) bool { return readBlock(f.root, &report{}).search.ranges(key) }

// logger adds the logger that produces curves, unless the config mentions one.
func (f *filler) logger() {
	for _, name := range f.agents() {
		if f.get("logger") == nil && f.kit.Agents[name].Asks("logger") {
			f.set("logger", f.usualOf(name, "logger"))
		}
	}
}

func (f *filler) set(key, val string) {
	if val == "" {
		return // no sensible default
	}
	if category, _, dotted := strings.Cut(key, "."); dotted && f.get(category) != nil && f.lacks(category) {
		f.edit(category, "{}")
	}
	if f.edit(key, inlineCall(val)) {
		f.changes = append(f.changes, key+": "+val)
	}
}

// inlineCall quotes a component if YAML would otherwise split it inside braces.
func inlineCall(val string) string {
	if strings.ContainsAny(val, `|,:#[]{}'"`) {
		return strconv.Quote(val)
	}
	return val
}

// edit sets a key to a YAML value and reports whether it succeeded.
func (f *filler) edit(key, val string) bool {
	text, err := yamldoc.WithSet(f.text, key, val, true)
	if err != nil {
		return false
	}
	root, err := load(text)
	if err != nil {
		return false
	}
	f.text = text
	f.root = root
	return true
}

// spread uses a single component, as in "dataset: cifar10", for each part that the agent creates.
func (f *filler) spread(category, call string, missing []string) {
	var parts, changes []string
	for _, key := range missing {
		part, is := strings.CutPrefix(key, category+".")
		if !is {
			continue
		}
		val := call
		if category == "dataset" {
			val = splitOf(call, part)
			if val == "" {
				return
			}
		}
		parts, changes = append(parts, part+": "+inlineCall(val)), append(changes, key+": "+val)
	}
	if f.edit(category, "{"+strings.Join(parts, ", ")+"}") {
		f.changes = append(f.changes, changes...)
	}
}

var splitArgument = lazyregexp.New(`(\bsplit\s*=\s*["']?)(train|TRAIN)\b`)

// splitOf returns the call that reads the train or val part of a dataset, given the call for the
// whole dataset or its training split. It returns "" if the dataset's splits are unknown.
func splitOf(call, part string) string {
	split := map[string]string{"train": "train", "val": "test", "test": "test"}[part]
	m := component().FindStringSubmatch(call)
	if split == "" || m == nil {
		return ""
	}
	if at := splitArgument().FindStringSubmatchIndex(call); at != nil {
		if call[at[4]:at[5]] == "TRAIN" {
			split = strings.ToUpper(split)
		}
		return call[:at[4]] + split + call[at[5]:]
	}
	if !kitinfo.LibraryOf("dataset").Has(m[1]) || strings.Contains(call, "split") {
		return ""
	}
	arguments := []string{"split=" + split}
	if own := strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(call[len(m[0]):]), ")")); own != "" {
		arguments = append(arguments, own)
	}
	if !strings.Contains(call, "download") {
		arguments = slices.Insert(arguments, 1, "download=True")
	}
	return m[1] + "(" + strings.Join(arguments, ", ") + ")"
}

// usualOf returns the default for a component of an agent, or "" if the kit has nothing suitable.
// A default has no argument that would override a top-level key of the config.
func (f *filler) usualOf(agent, key string) string {
	category, part, _ := strings.Cut(key, ".")
	has := f.names(category)
	if category == "dataset" {
		return f.usualDataset(agent, part)
	}
	for _, u := range componentDefaults() {
		if !strings.HasPrefix(key, u.key) || slices.ContainsFunc(steps(u.value), func(step string) bool {
			return !slices.Contains(has, component().FindStringSubmatch(step)[1])
		}) {
			continue
		}
		switch train := f.get("dataset.train"); {
		case category == "optimizer" && f.lacks("lr") && !f.searches("lr"):
			return u.value + "(lr=0.001)"
		case category == "model" && f.lacks("num_classes") && train != nil && componentName(train.Text) == usualDataset:
			return u.value + "(num_classes=10)"
		}
		return u.value
	}
	if len(has) == 1 {
		return has[0]
	}
	return ""
}

// usualDataset returns the other split of the config's training set, or the default dataset if the
// config names none.
func (f *filler) usualDataset(agent, part string) string {
	if train := f.get("dataset.train"); train != nil && train.IsScalar() && !train.IsNull() {
		return splitOf(train.Text, part)
	}
	all := f.get("dataset")
	namesDataset := all != nil && !all.IsNull()
	if agent != usualAgent || (namesDataset && (!all.IsMap() || len(all.Pairs) > 0)) {
		return ""
	}
	return splitOf(usualDataset, part)
}
