package submit

import (
	"cmp"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/pick"
	"github.com/deveronica/cvlab/ui/present"
)

// resolveInputs gives a spec the trees of its datasets and environment snapshots, checks that user
// may use them, and returns warnings. old is the spec that it repeats, or nil.
func resolveInputs(v fsm.View, user string, s *fsm.Spec, snapshots []string, old *fsm.Spec) ([]api.Problem, error) {
	search := !slices.Contains(s.LocalData, spec.NoLocalData)
	s.LocalData = slices.DeleteFunc(slices.Clone(s.LocalData), func(dir string) bool { return dir == spec.NoLocalData })
	if err := resolveTerminal(v, s); err != nil {
		return nil, err
	}
	if s.Terminal != nil && !search {
		s.Terminal.NoSearch = true
	}
	s.Inputs = slices.Clone(s.Inputs)
	for i, in := range s.Inputs {
		if in.Kind != fsm.TreeDataset {
			continue
		}
		var err error
		if s.Inputs[i], err = resolveDataset(v, user, in); err != nil {
			return nil, err
		}
	}
	if search {
		addMentioned(v, user, s, old)
	}
	if err := addSnapshots(v, user, s, snapshots); err != nil {
		return nil, err
	}
	return placeLocalData(v, user, s), nil
}

// repeatInputs is resolveInputs for a rerun or clone of e. exact is as in inheritSnapshots.
func repeatInputs(v fsm.View, user string, s *fsm.Spec, e *fsm.Experiment, q spec.Request, exact bool) ([]api.Problem, error) {
	old := v.Spec(e).WithoutKitCopy()
	if q.Terminal == nil {
		s.Terminal = inheritedTerminal(v, user, e, s)
	}
	dropped, err := inheritSnapshots(v, user, s, old, q, exact)
	if err != nil {
		return nil, err
	}
	s.Places = old.Places
	if s.BuildsOn = nil; len(s.Parents()) == 0 {
		s.BuildsOn = buildsOn(v, old)
	}
	for _, dir := range s.LocalData { // it may have been registered since
		d := v.DatasetAt(user, dir)
		if d != nil && d.Owner == user && !slices.Contains(q.LocalData, dir) && !writesTo(s, dir) {
			v.ReplaceLocalData(s, d.Input(""), d.Path)
		}
	}
	restricted, err := resolveInputs(v, user, s, q.EnvironmentSnapshots, old)
	return append(dropped, restricted...), err
}

// resolveDataset returns a requested dataset with its tree. An input that has one, as in a rerun,
// keeps it.
func resolveDataset(v fsm.View, user string, in fsm.Input) (fsm.Input, error) {
	d, err := v.FindDataset(user, spec.DatasetRef(in))
	switch {
	case d != nil && !v.MayUseDataset(user, d):
		return in, api.NewError(http.StatusForbidden, message.New("input.not_shared", "dataset", d.String(), "user", d.Owner))
	case d == nil && in.Tree != "" && in.Dataset.Owner == user:
		return in, api.NewError(http.StatusConflict, cmp.Or(v.Unavailable(in), message.Of(err)))
	case d == nil:
		return in, api.NewError(http.StatusNotFound, message.Of(err))
	}
	current := d.Input(in.Path)
	if in.Tree == "" {
		if in.Version > current.Version {
			return in, api.NewError(http.StatusNotFound, message.New("input.no_version", "dataset", d.String(), "version", in.Version, "current", current.Version))
		}
		wanted := d.InputOf(in.Version, in.Path)
		wanted.Sub = in.Sub
		wanted.Latest = in.Version == 0 && mayHaveEdited(v, user, d)
		in = wanted
	}
	switch why := v.Unavailable(in); {
	case why.IsZero(), in.Latest:
		return in, nil
	case in.Tree == current.Tree:
		return in, api.NewError(http.StatusConflict, why)
	default:
		return in, api.NewError(http.StatusConflict, why, message.New("input.hint_current", "dataset", d.String()))
	}
}

// mayHaveEdited reports whether a user's submission records a new version of a dataset whose
// original has changed.
func mayHaveEdited(v fsm.View, user string, d *fsm.Dataset) bool {
	n := v.Node(d.Node)
	return d.Owner == user && n != nil && !n.Removed && v.Version() >= fsm.Version20
}

// addMentioned adds the datasets whose directories a spec names by an absolute path. A dataset that
// the run writes to is left in place, and so is a path that old already had.
func addMentioned(v fsm.View, user string, s, old *fsm.Spec) {
	var usable []*fsm.Dataset
	for d := range v.Datasets() {
		if v.MayUseDataset(user, d) && (v.Unavailable(d.Input("")).IsZero() || mayHaveEdited(v, user, d)) {
			usable = append(usable, d)
		}
	}
	if len(usable) == 0 {
		return
	}
	// The user's own first, then the outermost, which contains the others.
	rank := func(d *fsm.Dataset) int {
		if d.Owner == user {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(usable, func(a, b *fsm.Dataset) int { return cmp.Or(rank(a)-rank(b), len(a.Path)-len(b.Path)) })
	mentions := spec.PathsOf(s)
	known := map[string]bool{}
	if old != nil {
		for _, m := range spec.PathsOf(old) {
			known[m.Path] = true
		}
	}
	// A request for one dataset ends the guessing among its neighbors.
	decided := map[string]bool{}
	for _, d := range usable {
		requested := slices.ContainsFunc(s.Inputs, func(in fsm.Input) bool { return in.Dataset == d.DatasetName })
		decided[path.Dir(d.Path)] = decided[path.Dir(d.Path)] || requested
	}
	for _, d := range usable {
		requested := slices.ContainsFunc(s.Inputs, func(in fsm.Input) bool { return in.Dataset == d.DatasetName })
		parentCounts := d.Owner == user && (requested || !decided[path.Dir(d.Path)])
		read, written := false, false
		for _, m := range mentions {
			switch inside := subpath.Within(m.Path, d.Path); {
			case !inside && (m.Path != path.Dir(d.Path) || !parentCounts):
			case m.Output():
				written = written || inside
			case !known[m.Path]:
				read = true
			}
		}
		inPlace := slices.ContainsFunc(s.LocalData, func(dir string) bool { return subpath.Within(dir, d.Path) || subpath.Within(d.Path, dir) })
		if read && !written && !inPlace && !s.Terminal.Overlaps(d.Path) && spec.Overlapping(s.Inputs, d.Path) == nil {
			in := d.Input(d.Path)
			in.Guessed = true
			in.Latest = mayHaveEdited(v, user, d)
			if i := slices.IndexFunc(s.Inputs, func(o fsm.Input) bool { return o.Dataset == in.Dataset }); i >= 0 {
				in.Tree = s.Inputs[i].Tree
				in.Latest = s.Inputs[i].Latest
				in.Version = s.Inputs[i].Version // a run sees one version
			}
			s.Inputs = append(s.Inputs, in)
		}
	}
}

// datasetsInRun rejects a dataset path above the run's directory. Shipped code starts in a
// subdirectory of it, whose depth the node checks.
func datasetsInRun(s *fsm.Spec) error {
	for _, in := range s.Inputs {
		if (s.Code == "" || s.NeedsKit()) && strings.HasPrefix(in.Path, "../") {
			return pick.Unusable(message.New("input.outside_run", "path", in.Path))
		}
	}
	return nil
}

// addSnapshots adds the user's environment snapshots to a spec.
func addSnapshots(v fsm.View, user string, s *fsm.Spec, ids []string) error {
	for _, id := range ids {
		t := v.Tree(id)
		if t == nil || t.Kind != fsm.TreeEnvironment || t.User() != user {
			return pick.Unusable(message.New("input.snapshot_unknown", "tree", message.Clip(id, 80)))
		}
		s.Inputs = slices.DeleteFunc(s.Inputs, func(in fsm.Input) bool { return in.Kind == t.Kind && in.Path == t.Path })
		s.Inputs = append(s.Inputs, fsm.Input{Tree: id, Kind: t.Kind, Path: t.Path})
	}
	return nil
}

// inheritSnapshots gives s the environment snapshots of old, unless it uses other environments. If
// exact is set, a snapshot that no machine holds is an error.
func inheritSnapshots(v fsm.View, user string, s, old *fsm.Spec, q spec.Request, exact bool) (warnings []api.Problem, _ error) {
	s.Inputs = slices.DeleteFunc(slices.Clone(s.Inputs), func(in fsm.Input) bool { return in.Kind == fsm.TreeEnvironment })
	same := s.Environment == old.Environment && s.Image == old.Image && slices.Equal(s.ActiveEnvironments, old.ActiveEnvironments)
	if !same || q.Environment != "" || len(q.EnvironmentSnapshots) > 0 {
		return nil, nil
	}
	for _, in := range old.Inputs {
		switch why := v.Unavailable(in); {
		case in.Kind != fsm.TreeEnvironment:
		case why.IsZero() && v.MayUse(user, in.Tree):
			s.Inputs = append(s.Inputs, in)
		case exact && !why.IsZero():
			return nil, api.NewError(http.StatusConflict, why, message.New("input.hint_in_place", "path", cmdline.ShellWord(in.Path)))
		default:
			warnings = append(warnings, api.NewProblem("", message.New("input.snapshot_dropped", "path", in.Path)))
		}
	}
	return warnings, nil
}

// placeLocalData sets the Places of a spec. It explains which directories restrict the spec to some
// machines, and how to lift that.
func placeLocalData(v fsm.View, user string, s *fsm.Spec) (warnings []api.Problem) {
	s.Places = nil
	if len(s.LocalData) == 0 {
		return nil
	}
	taken := map[string]bool{}
	places := map[string]string{}
	for d := range v.Datasets() {
		taken[d.Name] = taken[d.Name] || d.Owner == user
	}
	for _, dir := range s.LocalData {
		inPlace := message.New("input.local_registered", "path", dir)
		if _, err := spec.ParseDataset("data=" + dir); err != nil || writesTo(s, dir) { // a dataset would divert the output
			warnings = append(warnings, api.NewProblem("", inPlace))
			continue
		}
		d := v.DatasetAt(user, dir)
		if d == nil || d.Owner != user { // otherwise the user has passed over their dataset
			places[dir] = dir
		}
		if d != nil {
			choice := spec.FormatDataset(fsm.Input{Dataset: d.DatasetName, Sub: strings.TrimPrefix(dir[len(d.Path):], "/"), Path: dir})
			hint := message.New("data.hint_same_path", "node", present.New(v).NodeName(d.Node), "dataset", d.DatasetName, "choice", cmdline.ShellWord(choice))
			warnings = append(warnings, api.NewProblem("", inPlace, hint))
			continue
		}
		name := spec.DatasetNameFor(dir, taken)
		taken[name] = true
		warnings = append(warnings, api.NewProblem("", message.New("input.local", "path", dir), message.New("input.hint_register", "name", name, "path", cmdline.ShellWord(dir))))
	}
	if len(places) > 0 {
		s.Places = places
	}
	return warnings
}

// pathWord matches a word that may be a path.
var pathWord = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[^\s=:"',;>]+`) })

// writesTo reports whether a spec probably names an output in dir, by an absolute or relative path.
func writesTo(s *fsm.Spec, dir string) bool {
	text := strings.Join(s.Command, " ") + "\n" + pathref.WithoutComments(s.Script+"\n"+s.Config)
	for _, at := range pathWord().FindAllStringIndex(text, -1) {
		// A bare word, as in "project: pets", is rarely a path.
		word := text[at[0]:at[1]]
		for name := path.Clean("/" + word); name != "/" && strings.Contains(word, "/"); name = path.Dir(name) {
			if strings.HasSuffix(dir, name) && pathref.IsOutput(text[:at[0]]) {
				return true
			}
		}
	}
	return slices.ContainsFunc(spec.PathsOf(s), func(m pathref.PathMention) bool { return m.Output() && subpath.Within(m.Path, dir) })
}
