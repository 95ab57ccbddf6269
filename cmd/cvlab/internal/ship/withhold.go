package ship

import (
	"context"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/ui/api"
)

// withhold omits files with credentials unless they were named explicitly, since shipped code is
// stored on other machines. asked lists the named paths; naming a directory does not name the files
// in it.
func (s *Snapshot) withhold(asked []string) {
	s.remove(func(f api.CodeFile) bool {
		if f.Link != "" || strings.HasPrefix(f.Path, api.CodeOwnFiles) || !s.hasCredentials(f) {
			return false
		}
		if slices.ContainsFunc(asked, func(w string) bool { return path.Clean(filepath.ToSlash(w)) == f.Path }) {
			s.note("%s contains credentials but is uploaded because you specified it; only you and administrators can read it", f.Path)
			return false
		}
		s.withheld = append(s.withheld, f.Path)
		return true
	})
	if n := len(s.withheld); n > 0 {
		more := ""
		if n > maxWithheld {
			more = " and others"
		}
		s.note("not uploaded (credentials detected): %s%s; include one with --with FILE", strings.Join(s.fromStart(s.withheld[:min(n, maxWithheld)]), ", "), more)
	}
	s.Diff = credential.WithoutFiles(s.Diff, func(name, _ string) bool { return s.isWithheld(name) })
}

// maxWithheld is the maximum number of names to print. More than that usually means test data of a
// project that handles keys.
const maxWithheld = 20

// isWithheld reports whether a repository file must not reach a run in any form, even if it was
// deleted locally.
func (s *Snapshot) isWithheld(name string) bool {
	return slices.Contains(s.withheld, name) || (credential.IsFile(name) && !s.has(name))
}

func (s *Snapshot) hasCredentials(f api.CodeFile) bool {
	if credential.IsFile(f.Path) {
		return true
	}
	if f.Size > credential.MostRead || f.Size == 0 || !credential.MayBeFile(f.Path) {
		return false
	}
	file, err := os.Open(filepath.Join(s.dir, filepath.FromSlash(f.Path)))
	if err != nil {
		return false // the upload will report the error
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, credential.MostRead))
	return err == nil && credential.InFile(f.Path, text)
}

// hideInIndex makes Git in a run treat the named missing files as unchanged.
func (s *Snapshot) hideInIndex(ctx context.Context, env []string, names []string) error {
	if len(names) == 0 {
		return nil
	}
	_, err := askWith(ctx, s.dir, env, strings.NewReader(strings.Join(names, "\x00")), "update-index", "--skip-worktree", "-z", "--stdin")
	return err
}
