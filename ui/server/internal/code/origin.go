package code

import (
	"context"
	"io"
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// Origin returns where the code of a run was taken. It is empty if there is no such code, or if it
// is unavailable. The caller must have found the run readable.
func (s *Service) Origin(ctx context.Context, of *fsm.Spec) pathref.Origin {
	if of.Code == "" {
		return pathref.Origin{}
	}
	code, err := s.Store.Snapshot(ctx, of.Code)
	if err != nil {
		return pathref.Origin{}
	}
	return pathref.ReadOrigin(code.Files, func(f api.CodeFile) (string, string) { return f.Path, f.Link })
}

// maxSource is the number of bytes that readSource reads.
const maxSource = 1 << 20

// readSource returns the start of a file, or "" if it cannot be read.
func readSource(ctx context.Context, code *runaccess.Code, f api.CodeFile) string {
	content, err := code.Open(ctx, f)
	if err != nil {
		return ""
	}
	defer content.Close()
	text, _ := io.ReadAll(io.LimitReader(content, maxSource))
	return string(text)
}

// Inventory returns what a shipped checkout of cvlab-kit offers, or nil for other code.
func (s *Service) Inventory(r *http.Request, digest string) *kitinfo.Inventory {
	code, err := s.Readable(r, digest)
	if err != nil {
		return nil
	}
	var paths []string
	for _, f := range code.Snapshot.Files {
		paths = append(paths, f.Path)
	}
	return kitinfo.ReadInventory(paths, func(name string) string {
		if i, found := slices.BinarySearch(paths, name); found {
			return readSource(r.Context(), code, code.Snapshot.Files[i])
		}
		return ""
	})
}

// maxSearched is the number of bytes of source code that ReadsConfig reads.
const maxSearched = 32 << 20

// ReadsConfig reports whether a script in a snapshot refers to the config file of its run.
func (s *Service) ReadsConfig(r *http.Request, digest string) bool {
	code, err := s.Readable(r, digest)
	if err != nil {
		return false
	}
	read := 0
	for _, f := range code.Snapshot.Files {
		if !cmdline.IsScript(f.Path) || read > maxSearched {
			continue
		}
		text := readSource(r.Context(), code, f)
		if spec.SourceReadsConfig(text) {
			return true
		}
		read += len(text)
	}
	return false
}
