package leader

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
)

// The simulation runs the two cores of the lease protocol, leader epoch here and supervisor.Lease there, on five machines against
// everything that may go wrong between them: leaders that change, are cut off with others or stand still for minutes and
// wake up as leaders of the past; messages that are lost, doubled, or arrive when all have forgotten them; proposals that
// somebody else offers again; clocks of machines that differ by a hundredth. Consensus itself is assumed (A1): one log, and an
// entry enters it only through the newest leader, with a majority. One experiment runs and never ends, in half of the plays as a
// gang on several machines.
//
// The property: no two attempts execute at the same moment, not even a part of one and a part of the other. The rules that carry it can be switched off one by one, and then
// the simulation must find two that do, or it would prove nothing.

// rules are switched off by name.
type rules struct {
	noCommit bool // L4: answer from the own view, without an entry that is younger than the question
	noMark   bool // L5: do not mark what is being expired
	noEpoch  bool // the log takes an Expire of an older leader epoch, and old leader epochs answer
	noSent   bool // L6: count a lease from the answer instead of from the question
	noWait   bool // L5: expire when the lease is over here, without the margins
	noWhole  bool // L12: an attempt ends with the first of its parts
	noGather bool // a part is launched as soon as it is ready, without the others
}

const (
	simF      = 300 * time.Second
	simK      = 20 * time.Second
	simRenew  = 30 * time.Second
	simTick   = 7 * time.Second
	simLength = 4000 * time.Second
	simNodes  = 5
)

type event struct {
	at   time.Duration
	node int // whose daemon does it; -1: nobody's, it happens
	do   func()
}

// agenda holds the pending events, the next one last. It is short, so that inserting in order costs
// less than a heap, which allocates for each event.
type agenda []event

// add schedules e after all events that are due at the same time.
func (a *agenda) add(e event) {
	i := len(*a)
	for i > 0 && (*a)[i-1].at <= e.at {
		i--
	}
	*a = slices.Insert(*a, i, e)
}

func (a *agenda) next() event {
	last := len(*a) - 1
	e := (*a)[last]
	*a = (*a)[:last]
	return e
}

// try is one attempt: its life in the log, by index.
type try struct {
	token            fsm.Token
	assigned, closed uint64
	parts            []*share
}

// share is what one machine does of an attempt: its life in the log, and on its machine.
type share struct {
	of              *try
	node            int
	started, closed uint64

	held     bool // in the worker's hands: renewed
	start    time.Duration
	launched bool // a supervisor stands over it
	revoked  bool
	executes bool
	stopping int // the number of the freeze that is under way
	lease    supervisor.Lease
}

// started gives when the last part was ready, 0 while one is not.
func (t *try) started() uint64 {
	newest := uint64(0)
	for _, p := range t.parts {
		if p.started == 0 {
			return 0
		}
		newest = max(newest, p.started)
	}
	return newest
}

// broken says that a part has ended, so that the others are to stop.
func (t *try) broken() bool {
	return slices.ContainsFunc(t.parts, func(p *share) bool { return p.closed > 0 })
}

type simNode struct {
	rate   float64 // of its clocks
	boot   time.Duration
	group  int
	until  time.Duration // its daemon stands still until then
	term   int           // it believes that it leads this one; 0: none
	view   uint64        // its replica, if it does not lead really
	epoch  *leaderEpoch
	leader int // whom it takes for the leader
}

type sim struct {
	rules
	*rand.Rand
	now     time.Duration
	agenda  agenda
	nodes   [simNodes]*simNode
	term    int
	leader  int
	index   uint64
	epochs  []uint64
	tries   []*try
	size    int // machines of each attempt
	split   int
	overlap string
}

func newSim(seed uint64, r rules) *sim {
	s := &sim{rules: r, Rand: rand.New(rand.NewPCG(seed, 1)), leader: -1, size: 1}
	if seed%2 == 0 {
		s.size = 2 + int(seed/2%2)
	}
	for i := range s.nodes {
		s.nodes[i] = &simNode{rate: 0.99 + 0.02*s.Float64(), boot: s.upTo(1000 * time.Second)}
	}
	return s
}

func (s *sim) upTo(d time.Duration) time.Duration { return time.Duration(s.Float64() * float64(d)) }
func (s *sim) chance(p float64) bool              { return s.Float64() < p }
func (s *sim) name(i int) string                  { return "01234"[i : i+1] }

func (s *sim) after(d time.Duration, node int, do func()) {
	s.agenda.add(event{s.now + d, node, do})
}

// mono is the leader's clock and since the worker's, of one machine.
func (s *sim) mono(i int) time.Time {
	return time.Unix(0, 0).Add(time.Duration(float64(s.now) * s.nodes[i].rate))
}

func (s *sim) since(i int) time.Duration {
	return s.nodes[i].boot + time.Duration(float64(s.now)*s.nodes[i].rate)
}

// delay is of one message or commit: mostly short, seldom so long that all have forgotten it.
func (s *sim) delay() time.Duration {
	switch {
	case s.chance(0.03):
		return s.upTo(2 * simF)
	case s.chance(0.25):
		return s.upTo(10 * time.Second)
	}
	return s.upTo(time.Second)
}

// send lets do happen at another machine, perhaps, perhaps twice.
func (s *sim) send(from, to int, do func()) {
	for range 1 + map[bool]int{true: 1}[s.chance(0.03)] {
		if s.nodes[from].group == s.nodes[to].group && !s.chance(0.05) {
			s.after(s.delay(), to, do)
		}
	}
}

func (s *sim) run() string {
	s.elect()
	s.after(s.upTo(simF), -1, s.disturb)
	for i := range s.nodes {
		s.after(s.upTo(simRenew), i, func() { s.renew(i) })
	}
	for len(s.agenda) > 0 && s.overlap == "" {
		e := s.agenda.next()
		if e.at > simLength {
			break
		}
		s.now = e.at
		if e.node >= 0 && s.nodes[e.node].until > s.now {
			s.after(s.nodes[e.node].until-s.now+s.upTo(time.Second), e.node, e.do)
			continue
		}
		e.do()
	}
	return s.overlap
}

// disturb is one thing that goes wrong, and the next one later.
func (s *sim) disturb() {
	switch s.IntN(4) {
	case 0, 1: // the net falls into two parts, the leader perhaps in the smaller one
		s.split++
		mine := s.split
		for range 1 + s.IntN(2) {
			s.nodes[s.IntN(simNodes)].group = s.split
		}
		if s.chance(0.5) {
			s.nodes[s.leader].group = s.split
		}
		s.after(s.upTo(3*simF), -1, func() {
			if s.split == mine {
				for _, n := range s.nodes {
					n.group = 0
				}
			}
		})
	case 2: // a daemon stands still
		i := s.IntN(simNodes)
		if s.chance(0.5) {
			i = s.leader
		}
		s.nodes[i].until = s.now + s.upTo(2*simF)
	case 3:
		s.elect()
	}
	if !s.majority(s.leader) || s.nodes[s.leader].until > s.now {
		s.after(time.Second+s.upTo(3*time.Second), -1, s.elect)
	}
	s.after(s.upTo(2*simF), -1, s.disturb)
}

func (s *sim) majority(i int) bool {
	n := 0
	for _, o := range s.nodes {
		if o.group == s.nodes[i].group {
			n++
		}
	}
	return n > simNodes/2
}

// elect makes another machine the leader if a majority can. The old one hears of it late, or when the net is whole again.
func (s *sim) elect() {
	if s.leader >= 0 && s.chance(0.3) && s.majority(s.leader) && s.nodes[s.leader].until <= s.now {
		return
	}
	i := s.IntN(simNodes)
	if !s.majority(i) || s.nodes[i].until > s.now || i == s.leader {
		s.after(s.upTo(3*time.Second), -1, s.elect)
		return
	}
	if s.leader >= 0 {
		s.nodes[s.leader].view = s.index
		s.learn(s.leader, s.nodes[s.leader].term)
	}
	s.term++
	s.leader = i
	s.nodes[i].term, s.nodes[i].epoch = s.term, nil
	for j := range s.nodes {
		s.after(s.upTo(5*time.Second), j, func() {
			if s.nodes[j].group == s.nodes[i].group {
				s.nodes[j].leader = i
			}
		})
	}
	s.begin(i, s.term)
}

// learn ends a leadership at the one who has it, when it can hear of it.
func (s *sim) learn(i, term int) {
	s.after(s.upTo(5*time.Second), i, func() {
		switch n := s.nodes[i]; {
		case n.term != term:
		case s.nodes[s.leader].group != n.group:
			s.learn(i, term)
		default:
			n.term, n.epoch = 0, nil
		}
	})
}

// commit appends an entry for the leader of a term; late is for what is offered again by whoever leads then.
func (s *sim) commit(i, term int, late bool, do func(ok bool)) {
	s.after(s.delay(), -1, func() {
		ok := s.term == term && s.majority(i) || late && s.majority(s.leader)
		if ok {
			s.index++
		}
		do(ok)
	})
}

func (s *sim) begin(i, term int) {
	s.commit(i, term, false, func(ok bool) {
		if !ok {
			if s.nodes[i].term == term {
				s.after(time.Second, i, func() { s.begin(i, term) })
			}
			return
		}
		index := s.index
		s.epochs = append(s.epochs, index)
		s.after(s.upTo(time.Second), i, func() {
			if s.nodes[i].term == term {
				s.nodes[i].epoch = newLeaderEpoch(index, LeaseTimes{Length: simF, Margin: simK}, s.mono(i))
				if s.noWait {
					s.nodes[i].epoch.times.Margin = -slack - simF/50
				}
				s.tick(i, s.nodes[i].epoch, term)
			}
		})
	})
}

// sees gives how much of the log a machine's replica has.
func (s *sim) sees(i int) uint64 {
	if i == s.leader && s.nodes[i].term == s.term {
		return s.index
	}
	return s.nodes[i].view
}

// attempt is an attempt as of a log index.
func (s *sim) attempt(t *try, at uint64) *fsm.Attempt {
	been := func(index uint64) bool { return index > 0 && index <= at }
	if !been(t.assigned) {
		return nil
	}
	a := &fsm.Attempt{Token: t.token, Node: s.name(t.parts[0].node), State: fsm.AttemptAssigned, Lease: fsm.Duration(simF)}
	switch {
	case been(t.closed):
		a.State, a.Class = fsm.AttemptEnded, fsm.ClassNodeLost
	case been(t.started()):
		a.State = fsm.AttemptStarted
	}
	if len(t.parts) == 1 {
		return a
	}
	for _, p := range t.parts {
		part := fsm.Part{Slot: fsm.Slot{Node: s.name(p.node)}}
		if been(p.closed) {
			part.Class = fsm.ClassNodeLost
		}
		a.Gang = append(a.Gang, part)
	}
	return a
}

func (s *sim) epochAt(at uint64) uint64 {
	newest := uint64(0)
	for _, r := range s.epochs {
		if r <= at {
			newest = max(newest, r)
		}
	}
	return newest
}

// open are the attempts that a machine's replica shows as open.
func (s *sim) open(i int) []*fsm.Attempt {
	var open []*fsm.Attempt
	for _, t := range s.tries {
		if t.closed > 0 && t.closed <= s.sees(i) {
			continue
		}
		if a := s.attempt(t, s.sees(i)); a != nil {
			open = append(open, a)
		}
	}
	return open
}

// tick is the leader's loop: expire what is overdue, assign what waits.
func (s *sim) tick(i int, r *leaderEpoch, term int) {
	if s.nodes[i].epoch != r || s.epochAt(s.sees(i)) > r.index && !s.noEpoch {
		return
	}
	open := s.open(i)
	for _, c := range r.overdue(open, s.mono(i)) {
		s.commit(i, term, true, func(ok bool) {
			if ok {
				s.expire(c)
			}
		})
	}
	if s.noMark {
		clear(r.revoking)
	}
	for _, a := range open {
		if a.State == fsm.AttemptAssigned && s.chance(0.1) { // its node was silent for seconds
			s.commit(i, term, true, func(ok bool) {
				if ok {
					s.withdraw(a.Token)
				}
			})
		}
	}
	if len(open) == 0 {
		s.commit(i, term, true, func(ok bool) {
			if ok {
				s.assign()
			}
		})
	}
	s.after(simTick, i, func() { s.tick(i, r, term) })
}

// expire, withdraw, finish and assign are the state machine's.
func (s *sim) expire(c *fsm.Expire) {
	for _, t := range s.tries {
		for _, p := range t.parts {
			mine := t.token == c.Token && (len(t.parts) == 1 || s.name(p.node) == c.Node)
			if mine && t.started() > 0 && (c.LeaderEpoch == s.epochAt(s.index) || s.noEpoch) {
				s.finish(p)
			}
		}
	}
}

// finish closes a part, and its attempt with the last one.
func (s *sim) finish(p *share) {
	t := p.of
	if t.closed > 0 || p.closed > 0 {
		return
	}
	p.closed = s.index
	if s.noWhole || !slices.ContainsFunc(t.parts, func(p *share) bool { return p.closed == 0 }) {
		t.closed = s.index
	}
}

func (s *sim) withdraw(token fsm.Token) {
	for _, t := range s.tries {
		if t.token == token && t.closed == 0 && t.started() == 0 {
			t.closed = s.index
		}
	}
}

func (s *sim) assign() {
	if n := len(s.tries); n > 0 && s.tries[n-1].closed == 0 {
		return
	}
	t := &try{token: fsm.Token{RecoveryEpoch: 1, Index: s.index}, assigned: s.index}
	s.tries = append(s.tries, t)
	for _, node := range s.Perm(simNodes)[:s.size] {
		p := &share{of: t, node: node}
		t.parts = append(t.parts, p)
		s.after(s.delay(), node, func() { s.take(p) })
	}
}
