package api

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
)

// Limits of what people may write about an experiment, in bytes.
const (
	MaxName = 200
)

// ActionBody is the optional body of an action on one experiment.
type ActionBody struct {
	Reason string `json:"reason,omitempty"`
}

// RerunRequest makes an experiment again, with other options or other keys of its config (Set). Config and Command are those of the experiment.
type RerunRequest spec.Request

// SearchHelp is the grammar of a search, as the API description tells it.
const SearchHelp = `Words separated by spaces; an experiment must match all of them. Case does not matter. "two words" in quotes are one.
A word alone is looked for in name, project, user, tags, notes, message, number and swept values.
user:ana, project:vit, status:failed, tag:best, name:x, node:gpu1 look in one place.
lr<0.01, val_acc>=0.9, seed=3, model!=vit compare a swept value (by its key or the last part of it) or else the last value of a metric; min.loss and max.acc name the extremes.
ended>2026-12-19, started>=2026-12-19T14:30, created>-7d compare times: dates, also with a time of day, today, yesterday, and -30m, -12h, -7d or -2w from now. A date is in the time zone of the parameter zone, and > has the day itself, too.`

// QueueQuery selects experiments for a list; the zero value lists all, newest first.
type QueueQuery struct {
	Status  []fsm.Status
	Project string
	User    string
	Node    string // name or ID
	Sweep   uint64
	// Text holds words that must all be found, see SearchHelp.
	Text string
	// Since and Until are times as in Text. What has ended belongs to its end, everything else to now.
	Since, Until string
	// Zone is the time zone of their dates, such as Asia/Seoul or +09:00; empty is UTC.
	Zone string
	// Sort is one of id, name, project, user, status, priority, created, started, ended, queue (what runs and waits, in the
	// order of the planner), metrics.NAME (last value), min.NAME, max.NAME, params.KEY; a leading "-" turns it round. What has
	// no such value comes last either way. Empty is "-id".
	Sort   string
	Limit  int // 1 to 10,000; 0 means 50
	Cursor string
}

// Queue is one page of experiments.
type Queue struct {
	Experiments []Experiment `json:"experiments"`
	// Next is the cursor of the next page, empty on the last.
	Next string `json:"next"`
	// Counts are the experiments in each status that match everything but the status asked for.
	Counts map[fsm.Status]int `json:"counts"`
	// Since and Until are what was asked for by these names, as moments; left out without them.
	Since *time.Time `json:"since,omitempty"`
	Until *time.Time `json:"until,omitempty"`
}

// Patch changes what people may change; nil means unchanged.
type Patch struct {
	Priority *string `json:"priority,omitempty"`
	// Order comes with a priority that they had before, and puts them back to where they stood in it: the order of each then.
	Order *[]int64  `json:"order,omitempty"`
	Name  *string   `json:"name,omitempty"`
	Tags  *[]string `json:"tags,omitempty"`
	Notes *string   `json:"notes,omitempty"`
	// AddTags and RemoveTags change single tags and leave those that others add meanwhile.
	AddTags    *[]string `json:"add_tags,omitempty"`
	RemoveTags *[]string `json:"remove_tags,omitempty"`
}

// BulkRequest does one thing to many experiments: those numbered in IDs, or else those that Select finds.
type BulkRequest struct {
	// Action is cancel, retry, hold, release, patch or move.
	Action string      `json:"action"`
	IDs    []uint64    `json:"ids,omitempty"`
	Select *BulkSelect `json:"select,omitempty"`
	Patch  *Patch      `json:"patch,omitempty"`
	// Move says where to; the answer is a Moved then.
	Move *MoveRequest `json:"move,omitempty"`
	// Reason is of a cancel, a hold, or a retry that holds: a person's words, or what an answer had in its codes.
	Reason message.Message `json:"reason,omitzero"`
	// Hold lets a retry bring experiments back held, as they were before a cancel.
	Hold bool `json:"hold,omitempty"`
}

// BulkSelect finds experiments; at least one field must be set.
type BulkSelect struct {
	Project string       `json:"project,omitempty"`
	Status  []fsm.Status `json:"status,omitempty"`
	User    string       `json:"user,omitempty"`
	Sweep   uint64       `json:"sweep,omitempty"`
	// OlderThan finds those that ended longer ago than this: seconds, or text such as 90d.
	OlderThan spec.Duration `json:"older_than,omitempty"`
}

// Changed is the answer to an action on experiments.
type Changed struct {
	// Experiments are the numbers of those that were changed.
	Experiments []uint64 `json:"experiments"`
	// Message names the others and why they were not; empty when all were.
	Message string `json:"message"`
	// Unchanged are the others, one by one.
	Unchanged []Unchanged `json:"unchanged"`
	// Warnings tell of consequences, such as that a run may be preempted now.
	Warnings []Problem `json:"warnings,omitempty"`
	Index    uint64    `json:"-"`
	Codes    Codes     `json:"codes,omitzero"`
}

// Unchanged is an experiment that an action has left as it was.
type Unchanged struct {
	ID uint64 `json:"id"`
	// Status is null for one that does not exist.
	Status *fsm.Status `json:"status"`
}

// Explanation says why an experiment waits and what would start it.
type Explanation struct {
	ID     uint64     `json:"id"`
	Status fsm.Status `json:"status"`
	// Sentence is the whole answer in one sentence.
	Sentence string `json:"sentence"`
	// Nodes says for each node why it does not take the experiment now, GPUs the same for each card.
	Nodes []NodeReason `json:"nodes"`
	GPUs  []GPUReason  `json:"gpus"`
	// Blocking are the numbers of experiments that it waits for.
	Blocking []uint64 `json:"blocking"`
	// Start says what would start it now; empty when nothing has to happen.
	Start string `json:"start"`
	// Estimate is about when it starts; null when there is nothing to go by.
	Estimate *Estimate `json:"estimate"`
	// Summary is the cause in a few words, such as "all 16 GPUs busy"; empty when Sentence is short already.
	Summary string `json:"summary"`
	// Line is its place, from 1, among those that wait for the same; 0 when it waits for something else than slots or a limit.
	Line int `json:"line"`
	// StartsBy is a promised latest start, null for none.
	StartsBy *time.Time `json:"starts_by"`
	// Hints are changes of the submission with which it would start now.
	Hints []string `json:"hints"`
	// Waited says why one that has started waited as long as it did. Left is about when it ends; null when nobody can tell.
	Waited []string  `json:"waited"`
	Left   *Estimate `json:"left"`
	Codes  Codes     `json:"codes,omitzero"`
}

// PortAnswer says whether a running experiment listens on a port.
type PortAnswer struct {
	Port    int  `json:"port"`
	Listens bool `json:"listens"`
}

// Estimate is a guess with what it rests on.
type Estimate struct {
	Seconds float64 `json:"seconds"` // from now
	Basis   string  `json:"basis"`
	// At is the expected time. Earliest and Latest are its spread, each null when it is not known.
	At       time.Time  `json:"at"`
	Earliest *time.Time `json:"earliest"`
	Latest   *time.Time `json:"latest"`
	Codes    Codes      `json:"codes,omitzero"`
}

// GPUReason is why one card does not take an experiment. Code is one word for it: free, held, kept, foreign, memory, state,
// index, name, or node when the whole machine does not take it.
type GPUReason struct {
	Node  string `json:"node"` // ID
	Name  string `json:"name"` // of the node
	GPU   string `json:"gpu"`  // UUID
	Index int    `json:"index"`
	Model string `json:"model"`
	Code  string `json:"code"`
	// Experiment is the one that holds the card, or for which it is kept; null else.
	Experiment *uint64 `json:"experiment"`
	Kept       *Kept   `json:"kept"` // with the code kept
	Sentence   string  `json:"sentence"`
	Codes      Codes   `json:"codes,omitzero"`
}

// NodeReason is why one node does not take an experiment.
type NodeReason struct {
	Node     string `json:"node"` // ID
	Name     string `json:"name"`
	Sentence string `json:"sentence"`
	Codes    Codes  `json:"codes,omitzero"`
}

// MoveRequest changes the order of waiting experiments within their priority. Exactly one of To and Before is set.
type MoveRequest struct {
	// To is up, down, top or bottom.
	To string `json:"to,omitempty"`
	// Before is the number of the waiting experiment in front of which it goes.
	Before uint64 `json:"before,omitempty"`
}

// Moved is the answer to a MoveRequest.
type Moved struct {
	Changed
	// Overtaken are the experiments that start later than they would have, at most 100 of them; Count is how many.
	Overtaken []uint64 `json:"overtaken"`
	Count     int      `json:"count"`
}
