package datasets

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// repeatInHome also provides the data of the submitter's home in that of the run, if it has another
// one here, so that ~ leads to it. It must be called with the job's permissions.
func (v *provision) repeatInHome() {
	theirs := v.o.Spec.Terminal.Home
	ours := hook.EnvMap(v.o.Job.Env)["HOME"]
	if theirs == "" || !filepath.IsAbs(ours) || layout.RealPath(ours) == layout.RealPath(theirs) {
		return
	}
	given := slices.Clone(v.Mounts)
	for _, d := range v.copies {
		rest, isInHome := subpath.Rel(d.Path, theirs)
		if !isInHome || d.Sub == "" {
			continue
		}
		at := filepath.Join(ours, rest)
		if !fsutil.Lexists(at) && os.MkdirAll(filepath.Dir(at), 0o755) == nil {
			_ = os.Symlink(d.Path, at) // see linkFile; another run may have been faster
		}
		if to, _ := os.Readlink(at); to != d.Path && fsutil.Exists(at) {
			v.Mounts = append(v.Mounts, d.mounts(filepath.Join(d.root, d.Sub), layout.RealPath(at))...)
		}
	}
	v.repeatMounts(given, theirs, ours)
}

// repeatInCaches provides the downloads that have followed the run where the libraries look for them, if
// the submitter's variable for their cache does not suit this machine. It must be called with the job's
// permissions.
func (v *provision) repeatInCaches() {
	given := slices.Clone(v.Mounts)
	for _, c := range localdata.Caches(&v.o.Spec, hook.EnvMap(v.o.Job.Env)) {
		v.repeatMounts(given, c.Terminal, c.Run)
	}
}

// repeatMounts mounts in one directory what some mounts provide in another.
func (v *provision) repeatMounts(given []executor.Mount, theirs, ours string) {
	for _, m := range given {
		rest, isInTheirs := subpath.Rel(m.Target, layout.RealPath(theirs))
		isFile := slices.ContainsFunc(v.copies, func(d *dataset) bool { return d.Sub != "" && layout.RealPath(d.Path) == m.Target })
		isOfNode := subpath.Within(m.Target, filepath.Dir(v.h.Dirs.RealRuns()))
		at := layout.RealPath(filepath.Join(ours, rest))
		isThere := slices.ContainsFunc(v.Mounts, func(o executor.Mount) bool { return o.Target == at && o.Source == m.Source })
		if isInTheirs && !isFile && !isOfNode && m.Layer == nil && !isThere {
			m.Target = at
			m.Optional = true // most programs name it by the other path
			v.Mounts = append(v.Mounts, m)
		}
	}
}
