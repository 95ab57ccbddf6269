package code

import (
	"context"
	"maps"
	"path"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/ui/api"
)

// LocatePlaces gives those of a spec's Places to which its code links their relative paths.
func (s *Service) LocatePlaces(ctx context.Context, asked *fsm.Spec) {
	if asked.Code == "" || len(asked.Places) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	code, err := s.Store.Snapshot(ctx, asked.Code)
	if err != nil {
		asked.Places = nil // a dataset at the wrong path would leave the run without data
		return
	}
	start := pathref.ReadOrigin(code.Files, func(f api.CodeFile) (string, string) { return f.Path, f.Link }).Start
	asked.Places = maps.Clone(asked.Places)
	for dir := range asked.Places {
		for _, f := range code.Files {
			name := nameInTree(f, dir)
			if name == "" || subpath.Within(start, name) {
				continue
			}
			if at, err := filepath.Rel(path.Clean(start), name); err == nil {
				asked.Places[dir] = filepath.ToSlash(at)
				break
			}
		}
	}
}

// nameInTree returns the path of dir relative to the code's root, if f is a link that reveals it.
func nameInTree(f api.CodeFile, dir string) string {
	name, inside := strings.CutPrefix(f.Path, codepath.InsideDir+"/")
	if beside, ok := strings.CutPrefix(name, codepath.BesideDir+"/"); ok {
		name = "../" + beside
	}
	switch {
	case !path.IsAbs(f.Link) || subpath.Within(name, codepath.OriginDir):
	case subpath.Within(dir, f.Link):
		return name + dir[len(f.Link):]
	case inside && subpath.Within(f.Link, dir) && strings.HasSuffix(name, f.Link[len(dir):]): // dir is partly shipped
		return strings.TrimSuffix(name, f.Link[len(dir):])
	}
	return ""
}
