package spec

import (
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/hydra"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// warnMultirun suggests a sweep for a Hydra multirun.
func warnMultirun(s *fsm.Spec, r *report) {
	m, err := hydra.Find(s, MaxSweep)
	if m == nil || err != nil {
		return
	}
	count := 1
	for _, a := range m.Axes {
		count = min(count*len(a.Values), MaxSweep+1)
	}
	if count > 1 && count <= MaxSweep {
		r.warn(Problem{Key: "hydra_sweep", Message: message.New("hydra.sequential", "count", count), Hint: message.New("hydra.hint_sweep")})
	}
}

// HydraSweep proposes a config in which the Hydra multirun of its command is a sweep. It returns
// nil if there is none.
func HydraSweep(s *fsm.Spec) *Proposal {
	if !HasCommand(s.Config) {
		return nil
	}
	swept, changes, err := withHydraSweep(s)
	if err != nil {
		return nil
	}
	return &Proposal{Config: swept.Config, Changes: changes}
}

// hydraSwept returns the result for the request with the multirun of s as a sweep.
func (m *maker) hydraSwept(s *fsm.Spec) (*Result, error) {
	swept, _, err := withHydraSweep(s)
	if err != nil {
		return nil, err
	}
	return m.remake(swept)
}

// remake returns the result for the request with the config and the command of s.
func (m *maker) remake(s *fsm.Spec) (_ *Result, err error) {
	request := *m.request
	if len(request.Command) > 0 {
		request.Command = s.Command
	}
	whole := maker{request: &request}
	whole.spec.Config = s.Config
	whole.warnings = slices.Clone(m.tidying)
	whole.root, err = load(s.Config)
	if err != nil {
		return nil, err
	}
	return whole.make()
}

// withHydraSweep returns a copy of s whose config has a list for each swept override, and whose
// command has placeholders for them. The command is also updated in the config, if it is there.
func withHydraSweep(s *fsm.Spec) (_ *fsm.Spec, changes []string, err error) {
	m, err := hydra.Find(s, MaxSweep)
	switch root, _ := load(s.Config); {
	case err != nil:
		return nil, nil, refuse(Problem{Key: "hydra_sweep", Message: message.Of(err), Hint: message.New("hydra.hint_cannot_list", "limit", MaxSweep)})
	case m == nil:
		return nil, nil, refuse(Problem{Key: "hydra_sweep", Message: message.New("hydra.no_multirun"), Hint: message.New("hydra.hint_no_multirun")})
	case root != nil && readBlock(root, &report{}).whole:
		return nil, nil, refuse(Problem{Key: "hydra_sweep", Message: message.New("hydra.sweep_off")})
	}
	out := *s
	replacements := map[int]string{}
	for _, a := range m.Axes {
		key := freeKey(out.Config, a.Key)
		list := hydraList(a.Values)
		out.Config, err = withSets(out.Config, []string{key + "=" + list}, false)
		if err != nil {
			return nil, nil, err
		}
		replacements[a.Word] = a.Key + "={" + key + "}"
		changes = append(changes, key+": "+list)
	}
	if s.Shell != "" {
		out.Shell = m.Script(s.Shell, replacements)
	} else {
		out.Command = m.Argv(replacements)
	}
	err = storeCommand(&out)
	return &out, changes, err
}

// HasCommand reports whether a config specifies the command.
func HasCommand(config string) bool { return yamldoc.Has(config, blockKey+".command") }

// storeCommand updates the command in the config of s, if it is there.
func storeCommand(s *fsm.Spec) (err error) {
	command := setting(blockKey+".command", s.Command)
	if s.Shell != "" {
		command = blockKey + ".command=" + strconv.Quote(s.Shell)
	}
	if HasCommand(s.Config) {
		s.Config, err = withSets(s.Config, []string{command}, false)
	}
	return err
}

var notInKey = lazyregexp.New(`[^\w.]+|\.{2,}|\.$`)

// freeKey returns a config key for an override: its own name if the config has room for it and
// cvlab does not interpret it.
func freeKey(config, override string) string {
	key := notInKey().ReplaceAllString(strings.TrimLeft(override, "+"), "_")
	if first, _, _ := strings.Cut(key, "."); slices.Contains([]string{blockKey, deviceKey, "project", "run_name"}, first) {
		key = "hydra_" + key
	}
	root, err := load(config)
	if err != nil {
		return key
	}
	for {
		if _, p, _, err := yamldoc.Locate(root, strings.Split(key, ".")); err == nil && p == nil {
			return key
		}
		if flat := strings.ReplaceAll(key, ".", "_"); flat != key {
			key = flat
		} else {
			key += "_"
		}
	}
}

var bareValue = lazyregexp.New(`^(?:-?\d[\d.]*(?:[eE][-+]?\d+)?|[A-Za-z_][\w./-]*)$`)

// hydraList formats values as a YAML list whose items reach the command exactly as written.
func hydraList(values []string) string {
	items := make([]string, len(values))
	for i, v := range values {
		items[i] = v
		if !bareValue().MatchString(v) || yamldoc.PyNull().MatchString(v) {
			items[i] = strconv.Quote(v)
		}
	}
	return "[" + strings.Join(items, ", ") + "]"
}
