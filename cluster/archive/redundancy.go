package archive

import (
	"context"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Redundancy reports what exists on only one machine, and hands it over. It needs Options.Cluster.
type Redundancy struct{ a *Archive }

// Redundancy returns the archive's Redundancy.
func (a *Archive) Redundancy() Redundancy { return Redundancy{a} }

// OnlyOn returns the experiments that would lose files with a machine if only the machines in safe
// remained, as of their last survey. Of another machine it knows only the experiments known here.
func (r Redundancy) OnlyOn(node string, safe map[string]bool) []Exposed {
	return r.a.catalog.OnlyOn(node, safe)
}

// Unchecked returns the experiments whose copies may have changed since their last survey.
func (r Redundancy) Unchecked() []uint64 { return r.a.service.Unchecked() }

// Check surveys some experiments, as many as it can until ctx ends.
func (r Redundancy) Check(ctx context.Context, experiments []uint64) {
	r.a.service.Check(ctx, experiments)
}

// CodeOnlyHere returns the needed code trees that no other machine in safe has.
func (r Redundancy) CodeOnlyHere(ctx context.Context, safe map[string]bool) ([]Digest, error) {
	return r.a.trees.OnlyHere(ctx, safe, r.a.service.Leaving.Load())
}

// SetLeaving starts or ends a handover. Meanwhile no other machine relies on this one's copies or
// sends it any. Each call with true makes all experiments unchecked until they are surveyed again.
func (r Redundancy) SetLeaving(leaving bool) { r.a.service.SetLeaving(leaving) }

// Staying returns the other machines that respond and are not leaving.
func (r Redundancy) Staying(ctx context.Context) map[string]bool { return r.a.service.Staying(ctx) }

// HandOver gives the files of some experiments a first or also a second copy on the machines that
// stay, as far as they have room. It reports whether another transfer of one of them is in
// progress.
func (r Redundancy) HandOver(ctx context.Context, experiments []uint64, second bool) (busy bool) {
	return r.a.service.HandOver(ctx, experiments, second)
}

// HandOverCode copies a code tree to one of some machines.
func (r Redundancy) HandOverCode(ctx context.Context, d Digest, to map[string]bool) error {
	return r.a.trees.SendTo(ctx, d, to)
}

// Outcomes returns the machines to which copies from this one have recently succeeded, or failed
// repeatedly.
func (r Redundancy) Outcomes() map[string]Outcome { return r.a.topo.Failures.Outcomes() }

// Sent returns how many bytes of content the archive has sent since it was opened.
func (r Redundancy) Sent() int64 { return r.a.service.Transport.Sent.Load() }

// Knows reports whether this machine has a snapshot of a run, and whether it has its directory.
func (r Redundancy) Knows(run runs.Ref) (listed, own bool) {
	sum := r.a.catalog.Summary(run)
	return sum.Rev > 0, sum.Own
}

// Used returns the size of the archive in bytes.
func (a *Archive) Used() int64 { return a.space.Used() }

// Adopt records that the directory of an ended run was put on this disk, and copies it to other
// machines.
func (a *Archive) Adopt(run runs.Ref) error {
	defer a.service.Queue.Add(catalog.Scope{Experiment: run.Experiment}, 0)
	defer a.catalog.Outdate(run.Experiment)
	return a.catalog.Own(run)
}
