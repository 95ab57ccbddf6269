package ship

import (
	"context"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/ui/api"
)

// withhold omits files with credentials unless they were named explicitly, since shipped code is
// stored on other machines. asked lists the named paths; naming a directory does not name the files
// in it.
func (s *Snapshot) withhold(asked []string) {
	s.remove(func(f api.CodeFile) bool {
		if f.Link != "" || strings.HasPrefix(f.Path, api.CodeOwnFiles) || !localdata.HasCredentials(s.local(f.Path)) {
			return false
		}
		if slices.ContainsFunc(asked, func(w string) bool { return path.Clean(filepath.ToSlash(w)) == f.Path }) {
			s.Named = append(s.Named, s.Relative(s.local(f.Path)))
			return false
		}
		s.withheld = append(s.withheld, f.Path)
		s.Named = slices.DeleteFunc(s.Named, func(name string) bool { return name == s.Relative(s.local(f.Path)) })
		return true
	})
	s.Diff = credential.WithoutFiles(s.Diff, func(name, _ string) bool { return s.isWithheld(name) })
}

// Withheld returns the absolute paths of the files that are not shipped, although Git does not
// ignore them.
func (s *Snapshot) Withheld() (all []string) {
	for _, name := range s.withheld {
		if !s.has(name) {
			all = append(all, s.local(name))
		}
	}
	return all
}

// isWithheld reports whether a repository file must not reach a run in any form, even if it was
// deleted locally.
func (s *Snapshot) isWithheld(name string) bool {
	return slices.Contains(s.withheld, name) || (credential.IsFile(name) && !s.has(name))
}

// hideInIndex makes Git in a run treat the named missing files as unchanged.
func (s *Snapshot) hideInIndex(ctx context.Context, env []string, names []string) error {
	if len(names) == 0 {
		return nil
	}
	_, err := askWith(ctx, s.dir, env, strings.NewReader(strings.Join(names, "\x00")), "update-index", "--skip-worktree", "-z", "--stdin")
	return err
}
