package present

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// OpenReservations returns the reservations that have not ended, earliest first.
func OpenReservations(v fsm.View, now time.Time) []*fsm.Reservation {
	open := slices.DeleteFunc(slices.Collect(v.Reservations()), func(r *fsm.Reservation) bool { return !r.To.After(now) })
	slices.SortStableFunc(open, func(a, b *fsm.Reservation) int { return a.From.Compare(b.From) })
	return open
}

// Reservation converts a reservation to its API form, with the runs that conflict with it. It needs
// the unfiltered state, and reveals only the IDs of those runs. ends is as in Outlook.
func Reservation(v fsm.View, r *fsm.Reservation, now time.Time, ends map[uint64]*api.Estimate) api.Reservation {
	x := api.Reservation{
		ID: r.ID, Nodes: nodeNames(v, r.Nodes), From: r.From, To: r.To, For: r.For, By: r.By, Note: r.Note, Active: !r.From.After(now),
	}
	for _, node := range r.Nodes {
		for a := range v.Open(node) {
			e := v.Experiment(a.Experiment)
			limit := time.Duration(a.LimitLeft(v.Spec(e).TimeLimit))
			end := AsOf(ends[e.ID], now)
			switch {
			case r.IsFor(e.User), limit > 0 && !cmp.Or(a.StartedAt, now).Add(limit).After(r.From):
			case end.Known() && end.Latest != nil && end.Latest.Before(r.From):
			case v.Evicts(r, a):
				x.Preempts = append(x.Preempts, e.ID)
			default:
				x.Overlaps = append(x.Overlaps, e.ID)
			}
		}
	}
	for _, ids := range []*[]uint64{&x.Preempts, &x.Overlaps} {
		slices.Sort(*ids)
		*ids = api.NonNil(slices.Compact(*ids)) // a gang appears once per machine
	}
	return x
}

func nodeNames(v fsm.View, ids []string) []string {
	names := slices.Clone(ids)
	for i, id := range ids {
		if n := v.Node(id); n != nil {
			names[i] = n.Name
		}
	}
	slices.Sort(names)
	return names
}
