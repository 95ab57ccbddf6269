package sched

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
)

// CardReason is how one GPU stands to what an experiment needs.
type CardReason struct {
	Node  string // ID
	Name  string // of the node
	GPU   string // UUID
	Index int
	Model string
	// Code is free, held, kept, foreign, memory, state, index, name, or node when its machine takes nothing of the sort.
	Code string
	// Experiment holds the card, or is the one for which it is kept; 0 for none.
	Experiment uint64
	Sentence   message.Message
	// Kept is set with the code kept.
	Kept *Kept
}

// cardReasons says of every card of the cluster how it stands to an experiment; nothing for an experiment that needs none.
func (ex *explainer) cardReasons(n *need, matches []match, id uint64) []CardReason {
	if n.gpus == 0 {
		return nil
	}
	var list []CardReason
	for _, v := range matches {
		_, out := n.unfit(v.machine)
		if v.avoided || v.lacking != noShortage && !v.fits() {
			out = v.unfit
		}
		for _, c := range v.cards {
			r := CardReason{Node: v.ID, Name: v.Name, GPU: c.UUID, Index: c.Index, Model: c.Name, Code: "node"}
			switch {
			case slices.Contains(experimentsOf(c.runs), id):
				r.Code, r.Sentence = "free", message.New("plan.gpu_assigned")
			case out.IsZero():
				if r.Code, r.Experiment, r.Sentence = n.cardWords(c, v); r.Code == "kept" {
					r.Kept = ex.s.keptBy(n.withholds(c))
				}
			default:
				r.Sentence = message.New("plan.node_state", "node", v.Name, "state", out)
			}
			list = append(list, r)
		}
	}
	return list
}

func (n *need) cardWords(c *card, v match) (code string, experiment uint64, sentence message.Message) {
	switch {
	case len(n.indexes) > 0 && !slices.Contains(n.indexes, c.Index):
		return "index", 0, message.New("plan.gpu_other_index", "indexes", n.indexes)
	case !n.named(c):
		return "name", 0, message.New("plan.gpu_other_model", "model", n.where[fsm.WhereGPU])
	case !n.suits(c):
		why, _ := n.whyUnsuitable(c)
		return "name", 0, why
	case n.alone(c):
		return "name", 0, message.New("plan.gpu_instance")
	case n.small(c):
		return "memory", 0, message.New("plan.gpu_too_small", "memory", bytesize.GiB(c.total), "missing", bytesize.GiB(max(n.memory, n.leastMemory)-c.total))
	}
	switch n.standing(c) {
	case unwell:
		return "state", 0, message.New("plan.gpu_in_state", "state", health(c.state))
	case held:
		return "held", c.runs[0].experiment, message.New("plan.gpu_held", "experiment", c.runs[0].experiment)
	case foreign:
		return "foreign", c.astray, c.outsideSentence()
	case short:
		return "memory", 0, message.New("plan.gpu_low_on_memory", "free", bytesize.GiB(c.free), "missing", bytesize.GiB(n.room(c)-c.free))
	case kept:
		id := n.withholds(c).experiment.ID
		return "kept", id, message.New("plan.gpu_reserved", "experiment", id)
	case reserved:
		return "kept", 0, message.New("plan.gpu_in_reservation", "reservation", n.withholds(c).reservation.Name())
	}
	if len(v.give) < n.gpus {
		return "free", 0, message.New("plan.gpu_free_not_enough", "gpus", n.gpus)
	}
	if !v.short.IsZero() {
		return "node", 0, message.New("plan.gpu_free_but_short", "status", n.shortage(v))
	}
	return "free", 0, message.New("plan.gpu_free")
}
