package sched

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// need is what an experiment asks of a machine. Experiments with the same need share one, so that the second of ten
// thousand that find no slot costs nothing.
type need struct {
	needKey
	where   map[string]string
	indexes []int
	nodeID  string // of the node named, "" when there is none such
	// faults are those of machines that fail what asks for it, by node ID.
	faults map[string]*Fault
	// lacks are the machines that lacked something lately, by node ID.
	lacks map[string]fsm.Lack
	// excluded is the hardware that does not suit its environment.
	excluded exclusions
	// inputs is nil if it needs no dataset, environment or directory.
	inputs *inputs
	// full is set for the rest of a pass once no slot was found: during a pass slots are only taken.
	full bool
	// judged is set once it is known whether enough machines could serve it, which couldStart says.
	judged, couldStart bool
	// sought is set once a machine to keep cards of was looked for.
	sought bool
	// noRoom is set once preemption was found not to help.
	noRoom bool
	// lastRefused is the last experiment that found no runs to pause.
	lastRefused *requester
	// probed is set once outsized is known: that cores or memory keep it from slots that are free.
	probed, outsized bool
	// offers are the machines that could take it when they were last judged, best first; nil until it is placed.
	offers []*offer
}

type needKey struct {
	gpus   int    // of each machine; 0 is a CPU slot
	nodes  int    // machines at once, at least 1
	node   string // name or ID; "" is anywhere
	memory uint64
	// resources is what it reserves on each machine.
	resources fsm.Resources
	// share is as shareOf gives it, and leastMemory as in fsm.Experiment.
	share, leastMemory uint64
	// entries has its entry to each claim that was made before it.
	entries string
	// indexes and where are the texts of the need's fields of the same names.
	indexText, whereText string
	// avoid is the ID of a machine to stay away from; strictly means: as long as another one could serve.
	avoid    string
	strictly bool
	// home has the IDs of the machines to prefer, because they have the files of the last attempt,
	// separated by spaces.
	home string
	// stays is set if it takes no other machine while its home can serve.
	stays bool
	// recipient is the experiment's ID if pauses free GPUs for it.
	recipient uint64
	// account is its user's entry in survey.outsiders: one's own work outside the queue keeps no GPU.
	account string
	// closed lists the machines whose account its user may not use; see closedText.
	closed string
	// harmed is set if its last attempt failed because of a neighbor, so it shares no GPU with a
	// foreign process.
	harmed bool
	// kit is set when cvlab-kit runs it.
	kit bool
	// kitCopy is as in fsm.Spec.
	kitCopy bool
	// faultText has the keys of the need's faults, and lackText the machines that lacked something lately.
	faultText, lackText string
	// inputText identifies its inputs.
	inputText string
	// outage is the ID of its submission while a machine reports an outage for that, and otherwise 0.
	outage uint64
}

func keyOf(spec *fsm.Spec, hasGPU bool) needKey {
	d := spec.Device
	k := needKey{nodes: max(1, d.Nodes), node: d.Node, memory: d.Memory, whereText: whereText(spec.Where), kit: spec.UsesMachineKit()}
	k.resources, k.kitCopy = spec.Resources(), spec.KitCopy
	switch {
	case d.Kind == fsm.DeviceGPU:
		k.gpus = max(1, d.Count)
	case d.Kind == fsm.DeviceAuto && hasGPU:
		k.gpus = 1
	}
	if k.gpus == 0 {
		k.memory = 0
		return k
	}
	if indexes := indexesOf(d); len(indexes) > 0 {
		k.gpus, k.indexText = len(indexes), joinInts(indexes)
	}
	return k
}

// indexesOf gives the asked indexes, sorted and each once; none without a node, since index 1 of anywhere means nothing.
func indexesOf(d fsm.Device) []int {
	if d.Node == "" {
		return nil
	}
	return slices.Compact(slices.Sorted(slices.Values(d.Indexes)))
}

func whereText(where map[string]string) string {
	if len(where) == 0 {
		return ""
	}
	var parts []string
	for _, k := range sortedKeys(where) {
		parts = append(parts, k+"="+where[k])
	}
	return strings.Join(parts, ", ")
}

func sortedKeys[V any](m map[string]V) []string {
	if len(m) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(m))
}

func joinInts(numbers []int) string {
	var parts []string
	for _, n := range numbers {
		parts = append(parts, strconv.Itoa(n))
	}
	return strings.Join(parts, ", ")
}

// large says whether it needs several cards or several machines at once.
func (k *needKey) large() bool { return k.gpus > 1 || k.nodes > 1 }

// standing is how a card stands to a need.
type standing int

const (
	usable   standing = iota
	unwell            // its state is not ok
	held              // by an open attempt
	foreign           // see need.displaced
	short             // too little memory is free, though no foreign process is there
	kept              // for an experiment that waits
	reserved          // with its machine
)

func (n *need) standing(c *card) standing {
	switch {
	case c.state != StateOK:
		return unwell
	case c.tier != tierForeign && c.free >= n.memory && c.plain():
		return usable
	case n.displaced(c):
		return foreign
	case len(c.runs) > 0 && !n.fitsBeside(c):
		return held
	case c.free < n.room(c):
		return short
	case n.barredBy(c.on.reservations) != nil:
		return reserved
	case n.barredBy(c.claims) != nil:
		return kept
	}
	return usable
}

// asked says whether the card is one of the sort that the need names: its index, its name, its size.
func (n *need) asked(c *card) bool {
	return !n.alone(c) && (len(n.indexes) == 0 || slices.Contains(n.indexes, c.Index)) && n.named(c) && !n.small(c) && n.suits(c)
}

// askedOf gives those of a machine's cards. Never change the list: mostly it is the machine's own.
func (n *need) askedOf(m *machine) []*card {
	if n.anyCard() && (n.gpus == 1 || !m.hasInstances) {
		return m.cards
	}
	other := func(c *card) bool { return !n.asked(c) }
	if !slices.ContainsFunc(m.cards, other) {
		return m.cards
	}
	return slices.DeleteFunc(slices.Clone(m.cards), other)
}

// anyCard says whether the need names no index, model or size.
func (n *need) anyCard() bool {
	return len(n.indexes) == 0 && len(n.where) == 0 && n.memory == 0 && n.leastMemory == 0 && !n.excluded.any()
}

// avoids says whether there are machines that it takes only when no others could serve.
func (n *need) avoids() bool { return n.avoid != "" || n.home != "" || len(n.faults) > 0 }

// alone says whether the card is an instance of one (MIG) and the need wants several: CUDA shows a program one instance only.
func (n *need) alone(c *card) bool { return n.gpus > 1 && c.instance() }

// named says whether the card's name holds the words asked for, in any case.
func (n *need) named(c *card) bool {
	return len(n.where) == 0 || c.IsModel(n.where[fsm.WhereGPU])
}

// match is how one machine stands to a need.
type match struct {
	*machine
	// unfit says why the machine cannot take it however much work ends; zero when it can, now or later.
	unfit message.Message
	// obstacle classifies unfit.
	obstacle obstacle
	// avoided is set when the only reason is that it lost the last attempt.
	avoided bool
	// faulty is set when the only reason is that it fails such work.
	faulty bool
	// lacking is set when the only reason is the inputs.
	lacking shortage
	asked   []*card // cards of the sort asked for
	give    []*card // those of them that can be given now, best first
	// short is the part of the need's cores and memory that it cannot give now.
	short fsm.Resources
	// judged is machine.changes at that time, and cpuSlots how many of those it could give.
	judged, cpuSlots int
}

// fits says whether the machine can take it now or later.
func (v match) fits() bool { return v.unfit.IsZero() }

// eligible reports whether the machine can take it now or later, possibly after a copy.
func (v match) eligible() bool { return v.fits() || v.lacking == uncopied || v.lacking == unprepared }

// enough says whether the machine can take it now.
func (v match) enough(n *need) bool { return v.fits() && v.enoughSlots(n) }

// enoughSlots is like enough, but also applies to a machine that lacks the inputs.
func (v match) enoughSlots(n *need) bool { return v.short.IsZero() && v.hasSlots(n) }

// hasSlots is like enoughSlots, but ignores cores and memory.
func (v match) hasSlots(n *need) bool {
	if n.gpus == 0 {
		return v.slots(n) > 0
	}
	return len(v.give) >= n.gpus
}

// slots counts the CPU slots that can be given to a need now.
func (v match) slots(n *need) int {
	if n.barredBy(v.reservations) != nil {
		return 0
	}
	free := v.freeSlots()
	for _, c := range v.slotClaims {
		if n.entry(c) == barred {
			free--
		}
	}
	return max(0, free)
}

// has counts what the machine can give now, at most what is asked of it.
func (v match) has(n *need) int {
	if n.gpus == 0 {
		return min(1, v.slots(n))
	}
	return min(n.gpus, len(v.give))
}

// judge compares one machine with a need, leaving what the need avoids to the caller.
func (s *survey) judge(n *need, m *machine) match {
	v := s.judgeSlots(n, m)
	switch mount := m.inputs.Outages[n.outage]; {
	case mount != "" && v.fits():
		v.lacking, v.unfit = unanswered, message.New("plan.node_server_silent", "mount", mount)
	case n.inputs == nil:
	case v.fits():
		v.lacking, v.unfit = s.copies.shortageOf(n, m)
	}
	return v
}

// judgeSlots is like judge, but ignores the inputs.
func (s *survey) judgeSlots(n *need, m *machine) match {
	v := match{machine: s.load(m), judged: m.changes}
	if v.obstacle, v.unfit = n.unfit(m); !v.fits() {
		return v
	}
	v.short = n.shortOn(m)
	if n.gpus == 0 {
		if v.cpuSlots = v.slots(n); m.CPUSlots == 0 {
			v.unfit = message.New("plan.node_no_cpu_slots")
		}
		return v
	}
	v.asked = n.askedOf(m)
	v.give = n.usableOf(v.asked)
	if len(v.give) < n.gpus && n.couldServe(v.asked) < n.gpus {
		v.unfit = n.tooFew(v)
	}
	return v
}

// usableOf gives the cards that can be given now, best first. Never change the list: equal cards are given in the order of their indexes,
// so mostly it is the end of the machine's own.
func (n *need) usableOf(cards []*card) []*card {
	busy := func(c *card) bool { return n.standing(c) != usable }
	for len(cards) > 0 && busy(cards[0]) {
		cards = cards[1:]
	}
	if !slices.ContainsFunc(cards, busy) && slices.IsSortedFunc(cards, n.better) {
		return cards
	}
	cards = slices.DeleteFunc(slices.Clone(cards), busy)
	slices.SortStableFunc(cards, n.better)
	return cards
}

// couldServe counts the cards that serve once the work of the queue on them has ended. A foreign process may stay for
// ever, so its card does not count.
func (n *need) couldServe(cards []*card) int {
	count := 0
	for _, c := range cards {
		if s := n.standing(c); s != unwell && s != foreign {
			count++
		}
	}
	return count
}

func (n *need) isHome(id string) bool {
	return n.home != "" && slices.Contains(strings.Fields(n.home), id)
}
