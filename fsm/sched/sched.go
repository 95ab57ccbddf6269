package sched

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
	"github.com/deveronica/cvlab/fsm/message"
)

// The states of a card, as its machine's monitor reports them. Only an ok card gets work.
const (
	StateOK       = "ok"
	StateSuspect  = "suspect"  // it does not answer just now
	StateBad      = "bad"      // it has reported a fault
	StateLost     = "lost"     // it is no longer there
	StateDivided  = "divided"  // it is in MIG mode and shows no instances
	StateExcluded = "excluded" // its machine's settings keep it out of the queue
)

// GPUHealth is how one card feels.
type GPUHealth struct {
	UUID  string
	State string // one of the State constants; anything else counts as not ok
	// MemoryUsed and MemoryTotal are bytes; a total of 0 means that the inventory's figure counts.
	MemoryUsed, MemoryTotal uint64
	// Shared says that the card computes in its machine's memory, and that the figures are the machine's.
	Shared bool
	// Exclusive is set if its compute mode admits only one process.
	Exclusive bool
	// Utilization is 0 to 100 per cent.
	Utilization int
	// LoadUnknown says that the driver does not tell it.
	LoadUnknown bool
	// Foreign says that a process which is not ours has the card open; ForeignUser is whose, if known.
	// Desktops and small idle processes do not count.
	Foreign     bool
	ForeignUser string
	// ForeignMemory is what such processes use, in bytes.
	ForeignMemory uint64
	// Outside is nil unless a process outside the queue has computed on it recently.
	Outside *OutsideUse
	// Astray is the experiment whose process that is: it was given another card. 0 for none.
	Astray uint64
}

// Health is what one machine last said of itself.
type Health struct {
	Node string // ID
	// Heard is the time since its last health report, by the leader's monotonic clock.
	Heard time.Duration
	GPUs  []GPUHealth
	// CPU is the part of all cores in use, 0 to 1.
	CPU float64
	// Unreached says that it is heard and takes none of the leader's entries, so it would not hear of its work.
	Unreached bool
	// Begins says how long ago the attempts in the machine's hands that are not started got on, less than 0 for a part of a gang that waits for
	// rank 0. Nil when the machine says nothing of them.
	Begins map[fsm.Token]time.Duration
	// Unable is why it runs no experiments, if that is not its settings.
	Unable message.Message
	// DiskShort is set while its disk is below the floor.
	DiskShort bool
	// DiskAdvice names the cause of DiskShort, and a larger disk if the machine has one.
	DiskAdvice message.Message
	// Inputs is the status of its datasets and environments.
	Inputs InputStatus
	// Runs holds what it has measured of its running experiments, by ID. Only estimates use it.
	Runs map[uint64]RunHealth
	// Stalled lists its attempts that have stalled, with or without an entry in Runs.
	Stalled []fsm.Token
}

// RunHealth is a machine's latest measurement of a running experiment.
type RunHealth struct {
	// Speed is zero until it has been measured. Epochs is the number of epochs that it is based on.
	Speed  forecast.Speed
	Epochs int
	// EpochsLeft is the number of epochs after the current one, or 0 if that is unknown.
	EpochsLeft int
	// Silent is set if the run has made no progress for too long to predict its end.
	Silent bool
}

// Limits are the planner's few settings; a zero field means its default.
type Limits struct {
	// MaxHeard is how old the last health report of a machine that gets work may be; 3 s by default.
	MaxHeard time.Duration
	// AvoidFor is how long after its NotBefore an experiment waits for another machine than the one that lost it; after
	// that it goes back there rather than wait. 10 min by default.
	AvoidFor time.Duration
	// Stalled is how long a machine may have an attempt without starting it or getting on with what it needs. 1 min by default.
	Stalled time.Duration
	// NoBackfill and NoGrouping switch off backfill and the choice of machines by run time, so that the simulator can show what each contributes.
	NoBackfill, NoGrouping bool
}

func (l Limits) orDefault() Limits {
	if l.MaxHeard <= 0 {
		l.MaxHeard = 3 * time.Second
	}
	if l.AvoidFor <= 0 {
		l.AvoidFor = 10 * time.Minute
	}
	if l.Stalled <= 0 {
		l.Stalled = time.Minute
	}
	return l
}

// Input is all that a plan depends on.
type Input struct {
	View fsm.View
	// Now is compared with NotBefore. It should come from a clock that does not jump, since a back-off of seconds must
	// not become a year: the leader adds its monotonic clock to the View.Time of the start of its term. A Now before
	// View.Time counts as View.Time.
	Now time.Time
	// Leading is how long this leader has led. Until it has led for Limits.MaxHeard, a machine it has never heard may just
	// not have spoken to it yet.
	Leading time.Duration
	// Health has the machines that were ever heard, by node ID.
	Health map[string]Health
	Limits Limits

	// prepared makes a forecast assume that all views are ready, as most are within a second.
	prepared bool
}

// Assignment gives one experiment its slot, or all its slots.
type Assignment struct {
	Experiment uint64   `json:"experiment"`
	Node       string   `json:"node"`           // ID
	GPUs       []string `json:"gpus,omitempty"` // UUIDs; none means a CPU slot
	// Others are the slots of the further ranks of a gang; Node and GPUs are rank 0's.
	Others []fsm.Slot `json:"others,omitempty"`
	// Backfill, Share, Borrowed and Overtook are as in fsm.Attempt.
	Backfill fsm.Backfill `json:"backfill,omitempty"`
	Share    uint64       `json:"share,omitempty"`
	Borrowed bool         `json:"borrowed,omitempty"`
	Overtook bool         `json:"overtook,omitempty"`
}

// Command gives the assignment as a change of the state.
func (a Assignment) Command(lease fsm.Duration) *fsm.Assign {
	return &fsm.Assign{
		Experiment: a.Experiment, Node: a.Node, GPUs: a.GPUs, Others: a.Others, Backfill: a.Backfill, Share: a.Share,
		Borrowed: a.Borrowed, Overtook: a.Overtook, Lease: lease,
	}
}

// Cancel ends an experiment that can never start, because one it should start after did not complete.
type Cancel struct {
	Experiment uint64          `json:"experiment"`
	Reason     message.Message `json:"reason"`
}

// Withdrawal takes back an attempt that is not started, because a machine that was given it is too silent to start it, or does not get on.
type Withdrawal struct {
	Token fsm.Token `json:"token"`
	// Node is the machine of a gang on whose account it is; empty for an attempt on one machine.
	Node   string          `json:"node,omitempty"`
	Reason message.Message `json:"reason"`
	// Stalled says that the machine is heard, and has not got on with it.
	Stalled bool `json:"stalled,omitempty"`
}

// Excuse puts back in the queue what a machine has failed that is taken for broken.
type Excuse struct {
	Node        string   `json:"node"`
	Experiments []uint64 `json:"experiments"`
}

// Copy is the transfer of a tree to a machine.
type Copy struct {
	Tree string `json:"tree"`
	Node string `json:"node"` // ID
}

// Plan is what to do now. Assignments stand in the order of the queue.
type Plan struct {
	Assignments []Assignment  `json:"assignments,omitempty"`
	Cancels     []Cancel      `json:"cancels,omitempty"`
	Withdrawals []Withdrawal  `json:"withdrawals,omitempty"`
	Excuses     []Excuse      `json:"excuses,omitempty"`
	Preemptions []fsm.Preempt `json:"preemptions,omitempty"`
	// GiveUps fails experiments that no hardware suits. Releases ends the hold of failing sweeps.
	GiveUps  []fsm.GiveUp `json:"give_ups,omitempty"`
	Releases []uint64     `json:"releases,omitempty"`
	// Pauses are the pause requests to make or to pass to another experiment, and Unpauses those
	// that are no longer needed.
	Pauses   []fsm.RequestPause  `json:"pauses,omitempty"`
	Unpauses []fsm.WithdrawPause `json:"unpauses,omitempty"`
	// Wanted are the copies to start for pending experiments, and Unwanted those to call off.
	Wanted   []Copy `json:"wanted,omitempty"`
	Unwanted []Copy `json:"unwanted,omitempty"`
	// Scans asks submitting machines to read the directories of batches.
	Scans []fsm.WantScan `json:"scans,omitempty"`
	// Stages asks machines for the files of earlier attempts.
	Stages []fsm.Stage `json:"stages,omitempty"`
	// Promise is a new one; nil leaves the state's as it is.
	Promise *fsm.Promise `json:"promise,omitempty"`
	// Wake is when to plan again although nothing has changed; 0 means never.
	Wake time.Duration `json:"wake,omitempty"`
}

// Empty says that there is nothing to do.
func (p *Plan) Empty() bool {
	return len(p.Assignments)+len(p.Cancels)+len(p.Withdrawals)+len(p.Excuses)+len(p.GiveUps)+len(p.Releases)+len(p.Preemptions)+len(p.Pauses)+len(p.Unpauses)+len(p.Wanted)+len(p.Unwanted)+len(p.Scans)+len(p.Stages) == 0 && p.Promise == nil
}

// started returns the set of experiments that the plan assigns.
func (p *Plan) started() map[uint64]bool {
	ids := make(map[uint64]bool, len(p.Assignments))
	for _, a := range p.Assignments {
		ids[a.Experiment] = true
	}
	return ids
}

// wake makes sure that the next plan is made no later than at, unless that is not after now.
func (p *Plan) wake(now, at time.Time) {
	if d := at.Sub(now); d > 0 && (p.Wake == 0 || d < p.Wake) {
		p.Wake = d
	}
}

// MostAssignments is how many a plan has at most. Carrying them out takes far longer than the next plan, which goes on from there.
const MostAssignments = 500

// Make plans once over all waiting experiments. It never gives a card, a share of one, or a CPU slot twice.
func Make(in Input) Plan { return surveyOf(in, true).newPass().makePlan() }

func (p *pass) makePlan() Plan {
	p.most = MostAssignments
	p.withdraw()
	p.excuse()
	p.releaseHalted()
	queue := p.view.Queue()
	if p.walk(queue); len(p.plan.Assignments) < p.most {
		p.prefetch(queue)
	}
	return p.plan
}
