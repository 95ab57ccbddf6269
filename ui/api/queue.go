package api

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
)

// Limits on an experiment's user-supplied text, in bytes.
const (
	MaxName = 200
)

// ActionBody is the optional body of an action on one experiment.
type ActionBody struct {
	// TimeLimit is as in BulkRequest.
	TimeLimit *Duration `json:"time_limit,omitempty"`
	Reason    string    `json:"reason,omitempty"`
	// Resume is as in BulkRequest.
	Resume string `json:"resume,omitempty"`
	RetryOptions
}

// RerunRequest resubmits an experiment with different options, config values (Set) or Command.
// Config comes from the original experiment.
type RerunRequest spec.Request

// LikeRequest submits an interactive experiment with the code, environment, datasets and files of
// an earlier one. Its options override those of the original. Command defaults to a shell.
type LikeRequest spec.Request

// SearchHelp describes the search syntax for the API description.
const SearchHelp = `Words separated by spaces; an experiment must match all of them. Case does not matter. "two words" in quotes are one.
A word alone is looked for in name, project, user, tags, notes, message, number and swept values.
user:ana, project:vit, status:failed, tag:best, name:x, node:gpu1 look in one place.
lr<0.01, val_acc>=0.9, seed=3, model!=vit compare a swept value (by its key or the last part of it) or else the last value of a metric; min.loss and max.acc name the extremes.
ended>2026-12-19, started>=2026-12-19T14:30, created>-7d compare times: dates, also with a time of day, today, yesterday, and -30m, -12h, -7d or -2w from now. A date is in the time zone of the parameter zone, and > has the day itself, too.`

// QueueQuery selects experiments for a list; the zero value lists all, newest first.
type QueueQuery struct {
	// IDs restricts the list to these experiments.
	IDs     []uint64
	Status  []fsm.Status
	Project string
	User    string
	Node    string // name or ID
	Sweep   uint64
	// Name selects the experiments with exactly this name.
	Name string
	// Text holds search terms that must all match; see SearchHelp.
	Text string
	// Since and Until are times in the same syntax as in Text. They apply to a finished
	// experiment's end time, and to the current time for all others.
	Since, Until string
	// Zone is the time zone for dates, such as Asia/Seoul or +09:00. Empty means UTC.
	Zone string
	// Sort is one of id, name, project, user, status, priority, created, started, ended, queue
	// (running and pending experiments in the planner's order), metrics.NAME (last value),
	// min.NAME, max.NAME or params.KEY. A leading "-" reverses the order. Experiments without the
	// value come last in both directions. Empty means "-id".
	Sort   string
	Limit  int // 1 to 10,000; 0 means 50
	Cursor string
}

// Queue is one page of experiments.
type Queue struct {
	Experiments []Experiment `json:"experiments"`
	// Next is the cursor of the next page. It is empty on the last page.
	Next string `json:"next"`
	// Counts holds the number of experiments in each status that match the query, ignoring its
	// status filter.
	Counts map[fsm.Status]int `json:"counts"`
	// Paused is the number of paused experiments among the pending ones in Counts.
	Paused int `json:"paused"`
	// Since and Until are the query parameters of the same names, resolved to timestamps. They are
	// omitted if not requested.
	Since *time.Time `json:"since,omitempty"`
	Until *time.Time `json:"until,omitempty"`
}

// Patch changes the editable fields of an experiment. Nil fields are unchanged.
type Patch struct {
	Priority *string `json:"priority,omitempty"`
	// Order undoes a change of Priority: it holds the previous order of each experiment, and
	// restores their positions.
	Order *[]int64  `json:"order,omitempty"`
	Name  *string   `json:"name,omitempty"`
	Tags  *[]string `json:"tags,omitempty"`
	Notes *string   `json:"notes,omitempty"`
	// AddTags and RemoveTags change individual tags, preserving tags that other users add
	// concurrently.
	AddTags    *[]string `json:"add_tags,omitempty"`
	RemoveTags *[]string `json:"remove_tags,omitempty"`
	// TimeLimit replaces the time limit, also of a running attempt. It is seconds or a string such
	// as 12h, and 0 removes the limit.
	TimeLimit *Duration `json:"time_limit,omitempty"`
	// Resumable replaces the resumable option of an unfinished experiment: yes, no or auto.
	Resumable *Choice `json:"resumable,omitempty"`
	// OnResume replaces the arguments that later attempts get. It may also be none or auto.
	OnResume *string `json:"on_resume,omitempty"`
	// Project moves finished experiments to another project. A sweep moves only as a whole.
	Project *string `json:"project,omitempty"`
}

// BulkRequest applies one action to many experiments: those listed in IDs, or else those that match
// Select.
type BulkRequest struct {
	// Action is cancel, retry, hold, release, patch or move.
	Action string      `json:"action"`
	IDs    []uint64    `json:"ids,omitempty"`
	Select *BulkSelect `json:"select,omitempty"`
	Patch  *Patch      `json:"patch,omitempty"`
	// Move specifies the destination of a move. The response is then a Moved.
	Move *MoveRequest `json:"move,omitempty"`
	// Reason is the reason for a cancel, a hold, or a retry with Hold. It is either user text or a
	// message from the codes of a response.
	Reason message.Message `json:"reason,omitzero"`
	// TimeLimit makes a retry replace the time limit, as in Patch.
	TimeLimit *Duration `json:"time_limit,omitempty"`
	// Hold makes a retry restore experiments as held, as they were before a cancel.
	Hold bool `json:"hold,omitempty"`
	// Resume makes a retry change the resume option to in-place or clean.
	Resume string `json:"resume,omitempty"`
	RetryOptions
}

// Myself stands for the caller wherever experiments are selected by their user.
const Myself = "me"

// BulkSelect selects the experiments that match all its fields. At least one must be set.
type BulkSelect struct {
	IDs     []uint64     `json:"ids,omitempty"`
	Project string       `json:"project,omitempty"`
	Status  []fsm.Status `json:"status,omitempty"`
	// User is a user's name, or "me" for the caller.
	User string `json:"user,omitempty"`
	// Mine selects the caller's own experiments.
	Mine  bool   `json:"mine,omitempty"`
	Sweep uint64 `json:"sweep,omitempty"`
	// Text is a search as in a list, and Zone the time zone of its dates.
	Text string `json:"text,omitempty"`
	Zone string `json:"zone,omitempty"`
	// OlderThan selects experiments that ended more than this long ago: seconds, or a string such
	// as 90d.
	OlderThan spec.Duration `json:"older_than,omitempty"`
}

// Changed is the response to an action on experiments.
type Changed struct {
	// Experiments holds the IDs of the changed experiments.
	Experiments []uint64 `json:"experiments"`
	// Message names the unchanged experiments and the reasons. It is empty if all were changed.
	Message string `json:"message"`
	// Unchanged lists the unchanged experiments individually.
	Unchanged []Unchanged `json:"unchanged"`
	// Warnings describes consequences, such as that a run may now be preempted.
	Warnings []Problem `json:"warnings,omitempty"`
	Index    uint64    `json:"-"`
	Codes    Codes     `json:"codes,omitzero"`
}

// Unchanged is an experiment that an action did not change.
type Unchanged struct {
	ID uint64 `json:"id"`
	// Status is null if the experiment does not exist.
	Status *fsm.Status `json:"status"`
}

// Explanation describes why an experiment is pending and what would let it start.
type Explanation struct {
	ID     uint64     `json:"id"`
	Status fsm.Status `json:"status"`
	// Sentence summarizes the explanation in one sentence.
	Sentence string `json:"sentence"`
	// Nodes holds the reason why each node does not accept the experiment now, and GPUs the reason
	// for each GPU.
	Nodes []NodeReason `json:"nodes"`
	GPUs  []GPUReason  `json:"gpus"`
	// Blocking holds the IDs of the experiments that it waits for.
	Blocking []uint64 `json:"blocking"`
	// Start describes what would let it start now. It is empty if nothing needs to happen.
	Start string `json:"start"`
	// Estimate is the expected start time, or null if there is no basis for an estimate.
	Estimate *Estimate `json:"estimate"`
	// Summary is the cause in a few words, such as "all 16 GPUs busy". It is empty if Sentence is
	// already short.
	Summary string `json:"summary"`
	// Line is the same as Experiment.Position. It is 0 if the experiment waits for something other
	// than slots or a limit.
	Line int `json:"line"`
	// StartsBy is the promised latest start time, or null.
	StartsBy *time.Time `json:"starts_by"`
	// Hints lists changes to the submission that would let it start now. For one that has started,
	// it names a file server that does not respond, or a remedy for its failure.
	Hints []string `json:"hints"`
	// Transfer is set while its datasets or its environment are being copied to a machine for it.
	Transfer *Transfer `json:"transfer,omitempty"`
	// Waited explains the queue time of an experiment that has started. Left is its expected end
	// time, or null if unknown.
	Waited []string  `json:"waited"`
	Left   *Estimate `json:"left"`
	// NoEstimate explains why a pending experiment has no Estimate, or a running one no Left.
	// Overrun reports that the cause is a run that has outlasted its forecast.
	NoEstimate string `json:"no_estimate,omitempty"`
	Overrun    bool   `json:"overrun,omitempty"`
	// Conditions is as in Experiment, but it may have a diagnosis, and it omits what concerns
	// Sentence: the restart, the state of the machine, a shared GPU, and a warning about the exit.
	Conditions Conditions `json:"conditions,omitempty"`
	// Paused is as in Experiment.
	Paused *Pause `json:"paused,omitempty"`
	// Activity describes the current GPU utilization, CPU use and pace of a running experiment.
	Activity string `json:"activity,omitempty"`
	// HasStacks reports that the stacks route shows where the run stalled: it is stalled now, or
	// its last attempt stalled and did not complete.
	HasStacks bool  `json:"has_stacks,omitempty"`
	Codes     Codes `json:"codes,omitzero"`
}

// PortAnswer reports whether a running experiment listens on a port.
type PortAnswer struct {
	Port    int  `json:"port"`
	Listens bool `json:"listens"`
}

// Estimate is a predicted time and the basis for the prediction.
type Estimate struct {
	Seconds float64 `json:"seconds"` // from now
	Basis   string  `json:"basis"`
	// At is the expected time. Earliest and Latest bound it, and each is null if unknown.
	At       time.Time  `json:"at"`
	Earliest *time.Time `json:"earliest"`
	Latest   *time.Time `json:"latest"`
	// Overrun reports that a run has outlasted its forecast: the run itself for an end, or one that
	// must end first for a start. There is then no time: At is the current time, and Basis names
	// the run.
	Overrun bool  `json:"overrun"`
	Codes   Codes `json:"codes,omitzero"`
}

// GPUReason is the reason why one GPU does not accept an experiment. Code classifies it: free,
// held, kept, foreign, memory, state, index, name, or node if the reason applies to the entire
// machine.
type GPUReason struct {
	Node  string `json:"node"` // ID
	Name  string `json:"name"` // node name
	GPU   string `json:"gpu"`  // UUID
	Index int    `json:"index"`
	Model string `json:"model"`
	Code  string `json:"code"`
	// Experiment is the experiment that holds the GPU or for which it is reserved, or null.
	Experiment *uint64 `json:"experiment"`
	Kept       *Kept   `json:"kept"` // set if Code is "kept"
	Sentence   string  `json:"sentence"`
	Codes      Codes   `json:"codes,omitzero"`
}

// NodeReason is the reason why one node does not accept an experiment.
type NodeReason struct {
	Node     string `json:"node"` // ID
	Name     string `json:"name"`
	Sentence string `json:"sentence"`
	Codes    Codes  `json:"codes,omitzero"`
}

// MoveRequest changes the order of pending experiments within their priority. Exactly one of To and
// Before is set.
type MoveRequest struct {
	// To is up, down, top or bottom.
	To string `json:"to,omitempty"`
	// Before is the ID of the pending experiment to move in front of.
	Before uint64 `json:"before,omitempty"`
}

// Moved is the response to a MoveRequest.
type Moved struct {
	Changed
	// Overtaken lists up to 100 experiments that now start later than they would have. Count is
	// their total number.
	Overtaken []uint64 `json:"overtaken"`
	Count     int      `json:"count"`
}
