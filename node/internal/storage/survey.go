package storage

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// exposure is what exists only on one machine.
type exposure struct {
	Runs []archive.Exposed `json:"runs,omitempty"`
	// Running holds the experiments that run there and have no such files yet.
	Running   []uint64         `json:"running,omitempty"`
	Code      []archive.Digest `json:"code,omitempty"`
	Trees     []string         `json:"trees,omitempty"`
	Unchecked int              `json:"unchecked,omitempty"`
}

func (x exposure) experiments() []uint64 {
	ids := make([]uint64, len(x.Runs))
	for i, run := range x.Runs {
		ids[i] = run.Experiment
	}
	return ids
}

// items returns the number of things that are, or may be, only there.
func (x exposure) items() int { return len(x.Runs) + len(x.Code) + len(x.Trees) + x.Unchecked }

// question asks a machine about itself or, if About is set, about one that does not respond.
type question struct {
	About string `json:"about,omitempty"`
	// Safe holds the machines whose copies count.
	Safe map[string]bool `json:"safe"`
	// Within is how long it may survey experiments before it responds.
	Within time.Duration `json:"within"`
	// Outcomes asks only for answer.Outcomes. Release 23094862 responds as usual, without them.
	Outcomes bool `json:"outcomes,omitempty"`
}

type answer struct {
	Disk      *api.DiskUse    `json:"disk,omitempty"`
	Only      exposure        `json:"only"`
	Downloads []api.DiskOwner `json:"downloads,omitempty"`
	// Listed holds the attempts of the machine About of which it has a snapshot or the directory.
	Listed []fsm.Token `json:"listed,omitempty"`
	// Outcomes tells how its copies to other machines have ended.
	Outcomes map[string]archive.Outcome `json:"outcomes,omitempty"`
}

// survey responds to a question.
func (s *Service) survey(ctx context.Context, q question) (a answer, err error) {
	if q.Outcomes {
		return answer{Outcomes: s.copies.Outcomes()}, nil
	}
	if a.Only, err = s.onlyOn(ctx, cmp.Or(q.About, s.self), q.Safe, q.Within); err != nil {
		return a, err
	}
	if q.About == "" {
		a.Downloads = s.listDownloads(min(q.Within, responseTime/4))
		a.Disk, err = s.measure(a.Downloads)
		return a, err
	}
	for attempt, p := range s.view().PartsWithFiles() {
		if p.Node != q.About {
			continue
		}
		if listed, own := s.copies.Knows(runs.OfRank(attempt, attempt.Rank(p.Node))); listed || own {
			a.Listed = append(a.Listed, attempt.Token)
		}
	}
	return a, nil
}

// measure divides this machine's disk. It walks no directory: the state has the sizes of runs.
func (s *Service) measure(downloads []api.DiskOwner) (*api.DiskUse, error) {
	d, err := s.Budget.Disk()
	if err != nil {
		return nil, err
	}
	use := &api.DiskUse{State: string(s.Member.Disk()), Total: d.Total, Free: d.Free, Floor: d.Floor, Copies: s.Archive.Used()}
	use.NoInodes = !d.FitsFiles(0)
	v := s.view()
	for a, p := range v.PartsWithFiles() {
		if s.hasDirectory(v, a, p) {
			use.RunFiles += int64(p.DiskBytes)
		}
	}
	var sameDisk bool
	use.Datasets, use.Environments, sameDisk = s.Cache.Used(s.Budget)
	other := d.Total - d.Free - use.RunFiles - use.Copies
	if sameDisk {
		other -= use.Datasets + use.Environments
	}
	for _, dir := range downloads {
		use.Downloads += int64(dir.Bytes)
	}
	use.Other = max(0, other)
	return use, nil
}

// hasDirectory reports whether a part's directory is on this disk. It may have been written under
// an earlier ID of this machine, or been imported.
func (s *Service) hasDirectory(v fsm.View, a *fsm.Attempt, p fsm.Part) bool {
	if n := v.Node(p.Node); n != nil && !n.Removed {
		return p.Node == s.self
	}
	_, own := s.copies.Knows(runs.OfRank(a, a.Rank(p.Node)))
	return own
}

// onlyOn returns what this machine knows to exist only on node. Within the given time, it first
// surveys the experiments whose copies may have changed, and then those that lacked copies.
func (s *Service) onlyOn(ctx context.Context, node string, safe map[string]bool, within time.Duration) (x exposure, err error) {
	v := s.view()
	for _, t := range v.TreesOnlyOn(node, safe) {
		x.Trees = append(x.Trees, t.ID)
	}
	if alone(v) { // nothing has a second copy, so no survey is needed
		for a, p := range v.PartsWithFiles() {
			copied, _ := s.copies.Knows(runs.OfRank(a, a.Rank(p.Node)))
			if !p.StartedAt.IsZero() && (copied || s.hasDirectory(v, a, p)) {
				x.Runs = append(x.Runs, archive.Exposed{Experiment: a.Experiment})
			}
		}
		return x.settled(v, ""), nil
	}
	if within > 0 {
		limited, cancel := context.WithTimeout(ctx, within)
		defer cancel()
		s.copies.Check(limited, s.copies.Unchecked())
		s.copies.Check(limited, exposure{Runs: s.copies.OnlyOn(node, safe)}.experiments())
	}
	x.Unchecked = len(s.copies.Unchecked()) // first, so that nothing is missing from both
	x.Runs = s.copies.OnlyOn(node, safe)
	if node == s.self {
		x.Code, err = s.copies.CodeOnlyHere(ctx, safe)
	}
	return x.settled(v, node), err
}

func alone(v fsm.View) bool {
	return len(slices.Collect(v.Nodes())) < 2
}

// settled returns the exposure with each experiment once, in order, and without deleted ones. An
// entry without files gets the size of the attempts on node, or on any if node is empty.
func (x exposure) settled(v fsm.View, node string) exposure {
	slices.SortFunc(x.Runs, func(a, b archive.Exposed) int {
		return cmp.Or(cmp.Compare(a.Experiment, b.Experiment), cmp.Compare(b.Bytes, a.Bytes))
	})
	var list []archive.Exposed
	for _, run := range slices.CompactFunc(x.Runs, func(a, b archive.Exposed) bool { return a.Experiment == b.Experiment }) {
		switch e := v.Experiment(run.Experiment); {
		case e == nil || e.FilesDeleted != nil:
		case run.Files > 0:
			list = append(list, run)
		case e.Status == fsm.Running && v.Attempt(e.Token).On(node) != nil:
			x.Running = append(x.Running, e.ID)
		default:
			run.Bytes = bytesOn(v, e, node)
			list = append(list, run)
		}
	}
	x.Runs = list
	x.Running = slices.Compact(slices.Sorted(slices.Values(x.Running)))
	return x
}

func bytesOn(v fsm.View, e *fsm.Experiment, node string) (bytes int64) {
	if node == "" || e.Attempts == 1 {
		return int64(e.DiskBytes)
	}
	for a := range v.Attempts(e.ID) {
		if p := a.On(node); p != nil {
			bytes += int64(p.DiskBytes)
		}
	}
	return cmp.Or(bytes, int64(e.DiskBytes)) // a machine without an attempt has copies
}
