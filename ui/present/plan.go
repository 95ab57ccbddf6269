package present

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/ui/api"
)

// Explanation asks the planner why an experiment is or was pending. It also returns the planner's
// raw result, for callers that add more information.
func Explanation(in sched.Input, id uint64) (api.Explanation, sched.Explanation) {
	w := sched.Why(in, id)
	x := api.Explanation{ID: id, Status: w.Status, Blocking: w.Blocking, Line: w.Line, StartsBy: api.TimeOrNull(w.StartsBy)}
	x.Sentence = x.Codes.Say("sentence", w.Sentence)
	x.Start = x.Codes.Say("start", w.Start)
	x.Summary = x.Codes.Say("summary", w.Summary)
	x.Hints, x.Waited = x.Codes.SayAll("hints", w.Hints), x.Codes.SayAll("waited", w.Waited)
	if w.Copying != nil {
		x.Transfer = new(transfer(*w.Copying))
	}
	x.Estimate, x.Left = explainTime(&x, w.Estimate, in.Now), explainTime(&x, w.End, in.Now)
	for _, c := range w.Cards {
		r := api.GPUReason{Node: c.Node, Name: c.Name, GPU: c.GPU, Index: c.Index, Model: c.Model, Code: c.Code}
		r.Sentence = r.Codes.Say("sentence", c.Sentence)
		if c.Experiment != 0 {
			r.Experiment = &c.Experiment
		}
		if c.Kept != nil {
			r.Kept = kept(*c.Kept)
		}
		x.GPUs = append(x.GPUs, r)
	}
	for _, n := range w.Nodes {
		r := api.NodeReason{Node: n.Node, Name: n.Name}
		r.Sentence = r.Codes.Say("sentence", n.Sentence)
		x.Nodes = append(x.Nodes, r)
	}
	return x, w
}

// explainTime returns the estimate of an explanation. If the time is unknown, it records why in x.
func explainTime(x *api.Explanation, e *sched.Estimate, now time.Time) *api.Estimate {
	switch {
	case e == nil:
	case e.Known():
		return estimate(*e, now)
	default:
		x.NoEstimate = x.Codes.Say("no_estimate", e.Basis)
		x.Overrun = e.Overrun
	}
	return nil
}

// Transfers asks the planner which copies some pending experiments wait for.
func Transfers(in sched.Input, ids []uint64) map[uint64]api.Transfer {
	all := map[uint64]api.Transfer{}
	for id, c := range sched.Copies(in, ids) {
		all[id] = transfer(c)
	}
	return all
}

// IsCopying reports whether a wait reason means that Transfers has an entry for the experiment.
func IsCopying(reason message.Message) bool { return sched.IsCopying(reason) }

// IsStalled reports whether a wait reason means that a machine makes no progress in starting it.
func IsStalled(reason message.Message) bool { return sched.DelayOf(reason) == sched.DelayStalled }

func transfer(c sched.Copying) api.Transfer {
	t := api.Transfer{Nodes: c.Nodes, TransferProgress: api.NewTransferProgress(c.Done, c.Total, c.Rate)}
	t.What = t.Codes.Say("what", c.What)
	t.Left = new(c.Left.Seconds())
	return t
}

func kept(k sched.Kept) *api.Kept {
	return &api.Kept{Experiment: k.Experiment, Reservation: k.Reservation, User: k.User, From: api.TimeOrNull(k.From), Until: api.TimeOrNull(k.Until)}
}

// AnyPending reports whether there is a pending experiment, for which GPUs could be reserved.
func AnyPending(v fsm.View) bool {
	for range v.ByStatus(fsm.Pending) {
		return true
	}
	return false
}

// MarkKept records for whom each reserved GPU is reserved. An idle one gets the state "kept", so
// that scripts do not count it as free.
func MarkKept(devices []api.Device, byUUID map[string]sched.Kept) {
	for i := range devices {
		gpus := slices.Clone(devices[i].GPUs)
		for j, g := range gpus {
			if k, is := byUUID[g.UUID]; is {
				gpus[j].Kept = kept(k)
				if g.State == "idle" {
					gpus[j].State = "kept"
				}
			}
		}
		devices[i].GPUs = gpus
	}
}

// Fits asks the planner how a submission would be scheduled.
func Fits(in sched.Input, user string, s *fsm.Spec, count int) api.Fits {
	got := sched.Preview(in, user, s, count)
	f := api.Fits{Now: got.Now, On: []api.FitOn{}, Backfilled: got.Backfilled, ExpectedStart: estimate(got.Start, in.Now)}
	f.Waiting = f.Codes.Say("waiting", got.Waiting)
	for _, on := range got.On {
		f.On = append(f.On, api.FitOn(on))
	}
	return f
}
