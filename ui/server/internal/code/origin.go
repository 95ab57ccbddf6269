package code

import (
	"context"
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/ui/api"
)

// Origin returns where shipped code was taken. It is empty if there is no such code, or if it
// cannot be read.
func (s *Service) Origin(r *http.Request, digest string) pathref.Origin {
	if digest == "" {
		return pathref.Origin{}
	}
	return originOf(s.Snapshot(r, digest))
}

// OriginOfRun is Origin for the code of a run that the caller has found readable.
func (s *Service) OriginOfRun(ctx context.Context, of *fsm.Spec) pathref.Origin {
	if of.Code == "" {
		return pathref.Origin{}
	}
	return originOf(s.Store.Snapshot(ctx, of.Code))
}

func originOf(code *api.CodeSnapshot, err error) pathref.Origin {
	if err != nil {
		return pathref.Origin{}
	}
	return pathref.ReadOrigin(code.Files, func(f api.CodeFile) (string, string) { return f.Path, f.Link })
}

// Inventory returns what a shipped checkout of cvlab-kit offers, or nil for other code.
func (s *Service) Inventory(r *http.Request, digest string) *kitinfo.Inventory {
	code, err := s.Snapshot(r, digest)
	if err != nil {
		return nil
	}
	var paths []string
	for _, f := range code.Files {
		paths = append(paths, f.Path)
	}
	return kitinfo.ReadInventory(paths, func(name string) string {
		text, _ := s.codeFile(r.Context(), digest, name) // nothing is known of an unreadable agent
		return string(text)
	})
}

// maxSearched is the number of bytes of source code that ReadsConfig reads.
const maxSearched = 32 << 20

// ReadsConfig reports whether a script in a snapshot refers to the config file of its run.
func (s *Service) ReadsConfig(r *http.Request, digest string) bool {
	code, err := s.Snapshot(r, digest)
	if err != nil {
		return false
	}
	read := 0
	for _, f := range code.Files {
		if !cmdline.IsScript(f.Path) || read > maxSearched {
			continue
		}
		text, err := s.codeFile(r.Context(), digest, f.Path)
		if err == nil && spec.SourceReadsConfig(string(text)) {
			return true
		}
		read += len(text)
	}
	return false
}
