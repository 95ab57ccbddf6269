package code

import (
	"context"
	"net/http"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// measureTimeout bounds the wait for a snapshot that has to be fetched from another machine.
const measureTimeout = 3 * time.Second

// Measure sets the disk usage of a submission's code, and how much of it the caller's previous
// snapshot already has.
func (s *Service) Measure(r *http.Request, spec *fsm.Spec) {
	v := s.View(r)
	spec.CodeBytes, spec.CodeShared = 0, 0
	if spec.Code == "" {
		return
	}
	previous := v.LatestCode(handler.CallerOf(r).User, spec.ProjectName())
	if previous != nil && previous.Code == spec.Code {
		spec.CodeBytes = previous.CodeBytes
		spec.CodeShared = previous.CodeShared
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), measureTimeout)
	defer cancel()
	now, err := s.Store.Snapshot(ctx, spec.Code)
	if err != nil { // a rerun may wait for the machines that have its code
		if old := v.Experiment(spec.Rerun); old != nil && v.Spec(old).Code == spec.Code {
			spec.CodeBytes = v.Spec(old).CodeBytes
		}
		return
	}
	before := &api.CodeSnapshot{}
	if previous != nil {
		if found, err := s.Store.Snapshot(ctx, previous.Code); err == nil { // else nothing is shared
			before = found
		}
	}
	spec.CodeBytes, spec.CodeShared = sizeOf(now, before)
}

// sizeOf returns the space that a snapshot occupies, and the part whose content is also in before.
func sizeOf(now, before *api.CodeSnapshot) (bytes, shared uint64) {
	had := make(map[string]bool, len(before.Files))
	for _, f := range before.Files {
		had[f.SHA256] = true
	}
	var all, added fsm.Occupancy
	for _, f := range now.Files {
		if f.Link != "" {
			continue
		}
		all.Add(uint64(f.Size))
		if !had[f.SHA256] {
			added.Add(uint64(f.Size))
		}
	}
	return all.Bytes(), all.Bytes() - added.Bytes()
}
