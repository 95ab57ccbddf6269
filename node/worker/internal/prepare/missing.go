package prepare

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Missing returns the first of an ended attempt's paths that this machine lacks and another one may
// have, or "". A relative path counts if a link leads it out of the run directory.
func (p *Preparer) Missing(a *fsm.Attempt, s *fsm.Spec, user *account.Account, paths []string) (missing string) {
	start := filepath.Join(p.Dirs.RunDir(a.Experiment, a.Number), p.code.StartOf(s))
	home := p.recordOf(a.Experiment, a.Number).Home // it may be a substitute
	isMissing := func(name string) bool {
		isRelative := !filepath.IsAbs(name)
		if missing = filepath.Clean(name); isRelative {
			missing = filepath.Join(start, name)
		}
		if localdata.Shared(missing) { // all machines see the same, and it may hang
			return false
		}
		if isRelative || subpath.Within(missing, p.Dirs.Runs()) {
			missing = layout.RealPath(missing)
		}
		isProvided := slices.ContainsFunc(s.Inputs, func(in fsm.Input) bool { return subpath.Within(missing, in.Path) })
		_, err := os.Stat(missing)
		isOfNode := subpath.Within(missing, filepath.Dir(p.Dirs.RealRuns())) && (home == "" || !subpath.Within(missing, home))
		return errors.Is(err, fs.ErrNotExist) && !isProvided && !isOfNode
	}
	found := false
	if len(paths) == 0 || user.Do(func() { found = slices.ContainsFunc(paths, isMissing) }) != nil || !found {
		return ""
	}
	return missing
}
