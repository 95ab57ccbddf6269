package fsm

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Spec is what one submission asks for, shared by all experiments of its batch. Package fsm/spec makes it from the text
// of a config; the state machine stores it and reads only what scheduling and retries need.
type Spec struct {
	// Config is the submitted text, comments and tags kept; empty when a bare command was submitted.
	Config string `json:"config,omitempty"`
	// Command is exec'ed without a shell. Shell is handed to "sh -c". At most one is set; with neither, cvlab-kit runs.
	Command []string `json:"command,omitempty"`
	Shell   string   `json:"shell,omitempty"`

	Name     string   `json:"name,omitempty"`
	Project  string   `json:"project"`
	Priority Priority `json:"priority"`
	// Epochs is the config's own figure for the progress bar; 0 when it has none.
	Epochs int `json:"epochs,omitempty"`

	Device Device `json:"device"`
	// CPUs and Memory are the cores and the bytes of host memory that it reserves on each of its
	// machines, or 0 for none. Memory is also its limit.
	CPUs   int    `json:"cpus,omitempty" since:"17"`
	Memory uint64 `json:"memory,omitempty" since:"17"`
	// Where are labels and GPU name ("gpu") a node must have.
	Where map[string]string `json:"where,omitempty"`

	TimeLimit     Duration          `json:"time_limit,omitempty"`
	Retries       int               `json:"retries,omitempty"`
	After         []uint64          `json:"after,omitempty"`                   // start when these have completed
	AfterAny      []uint64          `json:"after_any,omitempty" since:"3"`     // when these have ended, however
	AfterFailure  []uint64          `json:"after_failure,omitempty" since:"3"` // when these have failed
	MaxParallel   int               `json:"max_parallel,omitempty"`
	Env           map[string]string `json:"env,omitempty"`
	Launcher      string            `json:"launcher,omitempty"`        // "none" or "torchrun"
	OnContactLoss string            `json:"on_contact_loss,omitempty"` // "freeze", "kill" or "keep"
	// Lease is LeaseHold, a duration as time.Duration writes it, or "" for what the cluster has.
	Lease  string   `json:"lease,omitempty"`
	Notify []string `json:"notify,omitempty"`
	// NotifyOn are the events that Notify is told of; none are all.
	NotifyOn []Event `json:"notify_on,omitempty" since:"5"`
	// Followed says that its owner looked on when it was submitted.
	Followed bool `json:"followed,omitempty" since:"5"`
	// Interactive says that a person works in it at a terminal. It has one attempt: what they have typed cannot be repeated.
	Interactive bool `json:"interactive,omitempty" since:"6"`
	// IdleLimit is how long nothing may happen in an interactive experiment before it ends.
	IdleLimit Duration `json:"idle_limit,omitempty" since:"6"`
	// Preemptible lets it use GPUs that are kept for others, and be stopped after a checkpoint when they are needed.
	Preemptible bool `json:"preemptible,omitempty" since:"7"`
	// Resume is ResumeInPlace, ResumeClean, or "" for the default.
	Resume string `json:"resume,omitempty" since:"17"`
	// OnResume holds the arguments that later attempts get, quoted as in a shell, or OnResumeNone.
	OnResume string `json:"on_resume,omitempty" since:"18"`
	// Fingerprint is equal for submissions with the same project, script content and option names.
	// It is empty if the content is unknown.
	Fingerprint string `json:"fingerprint,omitempty" since:"18"`
	// TTY is set if a batch run needs a terminal.
	TTY bool `json:"tty,omitempty" since:"18"`
	// KitCopy is set if Code and Environment come from CopyKit.
	KitCopy bool `json:"kit_copy,omitempty" since:"18"`
	// Resumable specifies whether it may be paused after a checkpoint. If it is nil, that depends on
	// whether its program has been seen to resume.
	Resumable *bool `json:"resumable,omitempty" since:"17"`
	// OnStall is StallRestart, or "" to only report a stall.
	OnStall string `json:"on_stall,omitempty" since:"17"`
	// CopyWithin is the submitted value of CopyBound, or nil for the default.
	CopyWithin *Duration `json:"copy_within,omitempty" since:"19"`
	// Code names a shipped snapshot of the working tree; empty without one.
	Code string `json:"code,omitempty"`
	// BorrowedCode is set if Code is another user's. The run gets it without that user's credentials.
	BorrowedCode bool `json:"borrowed_code,omitempty" since:"20"`
	// CodeBytes is the space that a copy of the shipped code occupies, and CodeShared the part that
	// it has in common with the user's previous snapshot.
	CodeBytes  uint64 `json:"code_bytes,omitempty" since:"17"`
	CodeShared uint64 `json:"code_shared,omitempty" since:"17"`
	// Environment is the Python environment that a command runs in: its directory, a name that machines know, EnvironmentNone, or "" for the
	// machine's default.
	Environment string `json:"environment,omitempty" since:"3"`
	// ActiveEnvironments are the directories of the environments that were active at submission,
	// outermost first. A machine activates those that it has, below Environment.
	ActiveEnvironments []string `json:"active_environments,omitempty" since:"17"`
	// Exported holds variables of the submitter's terminal. Unlike Env, which overrides them, they
	// have no placeholders, and a PATH among them extends the machine's.
	Exported map[string]string `json:"exported,omitempty" since:"18"`
	// Unstartable is set if no machine had the environment or the program at submission.
	Unstartable bool `json:"unstartable,omitempty" since:"18"`
	// Script is the text of a script to run. Command then holds its name and arguments.
	Script string `json:"script,omitempty" since:"17"`
	// Stdin is the command's standard input.
	Stdin string `json:"stdin,omitempty" since:"17"`
	// Sbatch provides the run with srun, scontrol and Slurm's variables.
	Sbatch bool `json:"sbatch,omitempty" since:"17"`
	// Image is a container image that a command runs in; empty without one.
	Image string `json:"image,omitempty" since:"3"`
	// Files are files of earlier runs that are brought to where it starts.
	Files []EarlierFile `json:"files,omitempty" since:"3"`
	// Inputs are the datasets and environment snapshots that follow the run to its machine.
	Inputs []Input `json:"inputs,omitempty" since:"17"`
	// LocalData are the absolute paths of unregistered data directories. Only machines that have
	// them may run the experiment.
	LocalData []string `json:"local_data,omitempty" since:"17"`
	// Places maps each directory of LocalData that a dataset may replace later to the path by which
	// the run reaches it.
	Places map[string]string `json:"places,omitempty" since:"18"`
	// BuildsOn are the runs that the original of a rerun came after. It starts with their data too.
	BuildsOn []uint64 `json:"builds_on,omitempty" since:"20"`
	// Terminal is nil unless the command line has submitted the spec.
	Terminal *Terminal `json:"terminal,omitempty" since:"20"`
	// Unused lists the keys that the request set, but that the program does not receive.
	Unused []string `json:"unused,omitempty" since:"18"`
	// ReadsConfig is set if the shipped code refers to the config file, although the command does not.
	ReadsConfig bool `json:"reads_config,omitempty" since:"18"`
	// Rerun is the experiment that this one repeats; 0 for none.
	Rerun uint64 `json:"rerun,omitempty"`
	// Like is the experiment with whose files an interactive run starts; 0 for none.
	Like uint64 `json:"like,omitempty" since:"17"`
	// Continues is the last attempt of the ended experiment that this one continues, or zero.
	Continues Token `json:"continues,omitzero" since:"19"`

	// Axes are the swept keys in document order; the last one turns fastest. Empty means one experiment.
	Axes []Axis `json:"axes,omitempty"`
	// Search is nil for a grid. A search has no axes.
	Search *Search `json:"search,omitempty" since:"8"`
}

// EarlierFile is a file, or a directory with all that is in it, that an earlier run has written.
type EarlierFile struct {
	// Name is where it is put, a path below the directory in which the program starts.
	Name       string `json:"name"`
	Experiment uint64 `json:"experiment"`
	Path       string `json:"path"` // below that run's directory
	// Attempt is the number of the attempt whose version is meant, or 0 for the newest.
	Attempt int `json:"attempt,omitempty" since:"18"`
	// Reason explains how Experiment and Path were chosen, unless the user spelled them out.
	Reason message.Message `json:"reason,omitzero" since:"17"`

	// Deferred is set until ChooseFiles has replaced the source, as the user wrote it, by a file.
	Deferred bool `json:"deferred,omitempty" since:"19"`
	// BestRun requests the best run of Experiment's sweep, and the others a checkpoint of the run.
	// They are stored only with Deferred.
	BestRun        bool `json:"best_run,omitempty" since:"19"`
	BestCheckpoint bool `json:"best_checkpoint,omitempty" since:"19"`
	LastCheckpoint bool `json:"last_checkpoint,omitempty" since:"19"`
	// Training is the number of the training whose checkpoint it is, if the run has several, or 0.
	Training int `json:"training,omitempty" since:"19"`
}

// Criterion is what a checkpoint was chosen for.
type Criterion string

// Values of Criterion, as in the sources RUN:best and RUN:last.
const (
	CriterionBest Criterion = "best"
	CriterionLast Criterion = "last"
)

// criteria decodes the reasons that package pick gives.
var criteria = message.Causes[Criterion]{
	"pick.named_last":      CriterionLast,
	"pick.highest_number":  CriterionLast,
	"pick.named_best":      CriterionBest,
	"pick.trainer":         CriterionBest,
	"pick.only_checkpoint": CriterionBest,
	"pick.at_end":          CriterionBest,
	"pick.at_epoch":        CriterionBest,
	"pick.at_equal":        CriterionBest,
	"pick.at_step":         CriterionBest,
}

// Criterion decodes Reason. It returns "" for a file that the user has named.
func (f EarlierFile) Criterion() (found Criterion) {
	f.Reason.Rewrite(func(m message.Message) message.Message {
		found = cmp.Or(criteria.Of(m), found)
		return m
	})
	return found
}

// Axis is one swept key of a config.
type Axis struct {
	// Key is the dotted path in the config, such as "optimizer.lr".
	Key string `json:"key"`
	// Values are shown to people and stored as the experiment's params; JSON, one per value. The text that is written
	// into the config handed on comes from the config itself.
	Values []json.RawMessage `json:"values"`
}

// EnvironmentNone as Spec.Environment means: in none.
const EnvironmentNone = "none"

// CodeTime is the modification time of shipped code and of files from other experiments. It is the
// same in every attempt, so that inherited build products stay newer than their sources. Releases
// without an input manifest recognize inputs by it.
func CodeTime() time.Time { return time.Unix(1_000_000_000, 0) }

// codeMark, in nanoseconds, tells a shipped file that keeps its own time from a result.
const codeMark = 1001

// CodeTimeAt is CodeTime for a file that keeps its own time, in seconds since 1970.
func CodeTimeAt(seconds int64) time.Time { return time.Unix(seconds, codeMark) }

// IsCodeTime reports whether t is a result of CodeTime or CodeTimeAt.
func IsCodeTime(t time.Time) bool { return t.Equal(CodeTime()) || t.Nanosecond() == codeMark }

// NeedsKit says whether the experiment runs by cvlab-kit, so that its node must have it.
func (s *Spec) NeedsKit() bool { return len(s.Command) == 0 && s.Shell == "" }

// DefaultCopyBound is the CopyBound of an experiment that specifies none.
const DefaultCopyBound = 10 * time.Minute

// CopyBound returns the time within which a large save, or a newer one, is copied to another
// machine. Zero means that every save is copied at once. That is the default on several machines,
// whose copies would otherwise have the shards of different saves.
func (s *Spec) CopyBound() time.Duration {
	switch {
	case s.CopyWithin != nil:
		return time.Duration(*s.CopyWithin)
	case s.Device.Nodes > 1:
		return 0
	}
	return DefaultCopyBound
}

// Count is the number of experiments the spec stands for: the product of its axes' lengths, or the trials of its search.
func (s *Spec) Count() int {
	if s.Search != nil {
		return s.Search.Trials
	}
	n := 1
	for _, a := range s.Axes {
		n *= len(a.Values)
	}
	return n
}

// Choice gives the index into each axis for the experiment with the given ordinal (0-based), the last axis turning
// fastest, which is the order in which cvlab-kit expands a grid.
func (s *Spec) Choice(ordinal int) []int {
	pick := make([]int, len(s.Axes))
	for i := len(s.Axes) - 1; i >= 0; i-- {
		n := len(s.Axes[i].Values)
		pick[i] = ordinal % n
		ordinal /= n
	}
	return pick
}

// Param is one swept key with the value that one experiment has.
type Param struct {
	Key   string          `json:"key"`
	Value json.RawMessage `json:"value"`
}

// Params gives the swept values of the experiment with the given ordinal (0-based), in document order. A trial has none before it is Chosen.
func (s *Spec) Params(ordinal int) []Param {
	if s.Search != nil {
		return s.Search.params(ordinal)
	}
	var params []Param
	for i, v := range s.Choice(ordinal) {
		params = append(params, Param{Key: s.Axes[i].Key, Value: s.Axes[i].Values[v]})
	}
	return params
}

// DeviceKind says what sort of slot an experiment needs.
type DeviceKind string

// The kinds of slot.
const (
	// DeviceAuto is one GPU anywhere, or a CPU slot when no node of the cluster has a GPU.
	DeviceAuto DeviceKind = "auto"
	// DeviceGPU is Device.Count GPUs of one node.
	DeviceGPU DeviceKind = "gpu"
	// DeviceCPU is one CPU slot.
	DeviceCPU DeviceKind = "cpu"
)

// Device is the slot an experiment needs.
type Device struct {
	Kind DeviceKind `json:"kind"`
	// Count is the number of GPUs of one node, of each in a gang; 1 for auto, 0 for cpu.
	Count int `json:"count,omitempty"`
	// Nodes is how many machines give such a slot each, as a gang: all start or none. 0 and 1 are one machine; at most
	// MaxGang.
	Nodes int `json:"nodes,omitempty"`
	// Node is the name or ID of the only node it may run on; empty means anywhere.
	Node string `json:"node,omitempty"`
	// Indexes are the GPU indexes asked for; honoured only together with Node.
	Indexes []int `json:"indexes,omitempty"`
	// Memory is the free memory each GPU must have, in bytes.
	Memory uint64 `json:"memory,omitempty"`
}

// Duration is a time.Duration that is written as text such as "12h0m0s".
type Duration time.Duration

// MarshalText writes the duration as time.Duration does.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText reads what time.ParseDuration reads.
func (d *Duration) UnmarshalText(text []byte) error {
	v, err := time.ParseDuration(string(text))
	if err != nil {
		return fmt.Errorf("parse duration: %w", err)
	}
	*d = Duration(v)
	return nil
}

// Priority orders waiting experiments; a greater one goes first.
type Priority int

// The priorities, as users write them: low, normal, high, urgent.
const (
	Low Priority = iota - 1
	Normal
	High
	Urgent
)

// String gives the word users write.
func (p Priority) String() string {
	switch p {
	case Low:
		return "low"
	case Normal:
		return "normal"
	case High:
		return "high"
	case Urgent:
		return "urgent"
	}
	return fmt.Sprintf("priority(%d)", int(p))
}

// MarshalText gives the word users write.
func (p Priority) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText reads the word users write.
func (p *Priority) UnmarshalText(text []byte) error {
	v, err := ParsePriority(string(text))
	if err != nil {
		return err
	}
	*p = v
	return nil
}

// Priorities lists all of them, the lowest first.
func Priorities() []Priority { return []Priority{Low, Normal, High, Urgent} }

// ParsePriority reads low, normal, high or urgent; "" is normal.
func ParsePriority(s string) (Priority, error) {
	switch s {
	case "low":
		return Low, nil
	case "", "normal":
		return Normal, nil
	case "high":
		return High, nil
	case "urgent":
		return Urgent, nil
	}
	return Normal, fmt.Errorf("priority %q is not one of low, normal, high, urgent", s)
}
