package submit

import (
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/pick"
)

// resolveTerminal checks a spec's Terminal, and replaces the name of its machine by the ID. Where
// directories cannot follow, the run needs a machine that has them.
func resolveTerminal(v fsm.View, s *fsm.Spec) error {
	if s.Terminal == nil {
		return nil
	}
	t := *s.Terminal
	s.Terminal = &t
	t.Reached = slices.DeleteFunc(slices.Clone(t.Reached), func(name string) bool { return !isAbsolute(name) })
	if !validDirectories(t.Directories) || !validOwn(t.Own) {
		return pick.Unusable(message.New("terminal.invalid"))
	}
	n := v.FindNode(t.Node)
	isMember := t.Node != "" && n != nil && !n.Removed
	if isMember && v.Version() >= fsm.Version20 {
		t.Node = n.ID
		if t.Home = path.Clean(t.Home); !isAbsolute(t.Home) {
			t.Home = ""
		}
		t.Directories = withArriving(v, &t)
		return nil
	}
	for _, d := range t.Directories {
		s.LocalData = append(s.LocalData, d.Path)
	}
	t.Node = ""
	t.Home = ""
	t.Directories = nil
	t.Own = nil
	t.Reached = nil
	if v.Version() < fsm.Version20 {
		s.Terminal = nil
	}
	return nil
}

// withArriving returns the directories of a terminal, and those of its own data into which files are
// being put back. The submission could not find these yet.
func withArriving(v fsm.View, t *fsm.Terminal) []fsm.Directory {
	all := slices.Clip(t.Directories)
	for _, own := range t.Own {
		arrives := func(id uint64) bool {
			other := v.Spec(v.Experiment(id)).Terminal
			return other != nil && other.Node == t.Node && slices.Contains(other.Own, own)
		}
		if !t.Overlaps(own.Path) && slices.ContainsFunc(v.PutBacks(), arrives) {
			all = append(all, fsm.Directory{Path: own.Path})
		}
	}
	return all
}

func isRelative(name string) bool { return fs.ValidPath(name) && name != "." }

func isAbsolute(name string) bool { return path.IsAbs(name) && isRelative(name[1:]) }

func validDirectories(all []fsm.Directory) bool {
	for i, d := range all {
		overlaps := func(o fsm.Directory) bool { return subpath.Within(d.Path, o.Path) || subpath.Within(o.Path, d.Path) }
		entries := slices.AppendSeq(slices.Concat(d.Only, d.Except), maps.Keys(d.Links))
		isMalformed := !isAbsolute(d.Path) || slices.ContainsFunc(entries, func(name string) bool { return !isRelative(name) })
		if i == fsm.MaxDirectories || isMalformed || slices.ContainsFunc(all[:i], overlaps) {
			return false
		}
	}
	return true
}

func validOwn(all []fsm.OwnData) bool {
	isMalformed := func(own fsm.OwnData) bool {
		return !isAbsolute(own.Path) || !isRelative(own.At)
	}
	return len(all) <= fsm.MaxDirectories && !slices.ContainsFunc(all, isMalformed)
}

// inheritedTerminal returns the Terminal of s, which repeats e for a user.
func inheritedTerminal(v fsm.View, user string, e *fsm.Experiment, s *fsm.Spec) *fsm.Terminal {
	old := v.Spec(e).Terminal
	if old == nil || v.HidesCode(v.Batch(e.Batch)) {
		return nil
	}
	t := *old
	if s.Terminal != nil { // see inheritExported
		t.Variables = s.Terminal.Variables
	}
	t.Borrowed = old.Borrowed || e.User != user
	// The request's own choices replace what was found.
	t.Directories = slices.DeleteFunc(slices.Clone(t.Directories), func(d fsm.Directory) bool {
		covers := func(dir string) bool { return subpath.Within(d.Path, dir) }
		isDataset := func(in fsm.Input) bool { return in.Kind == fsm.TreeDataset && covers(in.Path) }
		return slices.Contains(s.LocalData, spec.NoLocalData) || slices.ContainsFunc(s.LocalData, covers) || slices.ContainsFunc(s.Inputs, isDataset)
	})
	if slices.Contains(s.LocalData, spec.NoLocalData) {
		t.Own = nil
		t.Reached = nil
	}
	return &t
}

// buildsOn returns the Spec.BuildsOn of a rerun of old.
func buildsOn(v fsm.View, old *fsm.Spec) (ids []uint64) {
	for _, e := range v.Predecessors(old) {
		if a := v.Attempt(e.Token); a != nil && len(a.Written) > 0 {
			ids = append(ids, e.ID)
		}
	}
	return slices.Concat(old.BuildsOn, ids)
}
