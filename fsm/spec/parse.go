package spec

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
)

// Result is what a submission came to.
type Result struct {
	Spec fsm.Spec
	// Warnings tell what will probably go wrong later, in the order of the text.
	Warnings []Problem
	// Count is the number of experiments, at least 1 and at most MaxSweep.
	Count int
	// Mistake says why cvlab-kit cannot start any of it; the zero Problem when it may, and for commands.
	Mistake Problem
	// Lists says that a key has a list of values, perhaps of only one.
	Lists bool
	// Filled lists the required settings that were added to the config, such as "metric: accuracy".
	Filled []string
	// Supplied lists the components that come from PyTorch or torchvision, such as
	// "model: resnet50 (torchvision.models)".
	Supplied []string
	// Unknown holds the warnings about unknown names that keep every experiment from starting.
	Unknown []Problem
	// Restarting lists the config's agents that start over after an interruption.
	Restarting []string
}

// Make checks a request and makes a spec of it. A command may have settings in r.Set, which are the config of such a run: a list sweeps, and
// {key} in the command stands for the value. The kit is what the checkout has that will read the config; nil when nobody knows. The error is an
// *Error with all that is wrong, as far as can be seen at once.
func Make(r Request, kit *kitinfo.Inventory) (*Result, error) {
	if r.Script != "" && r.Config == "" && len(r.Command) == 0 {
		r.Command = []string{fsm.AnonymousScript}
	}
	if r.Interactive && r.Config == "" && len(r.Command) == 0 {
		r.Command = []string{usualShell}
	}
	m := maker{request: &r, kit: kit}
	var err error
	if len(r.Command) == 0 {
		text, notes := yamldoc.Tidied(r.Config)
		for _, note := range notes {
			m.tidying = append(m.tidying, Problem(note))
		}
		m.warnings = slices.Clone(m.tidying)
		if m.spec.Config, m.root, err = withSettings(text, r.settings()); err != nil {
			return nil, err
		}
		return m.makeComplete()
	}
	if err := checkWords(r.Command); err != nil {
		return nil, refuse(Problem{Key: "command", Message: message.Of(err)})
	}
	if m.spec.Config, err = withSets("", r.settings(), false); err != nil {
		return nil, err
	}
	m.root = &yamldoc.Value{Kind: yaml.MappingNode, Tag: "!!map"}
	if m.spec.Config != "" {
		if m.root, err = load(m.spec.Config); err != nil {
			return nil, err
		}
	}
	made, err := m.makeComplete()
	if bad, ok := errors.AsType[*Error](err); ok && r.Script == "" {
		// The config was generated from the settings, so its lines mean nothing to the user.
		for i := range bad.Problems {
			bad.Problems[i].Line, bad.Problems[i].Column = 0, 0
		}
	}
	return made, err
}

// makeComplete makes the spec, then makes it again if the config must be extended: with the lists of
// a Hydra multirun, or with the parts that the kit requires.
func (m *maker) makeComplete() (*Result, error) {
	made, err := m.make()
	switch {
	case err != nil:
	case m.request.HydraSweep:
		made, err = m.hydraSwept(&made.Spec)
	default:
		made, err = m.filled(made)
	}
	if err != nil {
		return nil, err
	}
	sets := m.request.settings()
	if bound := WithOptions(&made.Spec, sets, Received{}); bound != &made.Spec {
		if made, err = m.remake(bound); err != nil {
			return nil, err
		}
	}
	made.Spec.Unused = unusedKeys(&made.Spec, sets, nil)
	made.Warnings = warnCommasInSettings(made.Warnings, sets)
	return made, nil
}

// withSettings gives a text with the settings of a request, and its data.
func withSettings(text string, sets []string) (string, *yamldoc.Value, error) {
	out, err := withSets(text, sets, true)
	if err != nil {
		return "", nil, err
	}
	root, err := load(out)
	if err != nil || len(sets) == 0 {
		return out, root, err
	}
	if !readBlock(root, &report{}).runs() {
		return out, root, nil
	}
	if out, err = withSets(text, sets, false); err != nil {
		return "", nil, err
	}
	root, err = load(out)
	return out, root, err
}

// maker puts a spec together.
type maker struct {
	request *Request
	kit     *kitinfo.Inventory
	root    *yamldoc.Value
	spec    fsm.Spec
	lists   bool
	tidying []Problem // warnings about characters that were reinterpreted
	report
}

func (m *maker) make() (*Result, error) {
	job, err := m.directives()
	if err != nil {
		return nil, err
	}
	b := readBlock(m.root, &m.report)
	if len(m.request.Command) > 0 {
		if b.runs() {
			m.add(Problem{Key: "cvlab.command", Message: message.New("config.duplicate_command"), Hint: message.New("config.hint_duplicate_command")})
		}
		b.spec.Command = slices.Clone(m.request.Command)
	}
	b.spec.Config = m.spec.Config
	m.spec = b.spec
	m.names(b.search)
	if p := m.root.Get(deviceKey); p != nil {
		if err := readDevice(b, p.Val); err != nil {
			m.add(at(p.Val.Place(), Problem{Key: deviceKey, Message: message.Of(err), Hint: message.New("config.hint_device")}))
		}
	}
	m.slot(b, wish{})
	m.ask()
	m.completeScript(job, b)
	m.complete(b.places)
	if b.search != nil {
		m.search(b)
	} else if !b.whole {
		axes, err := axesOf(m.root)
		if bad, ok := asProblems(err); ok {
			m.problems = append(m.problems, bad.Problems...)
		}
		m.spec.Axes, m.lists = shownAxes(axes), len(axes) > 0
	}
	warnCommas(m.root, &m.report)
	var found kitFindings
	if m.spec.NeedsKit() {
		found = warnKit(m.root, m.kit, &m.report)
	} else {
		warnMultirun(&m.spec, &m.report)
		warnPlaceholders(&m.spec, m.root, &m.report)
	}
	if err := m.err(); err != nil {
		return nil, err
	}
	if err := m.tryOut(); err != nil {
		return nil, err
	}
	made := &Result{Spec: m.spec, Warnings: m.finish(), Count: m.spec.Count(), Lists: m.lists, Supplied: found.supplied, Unknown: found.fatal, Restarting: found.restarting}
	if m.spec.NeedsKit() {
		made.Mistake = mistake(m.root)
	}
	if made.Mistake.Message.IsZero() && made.Count > 1 {
		made.Mistake = refusedByKit(made.Warnings)
	}
	return made, nil
}

// tryOut makes what the first and the last experiment are handed, so that a config that cannot be handed on is refused now,
// while somebody looks, and not on a machine at night.
func (m *maker) tryOut() error {
	s := withEnds(m.spec)
	for i, ordinal := range []int{0, m.spec.Count() - 1} {
		if ordinal == 0 && i > 0 && m.root.Get(deviceKey) == nil {
			continue // the same text as before
		}
		_, err := Render(&s, ordinal, Handed{CPU: i > 0})
		if err == nil {
			_, err = Argv(&s, ordinal, "")
		}
		if bad, ok := asProblems(err); ok {
			return bad
		}
	}
	return nil
}

// names reads project, run_name and epochs.
func (m *maker) names(search *searchBlock) {
	m.spec.Project, m.spec.Name = "default", ""
	if p := m.root.Get("project"); p != nil {
		v := p.Val
		if v.IsList() && len(v.Items) > 0 {
			v = v.Items[0]
			if len(p.Val.Items) > 1 {
				m.warn(at(p.Val.Place(), Problem{Key: "project", Message: message.New("config.project_swept", "project", quoted(v)), Hint: message.New("config.hint_project_swept")}))
			}
		}
		m.name(&m.spec.Project, "project", v)
	}
	if p := m.root.Get("run_name"); p != nil && p.Val.IsScalar() {
		m.name(&m.spec.Name, "run_name", p.Val)
		m.spec.Name = norm.NFC.String(m.filledName(m.spec.Name, search))
	}
	if p := m.root.Get("epochs"); p != nil && p.Val.IsScalar() && !search.ranges("epochs") {
		if n, err := strconv.ParseInt(p.Val.Text, 10, 32); err == nil && n > 0 {
			m.spec.Epochs = int(n)
		}
	}
}

// filledName puts the config's values into a name for people: run_{{lr}} becomes run_0.1. What is swept differs between the
// experiments and stays, to be filled by whoever shows one. What cvlab-kit makes of the same text names its files; see DESIGN.md.
func (m *maker) filledName(name string, search *searchBlock) string {
	if !strings.Contains(name, "{{") {
		return name
	}
	known := map[string]string{}
	flatten(m.root, "", func(key string, v *yamldoc.Value) {
		if v.IsScalar() && !v.IsNull() && !search.ranges(key) && !credential.IsValue(key, v.Text) && len(credential.Find(v.Text)) == 0 {
			known[key] = v.Text
		}
	})
	filled := template().ReplaceAllStringFunc(name, func(place string) string {
		if text, ok := known[template().FindStringSubmatch(place)[1]]; ok && !strings.Contains(text, "{{") {
			return text
		}
		return place
	})
	if len(filled) > MaxName || usertext.HasControl(filled) {
		return name
	}
	return filled
}

func (m *maker) name(to *string, key string, v *yamldoc.Value) {
	if v.IsNull() || v.IsScalar() && v.Text == "" {
		return
	}
	read := readName
	if key == "project" {
		read = readProject
	}
	name, err := read(v)
	if err != nil {
		m.add(at(v.Place(), Problem{Key: key, Message: message.Of(err), Hint: message.New("config.hint_name")}))
		return
	}
	*to = name
}

func readName(v *yamldoc.Value) (string, error) {
	switch {
	case !v.IsScalar():
		return "", message.Err("config.not_name", "value", quoted(v))
	case len(v.Text) > MaxName:
		return "", message.Err("config.name_too_long", "size", len(v.Text), "limit", MaxName)
	case usertext.HasControl(v.Text):
		return "", message.Err("config.invalid_name", "value", usertext.Quote(v.Text))
	}
	return norm.NFC.String(v.Text), nil // macOS takes Hangul apart
}

func readProject(v *yamldoc.Value) (string, error) {
	if v.Text == "." || v.Text == ".." {
		return "", message.Err("config.invalid_name", "value", usertext.Quote(v.Text))
	}
	return readName(v)
}

func readCode(v *yamldoc.Value) (string, error) {
	if len(v.Text) > MaxName || usertext.HasControl(v.Text) {
		return "", message.Err("config.not_snapshot", "value", usertext.Quote(v.Text))
	}
	return v.Text, nil
}

// ask lays what the request says over what there is.
func (m *maker) ask() {
	if m.request.Terminal != nil {
		m.spec.Terminal = m.request.Terminal
	}
	b := &block{spec: m.spec}
	m.request.over(b, &m.report)
	m.spec = b.spec
	if b.gpus != nil && b.gpus.cpu && b.device.counted {
		b.gpus = nil // beside a device that lists GPUs, programs send 0 for no number
	}
	m.slot(b, wishIn(m.spec.Device))
}

// slot decides on the slot: by a device and a number of GPUs that are said in the same place, over a weaker wish.
func (m *maker) slot(b *block, weak wish) {
	w := b.device
	if b.gpus != nil {
		if w.contradicts(*b.gpus) {
			p := Problem{Key: "gpus", Message: message.New("config.gpus_contradict_device", "gpus", b.gpus.said(), "device", w.said()), Hint: message.New("config.hint_contradiction")}
			if place := b.places["gpus"]; place != nil {
				p.Key = blockKey + ".gpus"
				p = at(place, p)
			}
			m.add(p)
		}
		w = b.gpus.over(w)
	}
	w.over(weak).choose(&m.spec.Device)
}

// complete fills in what nobody has said, and finds what does not go together. The places are those of the values in the cvlab: block.
func (m *maker) complete(places map[string]*yaml.Node) {
	s := &m.spec
	s.OnContactLoss = cmp.Or(s.OnContactLoss, usualOnContactLoss)
	if s.OnContactLoss == "keep" && s.Lease != "" && s.Lease != fsm.LeaseHold {
		m.add(at(places["lease"], Problem{Key: blockKey + ".lease", Message: message.New("config.lease_with_keep"), Hint: message.New("config.hint_lease_with_keep")}))
	}
	for _, x := range []struct{ key, word string }{{"on_resume", s.OnResume}, {"image", s.Image}} {
		if x.word != "" && s.NeedsKit() {
			m.add(at(places[x.key], Problem{Key: blockKey + "." + x.key, Message: message.New("config.only_for_commands", "key", x.key), Hint: message.New("config.hint_only_for_commands")}))
		}
	}
	d := &s.Device
	if d.Nodes == 1 {
		d.Nodes = 0
	}
	if d.Nodes > 1 && d.Node != "" {
		p := Problem{Key: "nodes", Message: message.New("config.nodes_on_one_node", "count", d.Nodes, "node", d.Node), Hint: message.New("config.hint_nodes_on_one_node")}
		if m.request.Nodes == 0 {
			p.Key = blockKey + ".nodes"
			p = at(places["nodes"], p)
		}
		m.add(p)
	}
	m.completeInteractive(places)
	if s.Resumable != nil && *s.Resumable && s.Resume == fsm.ResumeClean {
		m.warn(at(places["resumable"], Problem{Key: blockKey + ".resumable", Message: message.New("config.resumable_but_clean"), Hint: message.New("config.hint_resumable_but_clean")}))
	}
	if d.Kind == fsm.DeviceCPU && d.Memory > 0 {
		d.Memory = 0
		m.warn(at(places["gpu_memory"], Problem{Key: blockKey + ".gpu_memory", Message: message.New("config.cpu_slot_gpu_memory")}))
	}
	if s.Launcher == "torchrun" && s.Shell != "" {
		m.warn(at(places["launcher"], Problem{Key: blockKey + ".launcher", Message: message.New("config.torchrun_with_shell"), Hint: message.New("config.hint_torchrun_with_shell")}))
	}
	s.Launcher = cmp.Or(s.Launcher, usualLauncher(s))
}

const usualOnContactLoss = "freeze"

// usualLauncher starts a process for each GPU of an experiment of cvlab-kit.
func usualLauncher(s *fsm.Spec) string {
	if s.NeedsKit() && (s.Device.Count > 1 || s.Device.Nodes > 1) {
		return "torchrun"
	}
	return "none"
}
