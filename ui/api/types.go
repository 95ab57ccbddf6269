package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// Experiment is an experiment as every route shows it. Fields that have no value yet are null or empty, never absent.
type Experiment struct {
	ID       uint64       `json:"id"`
	Name     string       `json:"name"`
	Project  string       `json:"project"`
	User     string       `json:"user"`
	Status   fsm.Status   `json:"status"`
	Priority fsm.Priority `json:"priority"`
	// Label is what people see in place of a generated Name: the script and the parameters that
	// distinguish the run, such as "train.py lr=0.1". It is empty if the run has a name of its own.
	Label string `json:"label,omitempty"`
	// Hidden says that it is in a private project which the caller does not read: Name and Project are placeholders, and its content is empty.
	Hidden bool `json:"hidden"`
	// Reason says in one sentence why it waits, also while it is frozen in the middle of a run; empty when it does not.
	Reason string `json:"reason"`
	// Transfer is set while its datasets or its environment are being copied to a machine for it.
	Transfer *Transfer `json:"transfer,omitempty"`
	// ExpectedStart is when a pending experiment starts or a paused one continues. ExpectedEnd is
	// when a running one ends. Each is null if unknown, as for a stalled run or an offline machine.
	ExpectedStart *Estimate `json:"expected_start"`
	ExpectedEnd   *Estimate `json:"expected_end"`
	// LoaderWait is set while a running experiment's GPU is underused because it waits for data.
	LoaderWait *LoaderWait `json:"loader_wait,omitempty"`
	// Paused is set while time-slicing has paused the experiment. Its Status is then pending.
	// Pausing is set while a running experiment is to be paused after its next checkpoint.
	Paused  *Pause `json:"paused"`
	Pausing *Pause `json:"pausing"`
	// Pauses is the number of its attempts that ended with a pause.
	Pauses int `json:"pauses"`
	// Sweep is the number of the first experiment of its submission; null when it was submitted alone.
	Sweep  *uint64 `json:"sweep"`
	Params Params  `json:"params"`
	// SortValue is the value of KEY, as text, in a list that is sorted by params.KEY.
	SortValue string `json:"sort_value,omitempty"`
	// StoppedEarly says that its search has stopped it because it fell behind. Its Status is cancelled, Message says why, and a retry continues it.
	StoppedEarly bool `json:"stopped_early"`
	// Node is the name of the node of its newest attempt while that runs or after the end; NodeID its ID.
	Node   string `json:"node"`
	NodeID string `json:"node_id"`
	// Nodes names all machines of that attempt, in the order of ranks; more than one for a gang, of which Node is rank 0's.
	Nodes []string `json:"nodes"`
	GPUs  []string `json:"gpus"` // UUIDs, of all machines
	// GPUCount is the number of GPUs that it requests, on all machines together. It is 0 for a CPU run.
	GPUCount int `json:"gpu_count,omitempty"`
	// Attempt is the number of the newest attempt, 0 before the first.
	Attempt  int       `json:"attempt"`
	Progress *Progress `json:"progress"`
	// Continues is absent unless it was submitted to continue another run.
	Continues *Continues `json:"continues,omitempty"`
	// Position is its place among those that wait, counted from 1 in the order of the planner; 0 when it does not wait.
	Position int `json:"position"`
	// Order is by what those that wait are sorted within their priority, the smallest first. It changes only with Index.
	Order int64 `json:"order"`
	// Metrics are the last and extreme values of up to MaxResults series, by name; empty when nothing was reported yet.
	// It also has those of single trainings, marked by AliasOf.
	Metrics map[string]Value `json:"metrics"`
	// Result holds all metrics at the step where the goal is best. It is null if the run has no goal
	// or no value for it.
	Result *Result `json:"result"`
	// TrainingCount is set if it has several trainings. Metrics and Result are then their means, or
	// empty unless they are repetitions.
	TrainingCount int `json:"training_count,omitempty"`
	// ErrorLine is the line of output that says best why it failed; empty when it did not fail, or said nothing.
	ErrorLine string `json:"error_line"`
	// ExitCode is that of the newest attempt, 128+n for signal n; null while there is none.
	ExitCode   *int       `json:"exit_code"`
	Class      fsm.Class  `json:"class"`
	Message    string     `json:"message"` // one sentence on how it ended, or why it is held
	Cancelling bool       `json:"cancelling"`
	Tags       []string   `json:"tags"`
	Notes      string     `json:"notes"`
	CreatedAt  time.Time  `json:"created_at"`
	StartedAt  *time.Time `json:"started_at"`
	EndedAt    *time.Time `json:"ended_at"`
	// GPUSeconds is how long its attempts held GPUs, each GPU counted; IdleGPUSeconds the part in which these did nothing, null when nobody has
	// measured that. WaitedSeconds is how long it waited in the queue for its starts. All count until now.
	GPUSeconds     Number  `json:"gpu_seconds"`
	IdleGPUSeconds *Number `json:"idle_gpu_seconds"`
	WaitedSeconds  Number  `json:"waited_seconds"`
	// DiskBytes is how much its files take, without copies on other machines; 0 until that is known.
	DiskBytes uint64 `json:"disk_bytes"`
	// FilesDeleted is null while it may have files.
	FilesDeleted *FilesDeleted `json:"files_deleted"`
	// FilesExpireAt is when its files are deleted because their keep time is over; null for never. FilesKeptFor says why they stay though the project
	// has a keep time: tag, best or imported.
	FilesExpireAt *time.Time `json:"files_expire_at"`
	FilesKeptFor  KeptFor    `json:"files_kept_for"`
	// FrozenSince is since when it stands still because its node has no word from the cluster; null when it does not.
	// Reason says so in a sentence then.
	FrozenSince *time.Time `json:"frozen_since"`
	// Index is the log index of its last change; it only grows.
	Index uint64 `json:"index"`
	Codes Codes  `json:"codes,omitzero"`
	// Restart is nil unless its newest attempt follows one that had work to continue.
	Restart *Restart `json:"restart,omitempty"`
	// Conditions lists what there is to know about it beyond its status.
	Conditions Conditions `json:"conditions,omitempty"`
}

// Stalled reports whether the experiment is running without making progress.
func (e *Experiment) Stalled() bool { return e.Conditions.Has(ConditionStalled) }

// Progress is how far a run is; Fraction is between 0 and 1.
type Progress struct {
	Epoch    int     `json:"epoch"`
	Epochs   int     `json:"epochs"`
	Fraction float64 `json:"fraction"`
	// Left is about how many seconds it still needs; null when nobody can tell. Basis says from what that was worked out.
	Left  *float64 `json:"left_s"`
	Basis string   `json:"basis"`
	// Stall is set while the run makes no progress. Left is then null.
	Stall *Stall `json:"stall,omitempty"`
	// Slow is set while the run is much slower than the other runs of its sweep.
	Slow *Slowdown `json:"slow,omitempty"`
	// LoaderWait is used only inside the server. Clients get it in Experiment, because it also
	// applies to runs whose progress is unknown.
	LoaderWait *LoaderWait `json:"-"`
	// EpochTime is the measured duration of an epoch, or 0. Clients get it in Explanation.
	EpochTime time.Duration `json:"-"`
	Codes     Codes         `json:"codes,omitzero"`
}

// Value is what a list shows of one series of a run: its last value and its extremes. Each may be null: a run may have
// written nothing but NaN.
type Value struct {
	Last Number `json:"last"`
	Min  Number `json:"min"`
	Max  Number `json:"max"`
	// Diverged is the step from which on it was NaN or infinite, and has no values; left out while it is a number.
	Diverged *Number `json:"diverged,omitempty"`
	// Split is train, validation or test. It is omitted if the names of the run's metrics imply none.
	Split string `json:"split,omitempty"`
	// AliasOf is set, to the key itself, for a metric that belongs to one of several trainings.
	AliasOf string `json:"alias_of,omitempty"`
}

// Detail is one experiment with everything that is known of it.
type Detail struct {
	Experiment
	RerunOf  *uint64   `json:"rerun_of"` // the experiment that it repeats, null for none
	Config   string    `json:"config"`   // as submitted
	Spec     Spec      `json:"spec"`
	Attempts []Attempt `json:"attempts"`
	// Checkpoints are the newest published ones, newest first.
	Checkpoints []Checkpoint `json:"checkpoints"`
	Timeline    []Moment     `json:"timeline"`
	// Tail are the last lines of output of an attempt that failed; they outlive the machine that has the rest.
	Tail string `json:"tail"`
	// Secrets are the stored secrets that it would receive now or, once started, those it received
	// that are unchanged since. The owner's own are listed only to the owner.
	Secrets []ReceivedSecret `json:"secrets"`
	// WorkDir is CVLAB_RUN_DIR of all attempts. It is absent until one has started.
	WorkDir string `json:"work_dir,omitempty"`
	// Resumable reports whether time-slicing may pause it, and why.
	Resumable Resumable `json:"resumable"`
	// IfInterrupted is set while it runs, from its first save on.
	IfInterrupted *IfInterrupted `json:"if_interrupted,omitempty"`
	// Protection is set while it runs, from its first save on. It is omitted in a cluster of one
	// machine, and if its machine does not respond.
	Protection *Protection `json:"protection,omitempty"`
	// FilesLost says which files were lost with removed machines.
	FilesLost string `json:"files_lost,omitempty"`
	// DataHistory says what earlier attempts read, if that differs from the inputs in Spec.
	DataHistory []string `json:"data_history,omitempty"`
	// NewerDatasets names the datasets whose current version a retry could switch to.
	NewerDatasets []string `json:"newer_datasets,omitempty"`
	// Like is the experiment whose code, environment and files this shell started with, if any.
	Like uint64 `json:"like,omitempty"`
	// CommandLine is the command with this experiment's values, quoted as in a shell.
	CommandLine string `json:"command_line,omitempty"`
	// Received holds the values that the program's argparse or Hydra produced, defaults included.
	Received Params `json:"received,omitempty"`
	// Mismatches are the submitted values that the program did not receive.
	Mismatches []Mismatch `json:"mismatches,omitempty"`
	// Trainings is empty unless it has several, or a script's only one did not finish.
	Trainings []Training `json:"trainings,omitempty"`
}

// Training is one of the trainings in a run, such as one seed of a loop.
type Training struct {
	// Number counts from 1.
	Number int `json:"number"`
	// Params holds what distinguishes it from the others. Label is their text, or its program.
	Params Params `json:"params"`
	Label  string `json:"label"`
	// State is running, finished, failed, killed or cut_off.
	State string `json:"state"`
	// Problem explains why it is unfinished, or why its values are unknown.
	Problem string `json:"problem,omitempty"`
	// Averaged is set if it is part of the run's mean.
	Averaged bool `json:"averaged,omitempty"`
	// Log is the file of the run that has its output, unless that is in the run's own output.
	Log    string  `json:"log,omitempty"`
	Result *Result `json:"result"`
	Codes  Codes   `json:"codes,omitzero"`
}

// Mismatch is a submitted value that a program did not receive.
type Mismatch struct {
	Key       string `json:"key"`
	Submitted string `json:"submitted"`
	// Received is what it received instead, or null if the command does not use the key.
	Received *string `json:"received"`
	Sentence string  `json:"sentence"`
	Codes    Codes   `json:"codes,omitempty"`
}

// Spec is what an experiment asks for, in words people use.
type Spec struct {
	Command   []string          `json:"command"` // exec'ed as it is; empty for cvlab-kit and for a shell line
	Shell     string            `json:"shell"`
	Device    string            `json:"device"`     // "auto", "cpu", "2 GPUs", with " on NODE" where one is named
	GPUs      int               `json:"gpus"`       // of each machine
	Nodes     int               `json:"nodes"`      // machines that run it together, 1 for most
	GPUMemory uint64            `json:"gpu_memory"` // bytes each
	Where     map[string]string `json:"where"`
	After     []uint64          `json:"after"`
	// AfterAny and AfterFailure are those after whose end, or failure, it starts; each is there only when there are any.
	AfterAny     []uint64 `json:"after_any,omitempty"`
	AfterFailure []uint64 `json:"after_failure,omitempty"`
	// Files are brought from earlier runs: where each is put, and RUN/PATH.
	Files map[string]string `json:"files,omitempty"`
	// ChosenFiles explains those of Files that cvlab selected.
	ChosenFiles []ChosenFile `json:"chosen_files,omitempty"`
	// Inputs are its datasets and environment snapshots.
	Inputs []Input `json:"inputs,omitempty"`
	// LocalData are the directories that a machine must have to run it.
	LocalData []string `json:"local_data,omitempty"`
	// InputList has everything that its command reads. Only readers of the code get its variables and
	// unregistered paths.
	InputList []ListedInput `json:"input_list,omitempty"`
	// TimeLimit is in seconds, 0 for none.
	TimeLimit     float64  `json:"time_limit_s"`
	Retries       int      `json:"retries"`
	MaxParallel   int      `json:"max_parallel"` // 0: no limit
	Env           []string `json:"env"`          // names only: values may be secrets
	Launcher      string   `json:"launcher"`
	OnContactLoss string   `json:"on_contact_loss"`
	Epochs        int      `json:"epochs"`
	Code          string   `json:"code"`
	Environment   string   `json:"environment"` // "" for the machine's default
	Image         string   `json:"image"`
	// Options are what was asked for, by the keys of the cvlab: block of a config; of env only the names.
	Options Params `json:"options"`
	Codes   Codes  `json:"codes,omitzero"`
}

// Attempt is one try of an experiment.
type Attempt struct {
	Number     int              `json:"number"`
	Token      fsm.Token        `json:"token"`
	State      fsm.AttemptState `json:"state"`
	Node       string           `json:"node"`
	NodeID     string           `json:"node_id"`
	GPUs       []string         `json:"gpus"`
	AssignedAt time.Time        `json:"assigned_at"`
	StartedAt  *time.Time       `json:"started_at"`
	EndedAt    *time.Time       `json:"ended_at"`
	ExitCode   *int             `json:"exit_code"`
	Class      fsm.Class        `json:"class"`
	// Share is the bytes that it may use of a shared GPU; 0 when it has whole GPUs.
	Share uint64 `json:"share"`
	// Backfill says why it was let onto GPUs that were kept for others: limit, forecast or stoppable; "" if it was not.
	Backfill string `json:"backfill"`
	// Resumed is the checkpoint it went on from, null if it began anew.
	Resumed *CheckpointRef `json:"resumed"`
	// Verdict is resumed if its progress continued from earlier attempts, and started_over if it did
	// not. It is omitted if that was not observed.
	Verdict string `json:"verdict,omitempty"`
	// Evidence describes the observation on which Verdict is based.
	Evidence string `json:"evidence,omitempty"`
	// Anew says why it began from the start although earlier attempts had run; "" if that is not known, or if it did not.
	Anew string `json:"anew,omitempty"`
	// Restored describes the files of earlier attempts with which it started, if any. Clean explains
	// why it was deliberately started without them. Origin is a sentence about either.
	Restored *Restored `json:"restored,omitempty"`
	Clean    string    `json:"clean,omitempty"`
	Origin   string    `json:"origin,omitempty"`
	// Takeover is omitted for a first attempt, and until it is known.
	Takeover *Takeover `json:"takeover,omitempty"`
	// Logs lists the files that its trainings print to instead of its output, oldest first.
	Logs []string `json:"logs,omitempty"`
	// Displaced explains why it ran at another path than the experiment's work_dir, if it did.
	Displaced string `json:"displaced,omitempty"`
	// KitCode is the code of cvlab-kit that it ran, as in Device; "" for a command of its own.
	KitCode  string `json:"kit_code"`
	Sentence string `json:"sentence"` // how it ended, or that it has not
	// GivenUpAt is when the cluster recorded the loss of a machine, if the attempt, or its part,
	// ended earlier, at the last contact.
	GivenUpAt *time.Time `json:"given_up_at,omitempty"`
	// FrozenSince is since when it stands still; null when it does not.
	FrozenSince *time.Time `json:"frozen_since"`
	// Parts are what each machine does of a gang, in the order of ranks; empty for an attempt on one machine.
	Parts []Part `json:"parts"`
	// Resources is absent if nothing was measured. A gang has it in its parts.
	Resources *Resources `json:"resources,omitempty"`
	// Stalled reports that the attempt stalled at some time, and so may have saved stacks.
	Stalled bool  `json:"stalled,omitempty"`
	Codes   Codes `json:"codes,omitzero"`
	// Added states what was added to its command so that it resumes, or why nothing was.
	Added string `json:"added,omitempty"`
	// Outside lists the places outside its run directory that it has written to, as MACHINE:PATH.
	Outside []string `json:"outside,omitempty"`
	// OutsideGuessed lists the places that may have been written to, where cvlab could not watch.
	OutsideGuessed []string `json:"outside_guessed,omitempty"`
	// SavesOutside is set if its checkpoints or a declared output are among Outside.
	SavesOutside bool `json:"saves_outside,omitempty"`
}

// Part is what one machine does of an attempt that several run together.
type Part struct {
	Rank      int              `json:"rank"`
	Node      string           `json:"node"`
	NodeID    string           `json:"node_id"`
	GPUs      []string         `json:"gpus"`
	State     fsm.AttemptState `json:"state"`
	StartedAt *time.Time       `json:"started_at"`
	EndedAt   *time.Time       `json:"ended_at"`
	ExitCode  *int             `json:"exit_code"`
	Class     fsm.Class        `json:"class"`
	Sentence  string           `json:"sentence"`
	Resources *Resources       `json:"resources,omitempty"`
	Codes     Codes            `json:"codes,omitzero"`
}

// Moment is one line of an experiment's timeline.
type Moment struct {
	At    time.Time `json:"at"`
	What  string    `json:"what"`
	Codes Codes     `json:"codes,omitzero"`
}

// Params are the swept values of one experiment, in the order of the config; in JSON an object.
type Params []fsm.Param

// MarshalJSON writes an object whose keys keep their order.
func (p Params) MarshalJSON() ([]byte, error) {
	var b bytes.Buffer
	b.WriteByte('{')
	for i, v := range p {
		if i > 0 {
			b.WriteByte(',')
		}
		key, err := json.Marshal(v.Key)
		if err != nil {
			return nil, fmt.Errorf("encode parameter %q: %w", v.Key, err)
		}
		b.Write(key)
		b.WriteByte(':')
		b.Write(v.Value)
	}
	b.WriteByte('}')
	return b.Bytes(), nil
}

// UnmarshalJSON reads an object and keeps the order of its keys.
func (p *Params) UnmarshalJSON(data []byte) error {
	d := json.NewDecoder(bytes.NewReader(data))
	if t, err := d.Token(); err != nil {
		return fmt.Errorf("decode parameters: %w", err)
	} else if t != json.Delim('{') {
		return errors.New("decode parameters: want an object")
	}
	*p = Params{}
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return fmt.Errorf("decode parameters: %w", err)
		}
		name, _ := key.(string)
		var value json.RawMessage
		if err := d.Decode(&value); err != nil {
			return fmt.Errorf("decode parameter %q: %w", name, err)
		}
		*p = append(*p, fsm.Param{Key: name, Value: value})
	}
	return nil
}

// AddRequest is the body of POST /api/queue/add and /api/queue/preview. Either Config or Command is needed; what is set
// here wins over the same thing in the config.
type AddRequest spec.Request

// Added is the answer to an AddRequest. A preview has no Experiments but says what would be made.
type Added struct {
	Experiments []Experiment `json:"experiments"`
	// Sweep is the number of the first, by which GET /api/queue?sweep=N lists all: of several experiments, or of a config with lists. Null for others.
	Sweep *uint64 `json:"sweep"`
	// Job is the first in the shape of cvlab-kit, whose scripts read job.experiment_uid.
	Job      *UpstreamJob `json:"job,omitempty"`
	Warnings []Problem    `json:"warnings,omitempty"`
	// Secrets are the stored secrets that the experiments would receive if they started now.
	Secrets []ReceivedSecret `json:"secrets"`
	// Filled lists the settings that cvlab-kit requires and that were added to the config, such as
	// "metric: accuracy". Supplied lists the components that come from PyTorch or torchvision.
	Filled   []string `json:"filled,omitempty"`
	Supplied []string `json:"supplied,omitempty"`
	// ChosenFiles are the files that cvlab selected from earlier runs.
	ChosenFiles []ChosenFile `json:"chosen_files,omitempty"`
	// Inputs are the datasets and environment snapshots that the experiments get.
	Inputs []Input `json:"inputs,omitempty"`
	// Index is the log index of the submission (header X-Cvlab-Index).
	Index uint64 `json:"-"`
	// Snapshot is the scan that an environment of the form MACHINE:DIRECTORY has caused.
	Snapshot *Scan `json:"snapshot,omitempty"`
}

// Preview says what an AddRequest would make; nothing is stored.
type Preview struct {
	Count   int    `json:"count"`
	Name    string `json:"name"`
	Project string `json:"project"`
	// Experiments shows the first ones, without numbers. Of a search without a seed, their values are examples.
	Experiments []PreviewItem `json:"experiments"`
	Search      *Search       `json:"search"` // null for a grid
	Spec        Spec          `json:"spec"`
	Warnings    []Problem     `json:"warnings"`
	// Secrets are the stored secrets that the experiments would receive if they started now.
	Secrets []ReceivedSecret `json:"secrets"`
	// Mistake says why none of it can ever start; it is there only then.
	Mistake *Problem `json:"mistake,omitempty"`
	// Doubts are the warnings that a user should confirm before submitting.
	Doubts []Problem `json:"doubts,omitempty"`
	// Fits says what would start at once; null when nobody could tell just now.
	Fits *Fits `json:"fits"`
	// Proposal is the config with what its agent asks for and it does not have; null when nothing is missing, or nobody can tell.
	Proposal *Proposal `json:"proposal"`
	// Filled lists the settings that cvlab-kit requires and that were added to the config, such as
	// "metric: accuracy". Supplied lists the components that come from PyTorch or torchvision.
	Filled   []string `json:"filled,omitempty"`
	Supplied []string `json:"supplied,omitempty"`
	// HydraSweep is the config with the Hydra multirun of its command as a sweep, if it has one.
	HydraSweep *Proposal `json:"hydra_sweep,omitempty"`
}

// Proposal is a config that was completed. What Set said is in it.
type Proposal struct {
	Config string `json:"config"`
	// Changes are the settings that were added or replaced, such as "metric: accuracy".
	Changes []string `json:"changes"`
}

// Fits is what would become of a submission that was made now.
type Fits struct {
	// Now is how many of it would start at once; On says where.
	Now int     `json:"now"`
	On  []FitOn `json:"on"`
	// Waiting is what the rest waits for, in one sentence; empty when all would start.
	Waiting string `json:"waiting"`
	// ExpectedStart is when the first experiment that has to wait would start. It is null if that is
	// unknown, or if all start at once.
	ExpectedStart *Estimate `json:"expected_start"`
	// Backfilled says that some would start on GPUs that are kept for others.
	Backfilled bool  `json:"backfilled"`
	Codes      Codes `json:"codes,omitzero"`
}

// FitOn is a node that would take some of a submission at once.
type FitOn struct {
	Node  string `json:"node"` // ID
	Name  string `json:"name"`
	Count int    `json:"count"` // experiments
	GPUs  []int  `json:"gpus"`  // indexes, in the order of use; empty for CPU slots
}

// PreviewItem is one experiment that would be made.
type PreviewItem struct {
	Ordinal int    `json:"ordinal"` // from 0
	Params  Params `json:"params"`
	// Config is the text that would be handed on; Command what would be started, empty where cvlab-kit runs.
	Config  string   `json:"config"`
	Command []string `json:"command"`
}
