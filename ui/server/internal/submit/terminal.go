package submit

import (
	"io/fs"
	"path"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/pick"
)

// maxDirectories leaves room among fsm.MaxInputs for datasets and environments.
const maxDirectories = fsm.MaxInputs / 2

// resolveTerminal checks a spec's Terminal, and replaces the name of its machine by the ID. Where
// directories cannot follow, the run needs a machine that has them.
func resolveTerminal(v fsm.View, s *fsm.Spec) error {
	if s.Terminal == nil {
		return nil
	}
	t := *s.Terminal
	s.Terminal = &t
	if !validDirectories(t.Directories) {
		return pick.Unusable(message.New("terminal.invalid"))
	}
	n := v.FindNode(t.Node)
	isMember := t.Node != "" && n != nil && !n.Removed
	if isMember && v.Version() >= fsm.Version20 {
		t.Node = n.ID
		return nil
	}
	for _, d := range t.Directories {
		s.LocalData = append(s.LocalData, d.Path)
	}
	t.Node = ""
	t.Directories = nil
	if v.Version() < fsm.Version20 {
		s.Terminal = nil
	}
	return nil
}

func validDirectories(all []fsm.Directory) bool {
	for i, d := range all {
		isClean := path.IsAbs(d.Path) && fs.ValidPath(d.Path[1:]) && d.Path[1:] != "."
		overlaps := func(o fsm.Directory) bool { return subpath.Within(d.Path, o.Path) || subpath.Within(o.Path, d.Path) }
		isMalformed := func(name string) bool { return !fs.ValidPath(name) || name == "." }
		if i == maxDirectories || !isClean || slices.ContainsFunc(all[:i], overlaps) || slices.ContainsFunc(d.Only, isMalformed) {
			return false
		}
	}
	return true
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
	return &t
}
