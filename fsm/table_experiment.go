package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Status is where an experiment stands.
type Status string

// The states of an experiment: pending → running → completed | failed | cancelled. A retry or a lost machine takes it
// back to pending with a new attempt; held waits for a person.
const (
	Pending   Status = "pending"
	Running   Status = "running"
	Completed Status = "completed"
	Failed    Status = "failed"
	Cancelled Status = "cancelled"
	Held      Status = "held"
)

// Statuses lists all of them in the order people read them.
func Statuses() []Status { return []Status{Pending, Running, Completed, Failed, Cancelled, Held} }

// Ended says whether nothing more happens by itself.
func (s Status) Ended() bool { return s == Completed || s == Failed || s == Cancelled }

// Class is the one reason why an attempt ended.
type Class string

// The classes. UserError, the two out-of-memory classes, TimeLimit and StartFailed spend the experiment's own retries;
// GPUFault, NodeLost, Preempted and SupervisorLost are the infrastructure's and have a budget of their own.
const (
	ClassCompleted      Class = "completed"
	ClassUserError      Class = "user error"
	ClassHostOOM        Class = "host OOM"
	ClassGPUOOM         Class = "GPU OOM"
	ClassGPUFault       Class = "GPU fault"
	ClassTimeLimit      Class = "time limit"
	ClassCancelled      Class = "cancelled"
	ClassPreempted      Class = "preempted"
	ClassNodeLost       Class = "node lost"
	ClassSupervisorLost Class = "supervisor lost"
	ClassStartFailed    Class = "start failed"
	// ClassDiskFull is a run that was stopped because its own writes filled a disk.
	ClassDiskFull Class = "disk full"
	// ClassNeighbor is a run that failed because another run exhausted memory, /dev/shm or a disk.
	// It counts as the infrastructure's.
	ClassNeighbor Class = "neighbor"
	// ClassStalled is a run that was stopped to be restarted because it made no progress, or that
	// a collective operation aborted with a timeout.
	ClassStalled Class = "stalled"
	// ClassPaused is a run that was stopped after a checkpoint to lend its slots to another one.
	ClassPaused Class = "paused"
)

// Infrastructure says whether the class is no fault of the user's.
func (c Class) Infrastructure() bool {
	switch c {
	case ClassGPUFault, ClassNodeLost, ClassPreempted, ClassSupervisorLost, ClassNeighbor, ClassPaused:
		return true
	}
	return false
}

// Classes lists all of them.
func Classes() []Class {
	return []Class{
		ClassCompleted, ClassUserError, ClassHostOOM, ClassGPUOOM, ClassGPUFault, ClassTimeLimit, ClassCancelled, ClassPreempted, ClassNodeLost,
		ClassSupervisorLost, ClassStartFailed, ClassDiskFull, ClassNeighbor, ClassStalled, ClassPaused,
	}
}

// Valid says whether the class is one of the list.
func (c Class) Valid() bool { return slices.Contains(Classes(), c) }

// Batch is one submission: the spec its experiments share.
type Batch struct {
	// ID is the number of its first experiment. Member returns those of the others.
	ID    uint64 `json:"id"`
	Count int    `json:"count"`
	User  string `json:"user"`
	Spec  Spec   `json:"spec"`
	// FormerProjects lists the projects that it was moved from, whose secrets its files may contain.
	FormerProjects []string `json:"former_projects,omitempty"`
	// Removed names the credentials that Spec has lost in a backup. Its experiments cannot start.
	Removed []string `json:"removed,omitempty"`
	// Extensions locates the trials that were added to a search. Count includes them.
	Extensions []Extension `json:"extensions,omitempty"`
	// Program is Spec.Program, which the order of the queue would else work out again and again. No snapshot has it.
	Program string `json:"-"`
	// ResumeKey is the name of its program in a ResumeRecord. No snapshot has it.
	ResumeKey string `json:"-"`
	// Scan is zero unless another machine has needed its directories. Only View.Batch has the
	// current one.
	Scan Scan `json:"scan,omitzero"`
	// Resumed is set if the latest verdict on an attempt of its experiments is VerdictResumed.
	Resumed bool `json:"resumed,omitempty"`
	// Halted is set once its experiments were seen to fail alike on two machines; see haltSweep.
	Halted bool `json:"halted,omitempty"`
	// FailureToldAt is when people were last told that some of a sweep fail.
	FailureToldAt time.Time `json:"failure_told_at,omitzero"`
}

// Experiment is one thing to run, numbered 1, 2, 3 … by the state machine.
type Experiment struct {
	ID      uint64 `json:"id"`
	Batch   uint64 `json:"batch"`
	Ordinal int    `json:"ordinal"` // position in the batch, from 0

	// Origin names the run that it was imported from, "" for what was submitted here.
	Origin string `json:"origin,omitempty"`
	// ImportedAttempt is the number of the attempt with which an import finished it, if any.
	ImportedAttempt int `json:"imported_attempt,omitempty"`
	// Withheld is set once files of an export have been imported.
	Withheld *Withheld `json:"withheld,omitempty"`

	Name     string   `json:"name"`
	Project  string   `json:"project"`
	User     string   `json:"user"`
	Tags     []string `json:"tags,omitempty"`
	Notes    string   `json:"notes,omitempty"`
	Status   Status   `json:"status"`
	Priority Priority `json:"priority"`

	// Attempts is the number of the newest attempt, which counts those made; Token names it.
	Attempts int   `json:"attempts,omitempty"`
	Token    Token `json:"token,omitzero"`
	// Cancelling is set from a cancel of a running experiment until its attempt has ended.
	Cancelling bool `json:"cancelling,omitempty"`
	// Failures and Losses are the spent parts of the user's and the infrastructure's retry budgets.
	Failures int `json:"failures,omitempty"`
	Losses   int `json:"losses,omitempty"`
	// Faults counts the attempts that were requeued because their machine caused them to fail.
	Faults int `json:"faults,omitempty"`
	// Stalls counts the restarts after a stall, and StallsInRow those since the last checkpoint.
	Stalls      int `json:"stalls,omitempty"`
	StallsInRow int `json:"stalls_in_row,omitempty"`
	// TimeLimit is nil unless the limit was changed after the submission. View.Spec applies it.
	TimeLimit *ChangedLimit `json:"time_limit,omitempty"`
	// Downed are the nodes, and the GPUs that failed under it, that were lost with one of its attempts on them, each once.
	Downed []string `json:"downed,omitempty"`
	// NotBefore is the earliest time of the next attempt; AvoidNode is where the last one was lost.
	NotBefore time.Time `json:"not_before,omitzero"`
	AvoidNode string    `json:"avoid_node,omitempty"`
	// Resume overrides Spec.Resume after a retry that set it.
	Resume string `json:"resume,omitempty"`
	// OnResume overrides Spec.OnResume after an edit, and Needs the resources after a retry.
	// View.Spec applies both.
	OnResume string `json:"on_resume,omitempty"`
	Needs    *Needs `json:"needs,omitempty"`
	// Data is nil unless its datasets were changed after the submission. View.Spec applies it.
	Data *Data `json:"data,omitempty"`
	// Copies is nil unless it runs with copies of its directories. View.Spec adds them to Inputs.
	Copies *Copies `json:"copies,omitempty"`
	// PutBack is nil unless it has ended after writing into them.
	PutBack *PutBack `json:"put_back,omitempty"`
	// Resumable overrides Spec.Resumable after an edit.
	Resumable ResumableChoice `json:"resumable,omitempty"`
	// StaysResumable is set while it has an open attempt that it got by being resumable.
	StaysResumable bool `json:"stays_resumable,omitempty"`
	// AssignedAs is the priority with which it got its open attempt, or nil if it has none.
	AssignedAs *Priority `json:"assigned_as,omitempty"`
	// Paused is set from a pause until the next attempt starts or the experiment ends.
	Paused *Paused `json:"paused,omitempty"`
	// Staging is nil unless it is pending and a machine has been asked to stage its files.
	Staging *Staging `json:"staging,omitempty"`
	// Pauses counts the attempts that ended as ClassPaused.
	Pauses int `json:"pauses,omitempty"`
	// Served is the run time of its ended attempts, from Version17 on.
	Served Duration `json:"served,omitempty"`
	// Spent is the part of its time limit that paused attempts have used. See LimitLeft.
	Spent Duration `json:"spent,omitempty"`
	// Discount is the GPU time that fair share has not charged because it is resumable.
	Discount Millis `json:"discount,omitempty"`
	// Lacks are the machines that lacked something it needs, each once.
	Lacks []Lack `json:"lacks,omitempty"`
	// Excused says that it was put back once because its machine was broken.
	Excused bool `json:"excused,omitempty"`
	// Halted is set while it is held because its sweep fails. The hold ends at NotBefore.
	Halted bool `json:"halted,omitempty"`
	// Hidden marks the redacted copy that a restricted view gives; the state has none.
	Hidden bool `json:"-"`
	// Training is set in the copies that AsRuns makes. TrainingNumber counts them from 1, and is 0
	// unless there are several.
	Training       *Training `json:"-"`
	TrainingNumber int       `json:"-"`
	// After it ran out of GPU memory, WholeGPU says that it shares no GPU any more, and LeastMemory how many bytes its GPUs must have.
	WholeGPU    bool   `json:"whole_gpu,omitempty"`
	LeastMemory uint64 `json:"least_memory,omitempty"`

	// WorkDir is the path at which all its attempts see their run directory; "" until one starts.
	WorkDir string `json:"work_dir,omitempty"`

	// Place is where it stands among the waiting ones of its priority, smaller first; 0 where its number puts it.
	Place int64 `json:"place,omitempty"`
	Moved Moved `json:"moved,omitempty"`

	ExitCode *int            `json:"exit_code,omitempty"`
	Class    Class           `json:"class,omitempty"`
	Message  message.Message `json:"message,omitzero"` // one sentence on how it ended, or why it is held

	// Results are what its newest attempt has told of itself; nil until it has.
	Results *Results `json:"results,omitempty"`
	// Invalid is that of the newest attempt that has started. Its results then count nowhere.
	Invalid message.Message `json:"invalid,omitzero"`
	// Earlier are the metrics of the attempts before, for one that goes on from them when their files are gone.
	Earlier *Results `json:"earlier,omitempty"`
	// Received holds the parameters that its program was seen to receive; see spec.DecodeReceived.
	// As one string, it takes a fraction of the memory that a list would.
	Received string `json:"received,omitempty"`
	// Trial is nil unless its search has compared it with the other trials.
	Trial *Trial `json:"trial,omitempty"`

	// DiskBytes is how much the files of all its attempts take, without copies on other machines; 0 until that is known.
	DiskBytes uint64 `json:"disk_bytes,omitempty"`
	// FilesDeleted is nil while it may have files.
	FilesDeleted *FilesDeleted `json:"files_deleted,omitempty"`
	// CheckpointsDeleted describes the last DeleteCheckpoints that named it, or is nil.
	CheckpointsDeleted *FilesDeleted `json:"checkpoints_deleted,omitempty"`
	// UntaggedAt is when the tag was taken off that had kept its files.
	UntaggedAt time.Time `json:"untagged_at,omitzero"`
	// ArrivedAt is when it was moved to its project, or zero if it was submitted there.
	ArrivedAt time.Time `json:"arrived_at,omitzero"`

	CreatedAt time.Time `json:"created_at"`
	// QueuedAt is since when it is in the queue for its next start; zero while it is not.
	QueuedAt  time.Time `json:"queued_at,omitzero"`
	StartedAt time.Time `json:"started_at,omitzero"`
	EndedAt   time.Time `json:"ended_at,omitzero"`

	// EndIndex is the log index of its last end, also after it was sent back; 0 if it had none, or before state version 6.
	EndIndex uint64 `json:"end_index,omitempty"`

	// ModifyIndex is the log index of the last change, unique to the entry; lists of changes are read by it.
	ModifyIndex uint64 `json:"modify_index"`
}

// AttemptState is where an attempt stands.
type AttemptState string

// An attempt is assigned by the leader, started by its node, then ended with a class. Only assigned and started are open.
const (
	AttemptAssigned AttemptState = "assigned"
	AttemptStarted  AttemptState = "started"
	AttemptEnded    AttemptState = "ended"
)

// Attempt is one try of an experiment: on one node, or on several as a gang.
type Attempt struct {
	Token      Token  `json:"token"`
	Experiment uint64 `json:"experiment"`
	Number     int    `json:"number"` // 1, 2, 3 … within its experiment
	// Previous is the attempt of the same experiment before it. It follows from the others, so no snapshot has it.
	Previous Token        `json:"-"`
	Node     string       `json:"node"`           // of a gang: rank 0's
	GPUs     []string     `json:"gpus,omitempty"` // UUIDs; empty means a CPU slot; of a gang: rank 0's
	State    AttemptState `json:"state"`
	// Gang has what each machine does, in the order of ranks, when there are several; Parts gives it for one machine too.
	Gang []Part `json:"gang,omitempty"`
	// Port is the TCP port of rank 0's node at which a gang meets, known once rank 0 is ready.
	Port int `json:"port,omitempty"`
	// StoppedBy is the node on whose account a gang is stopped: whose part failed, or which is drained. Empty while all of it
	// goes on.
	StoppedBy string `json:"stopped_by,omitempty"`
	// Lease is how long it may go on without a word from the cluster before it is frozen; 0 holds for ever.
	Lease  Duration `json:"lease,omitempty"`
	BootID string   `json:"boot_id,omitempty"` // of the node when it started; of a gang: in its parts
	// RunAs is its Unix account, nil for the node's own.
	RunAs *RunAs `json:"run_as,omitempty"`
	// Resumed is the checkpoint it went on from, nil if it began anew.
	Resumed *Resumed `json:"resumed,omitempty"`
	// ResumedAt is when that checkpoint was written: the state forgets old checkpoints.
	ResumedAt time.Time `json:"resumed_at,omitzero"`
	// Anew says why it began from the start although earlier attempts have run.
	Anew message.Message `json:"anew,omitzero"`
	// Restored describes the earlier attempts' files with which it started; nil if there were none.
	Restored *Restored `json:"restored,omitempty"`
	// Takeover is nil for a first attempt, until its machine has reported it, and before Version19.
	Takeover *Takeover `json:"takeover,omitempty"`
	// Abandoned is set once a later attempt has continued an earlier one that got further.
	Abandoned bool `json:"abandoned,omitempty"`
	// Extent is how far it got. It is set at its end from Version19 on, unless it has completed.
	Extent Extent `json:"extent,omitzero"`
	// OnResume is the on_resume option whose arguments it got, from Version19 on.
	OnResume string `json:"on_resume,omitempty"`
	// Outlook is nil before its first save, and after its end.
	Outlook *Outlook `json:"outlook,omitempty"`
	// Framework names the framework of its first training, if the hooks have seen one.
	Framework string `json:"framework,omitempty"`
	// Logs holds the files of the run that its trainings print to in place of its output.
	Logs []string `json:"logs,omitempty"`
	// Clean explains why it was deliberately started without the files of earlier attempts.
	Clean message.Message `json:"clean,omitzero"`
	// Addition is nil if there is nothing to say about additional arguments.
	Addition *Addition `json:"addition,omitempty"`
	// Rejected and Caveats are as in Observe.
	Rejected message.Message   `json:"rejected,omitzero"`
	Caveats  []message.Message `json:"caveats,omitempty"`
	// Outside lists the paths on its machine's own disks, outside its run directory, that it has
	// written to. Unsaved is set if it answered a request for a checkpoint without a visible one.
	Outside []string `json:"outside,omitempty"`
	Unsaved bool     `json:"unsaved,omitempty"`
	// Left names all of its files that are only on its machines. Unlike Outside, it includes caches
	// and downloads, and has no effect on later attempts.
	Left []Left `json:"left,omitempty"`
	// Refused is as in Finish.
	Refused bool `json:"refused,omitempty"`
	// Displaced explains why it, or one of its ranks, ran at another path than Experiment.WorkDir.
	Displaced message.Message `json:"displaced,omitzero"`
	// KitCode is the code of cvlab-kit that it ran, as Node.KitCode; empty for a command of its own.
	KitCode string `json:"kit_code,omitempty"`
	// Preempting is why its node is to stop it, nothing if it is not: the experiment goes on elsewhere.
	Preempting message.Message `json:"preempting,omitzero"`
	// Pause is nil unless it has been asked to pause. PauseWithdrawnAt is when a request was last
	// withdrawn.
	Pause            *PauseRequest `json:"pause,omitempty"`
	PauseWithdrawnAt time.Time     `json:"pause_withdrawn_at,omitzero"`
	// Served and Spent are those of its experiment when it was assigned.
	Served Duration `json:"served,omitempty"`
	Spent  Duration `json:"spent,omitempty"`
	// Verdict and Evidence are as in ReportResume.
	Verdict  Verdict         `json:"verdict,omitempty"`
	Evidence message.Message `json:"evidence,omitzero"`
	// Written is as in Finish, for all its machines.
	Written []Written `json:"written,omitempty"`
	// Borrowed and Overtook are as in Assign.
	Borrowed bool `json:"borrowed,omitempty"`
	Overtook bool `json:"overtook,omitempty"`
	// High and Discounted specify that fair share charges it at HighRate and at ResumableRate.
	// Proven is set if it has published a checkpoint, or its program was seen to resume.
	High       bool `json:"high,omitempty"`
	Discounted bool `json:"discounted,omitempty"`
	Proven     bool `json:"proven,omitempty"`
	// Backfill says why it was let onto slots that were kept for another experiment.
	Backfill Backfill `json:"backfill,omitempty"`
	// Share is how many bytes of its GPU's memory it may use while it has neighbours there; 0 when the GPU is its own.
	Share uint64 `json:"share,omitempty"`
	// Pace is nil until it has reported progress, and after its end unless another attempt may continue it.
	Pace *Pace `json:"pace,omitempty"`
	// Lacks says that it never started, because its machine lacks something.
	Lacks bool `json:"lacks,omitempty"`
	// Fault is set if one of its machines caused it to fail.
	Fault bool `json:"fault,omitempty"`
	// Mismatch is set if its environment did not suit one of its machines.
	Mismatch bool `json:"mismatch,omitempty"`
	// Invalid is as in Observe. An attempt that continues an invalid one inherits it.
	Invalid message.Message `json:"invalid,omitzero"`
	// Missing is as in Finish.
	Missing string `json:"missing,omitempty"`
	// Unlisted is the reason of a ReportUnlisted.
	Unlisted message.Message `json:"unlisted,omitzero"`
	// Adopted says that the state of an earlier epoch made it, and this one took it up again.
	Adopted bool `json:"adopted,omitempty"`
	// DiskBytes is how much its files take on its machines, without copies; 0 until that is known. DiskFinal says that they were measured after its end.
	DiskBytes uint64 `json:"disk_bytes,omitempty"`
	DiskFinal bool   `json:"disk_final,omitempty"`
	// FilesDeleted says that its files are to be deleted wherever they are.
	FilesDeleted bool `json:"files_deleted,omitempty"`
	// Deleted lists the files that are to be deleted wherever they are, while the others stay.
	Deleted DeletedFiles `json:"deleted,omitempty"`
	// ReportedIdle says that its owner was told that it does not use its GPU.
	ReportedIdle bool `json:"reported_idle,omitempty"`
	// StallReported is how long it had run when its last stall was reported, or 0 if none was.
	StallReported Duration `json:"stall_reported,omitempty"`
	// Offline is the time from the last contact with a lost machine, at which its part ended, until
	// the cluster recorded that. It is 0 if the last contact is unknown.
	Offline Duration `json:"offline,omitempty"`
	// Usage is nil until it has ended, and if nothing was measured. A gang has it in its parts.
	Usage *ResourceUsage `json:"usage,omitempty"`
	// Waited is how long its experiment had waited in the queue when it started.
	Waited Millis `json:"waited,omitempty"`
	// Load is what its machine has measured of its GPUs; of a gang: in its parts.
	Load       GPULoad   `json:"load,omitzero"`
	AssignedAt time.Time `json:"assigned_at"`
	StartedAt  time.Time `json:"started_at,omitzero"` // of a gang: when its last part was ready
	EndedAt    time.Time `json:"ended_at,omitzero"`
	// EndIndex is the log index of its end; 0 before it, or before state version 6.
	EndIndex uint64          `json:"end_index,omitempty"`
	ExitCode *int            `json:"exit_code,omitempty"`
	Class    Class           `json:"class,omitempty"`
	Message  message.Message `json:"message,omitzero"`
}

// Open says whether any of its parts holds GPUs or a CPU slot.
func (a *Attempt) Open() bool { return a.State != AttemptEnded }
