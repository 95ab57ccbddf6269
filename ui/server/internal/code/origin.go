package code

import (
	"net/http"

	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// Origin returns where shipped code was taken. It is empty if there is no such code, or if it
// cannot be read.
func (s *Service) Origin(r *http.Request, digest string) spec.Origin {
	if digest == "" {
		return spec.Origin{}
	}
	code, err := s.Snapshot(r, digest)
	if err != nil {
		return spec.Origin{}
	}
	return spec.ReadOrigin(code.Files, func(f api.CodeFile) (string, string) { return f.Path, f.Link })
}

// Inventory returns what a shipped checkout of cvlab-kit offers, or nil for other code.
func (s *Service) Inventory(r *http.Request, digest string) *spec.Inventory {
	code, err := s.Snapshot(r, digest)
	if err != nil {
		return nil
	}
	var paths []string
	for _, f := range code.Files {
		paths = append(paths, f.Path)
	}
	return spec.ReadInventory(paths, func(name string) string {
		text, _ := s.codeFile(r.Context(), digest, name) // nothing is known of an unreadable agent
		return string(text)
	})
}
