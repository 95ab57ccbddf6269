package health

import (
	"maps"
	"slices"

	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/ui/api"
)

// InputSource is the component that receives this machine's datasets and environments.
type InputSource interface {
	// InputStatus returns the current status. It is called every second and must not block.
	InputStatus() sched.InputStatus
	// InputsChanged returns a channel that is closed when a check has a new result, so
	// that the leader learns of it at once. It is called before InputStatus.
	InputsChanged() <-chan struct{}
}

// inputReport is sched.InputStatus in a Report.
type inputReport struct {
	Transfers []transferReport `json:"t,omitempty"`
	Room      *int64           `json:"o,omitempty"` // bytes
	Rate      int64            `json:"r,omitempty"` // bytes per second
	// Has and Lacks hold the keys of local data directories.
	Has   []string `json:"h,omitempty"`
	Lacks []string `json:"l,omitempty"`
	// Outages lists, by mount, the submissions that wait for it.
	Outages map[string][]uint64 `json:"u,omitempty"`
}

type transferReport struct {
	Tree  string `json:"i"`
	Done  int64  `json:"d,omitempty"`
	Total int64  `json:"t,omitempty"`
	Rate  int64  `json:"r,omitempty"`
}

// Limits that keep a report below the size at which it would be dropped.
const (
	maxTransfers   = 16
	maxDirectories = 1000 // each of Has and Lacks
	maxOutages     = 1000
)

func newInputReport(t sched.InputStatus) inputReport {
	r := inputReport{Rate: t.Rate}
	if t.RoomKnown {
		r.Room = &t.Room
	}
	for _, x := range t.Transfers[:min(len(t.Transfers), maxTransfers)] {
		r.Transfers = append(r.Transfers, transferReport(x))
	}
	for _, key := range slices.Sorted(maps.Keys(t.Directories)) {
		if t.Directories[key] {
			r.Has = append(r.Has, key)
		} else {
			r.Lacks = append(r.Lacks, key)
		}
	}
	r.Has = r.Has[:min(len(r.Has), maxDirectories)]
	r.Lacks = r.Lacks[:min(len(r.Lacks), maxDirectories)]
	// The newest submissions are left out, since they are the last to start.
	for _, batch := range slices.Sorted(maps.Keys(t.Outages))[:min(len(t.Outages), maxOutages)] {
		if r.Outages == nil {
			r.Outages = map[string][]uint64{}
		}
		r.Outages[t.Outages[batch]] = append(r.Outages[t.Outages[batch]], batch)
	}
	return r
}

func (r inputReport) status() sched.InputStatus {
	t := sched.InputStatus{Rate: r.Rate}
	if r.Room != nil {
		t.Room = *r.Room
		t.RoomKnown = true
	}
	for _, x := range r.Transfers {
		t.Transfers = append(t.Transfers, sched.Transfer(x))
	}
	if len(r.Has)+len(r.Lacks) > 0 {
		t.Directories = map[string]bool{}
	}
	for _, key := range r.Lacks {
		t.Directories[key] = false
	}
	for _, key := range r.Has {
		t.Directories[key] = true
	}
	if len(r.Outages) > 0 {
		t.Outages = map[uint64]string{}
	}
	for mount, batches := range r.Outages {
		for _, batch := range batches {
			t.Outages[batch] = mount
		}
	}
	return t
}

// incoming returns the transfers in their API form.
func (r inputReport) incoming() (list []api.Incoming) {
	for _, x := range r.Transfers {
		list = append(list, api.Incoming{Tree: x.Tree, TransferProgress: api.NewTransferProgress(x.Done, x.Total, x.Rate)})
	}
	return list
}
