package spec

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// Request is a submission: the body of POST /api/queue/add, which "cvlab run" sends. Its fields
// override the config. A new option needs a field here, a row in Options, and a description,
// option.KEY, in the message catalog.
type Request struct {
	// Config is YAML text. Command is run verbatim, without a shell. One of them must be set.
	Config  string   `json:"config,omitempty"`
	Command []string `json:"command,omitempty"`
	// Key makes the request idempotent. It is equivalent to the Idempotency-Key header.
	Key string `json:"key,omitempty"`
	// Ask is set by a client that can prompt the user. It is sent as a header.
	Ask string `json:"-"`
	// Followed is set if a user watches the run until it ends. It is also sent as a header.
	Followed bool `json:"-"`
	// Code is the digest of a shipped code snapshot.
	Code string `json:"code,omitempty"`
	// Continue makes a rerun or a clone resume from the files of its original.
	Continue bool `json:"continue,omitempty"`
	// Terminal lists the inputs that the command line has found. A rerun without it keeps the
	// original's.
	Terminal *fsm.Terminal `json:"terminal,omitempty"`

	// Each option has the same name in JSON, in the cvlab: block and, with dashes, as a flag. An
	// empty value defers to the config.
	Name      string            `json:"name,omitempty"`
	Project   string            `json:"project,omitempty"`
	Priority  string            `json:"priority,omitempty"`
	Device    string            `json:"device,omitempty"` // "any" also unpins a rerun
	GPUs      *int              `json:"gpus,omitempty"`
	GPUMemory string            `json:"gpu_memory,omitempty"`
	CPUs      *int              `json:"cpus,omitempty"`
	Memory    string            `json:"memory,omitempty"`
	Nodes     int               `json:"nodes,omitempty"`
	Where     map[string]string `json:"where,omitempty"`
	Set       []string          `json:"set,omitempty"`    // "key=value"
	Search    []string          `json:"search,omitempty"` // "key=value" under cvlab.search
	Env       map[string]string `json:"env,omitempty"`
	// {"init.pt": "17/checkpoints/latest.pt"}.
	Files         map[string]string `json:"files,omitempty"`
	After         []uint64          `json:"after,omitempty"`
	AfterAny      []uint64          `json:"after_any,omitempty"`
	AfterFailure  []uint64          `json:"after_failure,omitempty"`
	Hold          bool              `json:"hold,omitempty"`
	TimeLimit     Duration          `json:"time_limit,omitempty"`
	Preemptible   bool              `json:"preemptible,omitempty"`
	Resumable     *bool             `json:"resumable,omitempty"`
	Retries       *int              `json:"retries,omitempty"`
	Resume        string            `json:"resume,omitempty"`
	OnResume      string            `json:"on_resume,omitempty"`
	MaxParallel   int               `json:"max_parallel,omitempty"`
	Environment   string            `json:"environment,omitempty"`
	Image         string            `json:"image,omitempty"`
	Launcher      string            `json:"launcher,omitempty"`
	Interactive   bool              `json:"interactive,omitempty"`
	TTY           bool              `json:"tty,omitempty"`
	IdleLimit     Duration          `json:"idle_limit,omitempty"`
	OnContactLoss string            `json:"on_contact_loss,omitempty"`
	OnStall       string            `json:"on_stall,omitempty"`
	Lease         string            `json:"lease,omitempty"`
	CopyWithin    *Duration         `json:"copy_within,omitempty"`
	Notify        []string          `json:"notify,omitempty"`
	NotifyOn      []string          `json:"notify_on,omitempty"`

	// HydraSweep makes a sweep of the Hydra multirun in the command.
	HydraSweep bool `json:"hydra_sweep,omitempty"`

	// Script is the text of a script to run. Command, if set, holds its name and arguments.
	Script             string   `json:"script,omitempty"`
	Sbatch             bool     `json:"sbatch,omitempty"`
	Stdin              string   `json:"stdin,omitempty"`
	ActiveEnvironments []string `json:"active_environments,omitempty"`
	// Exported holds variables of the caller's terminal, verbatim.
	Exported map[string]string `json:"exported,omitempty"`

	// Datasets are of the form [OWNER/]NAME[@VERSION][:SUBDIR][=PATH].
	Datasets []string `json:"datasets,omitempty"`
	// LocalData are absolute directories that a machine must have, or NoLocalData.
	LocalData []string `json:"local_data,omitempty"`
	// EnvironmentSnapshots are the trees of the caller's snapshots, from POST /api/environments.
	EnvironmentSnapshots []string `json:"environment_snapshots,omitempty"`
}

// Option describes one submission option.
type Option struct {
	// Key is the option's name in a config's cvlab: block, in a Request and in API responses.
	Key string
	// Config is the option's config key, such as cvlab.gpus, or "" if only a request can set it.
	Config string
	// Flag is the flag of "cvlab run", or "" if it has none.
	Flag string
	// Values describes the accepted values.
	Values message.Message

	field int // field index in Request; -1 for none
	read  func(b *block, v *yamldoc.Value) error
	asked func(s *fsm.Spec) any // its value in a stored spec, in config form
}

// Options returns the table of all options, in documentation order.
func Options() []Option { return options() }

var options = sync.OnceValue(func() []Option {
	return []Option{
		option("command", readCommand, nil, message.New("config.hint_command")),
		stored("script", func(s *fsm.Spec) *string { return &s.Script }, readText, message.New("sbatch.hint_text")),
		stored("sbatch", func(s *fsm.Spec) *bool { return &s.Sbatch }, readBool, message.New("config.hint_sweep")),
		stored("stdin", func(s *fsm.Spec) *string { return &s.Stdin }, readText, message.New("sbatch.hint_text")),
		stored("priority", func(s *fsm.Spec) *fsm.Priority { return &s.Priority }, readPriority, message.New("config.hint_priority")),
		option("gpus", readGPUs, askedGPUs, message.New("config.hint_gpus", "max", MaxGPUs)),
		option("gpu_memory", readMemory, askedMemory, message.New("config.hint_gpu_memory")),
		option("cpus", readCPUs, func(s *fsm.Spec) any { return s.CPUs }, message.New("config.hint_cpus", "max", MaxCPUs)),
		option("memory", readHostMemory, askedHostMemory, message.New("config.hint_memory")),
		number("nodes", func(s *fsm.Spec) *int { return &s.Device.Nodes }, 1, fsm.MaxGang),
		elsewhere(deviceKey, option("device", readDevice, nil, message.New("config.hint_device"))),
		option("where", readWhere, func(s *fsm.Spec) any { return s.Where }, message.New("config.hint_where")),
		option("time_limit", readTimeLimit, askedTimeLimit, message.New("config.hint_time_limit")),
		stored("preemptible", func(s *fsm.Spec) *bool { return &s.Preemptible }, readBool, message.New("config.hint_sweep")),
		stored("resumable", func(s *fsm.Spec) **bool { return &s.Resumable }, readResumable, message.New("config.hint_resumable")),
		number("retries", func(s *fsm.Spec) *int { return &s.Retries }, 0, MaxRetries),
		stored("resume", func(s *fsm.Spec) *string { return &s.Resume }, oneOf(fsm.ResumeInPlace, fsm.ResumeClean), message.New("resume.hint_option")),
		stored("on_resume", func(s *fsm.Spec) *string { return &s.OnResume }, readOnResume, message.New("resume.hint_on_resume", "example", fsm.UsualOnResume)),
		number("max_parallel", func(s *fsm.Spec) *int { return &s.MaxParallel }, 1, MaxSweep),
		stored("after", func(s *fsm.Spec) *[]uint64 { return &s.After }, readAfter, message.New("config.hint_after")),
		stored("after_any", func(s *fsm.Spec) *[]uint64 { return &s.AfterAny }, readAfter, message.New("config.hint_after")),
		stored("after_failure", func(s *fsm.Spec) *[]uint64 { return &s.AfterFailure }, readAfter, message.New("config.hint_after")),
		elsewhere("", option("hold", nil, nil, message.Message{})),
		option("env", readEnv, askedEnv, message.New("config.hint_env")),
		elsewhere("", stored("exported", func(s *fsm.Spec) *map[string]string { return &s.Exported }, readExported, message.New("config.hint_env"))),
		option("files", readFiles, func(s *fsm.Spec) any { return FilesOf(s) }, message.New("config.hint_files")),
		option("datasets", readDatasets, askedDatasets, message.New("input.hint_datasets")),
		option("local_data", readLocalData, func(s *fsm.Spec) any { return s.LocalData }, message.New("input.hint_local_data")),
		elsewhere("", stored("code", func(s *fsm.Spec) *string { return &s.Code }, readCode, message.Message{})),
		stored("environment", func(s *fsm.Spec) *string { return &s.Environment }, readWord, message.New("config.hint_environment")),
		stored("active_environments", func(s *fsm.Spec) *[]string { return &s.ActiveEnvironments }, readEnvironments, message.New("sbatch.hint_environments")),
		elsewhere("", option("environment_snapshots", nil, nil, message.Message{})),
		stored("image", func(s *fsm.Spec) *string { return &s.Image }, readWord, message.New("config.hint_image")),
		stored("launcher", func(s *fsm.Spec) *string { return &s.Launcher }, oneOf("none", "torchrun"), message.New("config.hint_launcher")),
		stored("interactive", func(s *fsm.Spec) *bool { return &s.Interactive }, readBool, message.New("config.hint_sweep")),
		stored("tty", func(s *fsm.Spec) *bool { return &s.TTY }, readBool, message.New("config.hint_sweep")),
		option("idle_limit", readIdleLimit, askedIdleLimit, message.New("config.hint_time_limit")),
		stored("on_contact_loss", func(s *fsm.Spec) *string { return &s.OnContactLoss }, oneOf("freeze", "kill", "keep"), message.New("config.hint_on_contact_loss")),
		stored("on_stall", func(s *fsm.Spec) *string { return &s.OnStall }, readOnStall, message.New("config.hint_on_stall")),
		stored("lease", func(s *fsm.Spec) *string { return &s.Lease }, readLease, message.New("config.hint_lease")),
		option("copy_within", readCopyWithin, askedCopyWithin, message.New("config.hint_copy_within")),
		stored("notify", func(s *fsm.Spec) *[]string { return &s.Notify }, readNotify, message.New("config.hint_notify")),
		stored("notify_on", func(s *fsm.Spec) *[]fsm.Event { return &s.NotifyOn }, readNotifyOn, message.New("config.hint_notify_on")),
		option("sweep", readSweep, nil, message.New("config.hint_sweep")),
		option(searchKey, nil, askedSearch, message.New("search.hint_block")),
		elsewhere("", option("hydra_sweep", nil, nil, message.Message{})),
		elsewhere("", option("set", nil, nil, message.New("config.hint_setting"))),
		elsewhere("run_name", stored("name", func(s *fsm.Spec) *string { return &s.Name }, readName, message.New("config.hint_name"))),
		elsewhere("project", stored("project", func(s *fsm.Spec) *string { return &s.Project }, readProject, message.New("config.hint_name"))),
	}
})

func option(key string, read func(b *block, v *yamldoc.Value) error, asked func(*fsm.Spec) any, values message.Message) Option {
	o := Option{Key: key, Config: blockKey + "." + key, Values: values, read: read, asked: asked}
	fields := reflect.TypeFor[Request]()
	for o.field = fields.NumField() - 1; o.field >= 0; o.field-- {
		if name, _, _ := strings.Cut(fields.Field(o.field).Tag.Get("json"), ","); name == key {
			break
		}
	}
	switch {
	case key == "files":
		o.Flag = "file"
	case key == "nodes":
		o.Flag = "machines"
	case key == "environment":
		o.Flag = "python"
	case key == "datasets":
		o.Flag = "dataset"
	case slices.Contains([]string{"command", "script", "stdin", "exported", "active_environments", "environment_snapshots"}, key):
		// The CLI takes these from its arguments, its input and its environment.
	case o.field >= 0:
		o.Flag = strings.ReplaceAll(key, "_", "-")
	}
	return o
}

// stored returns an option whose value is a field of the spec.
func stored[T any](key string, field func(*fsm.Spec) *T, read func(v *yamldoc.Value) (T, error), values message.Message) Option {
	return option(key, func(b *block, v *yamldoc.Value) error {
		x, err := read(v)
		if err == nil {
			*field(&b.spec) = x
		}
		return err
	}, func(s *fsm.Spec) any { return *field(s) }, values)
}

// number returns an option whose value is an integer within limits.
func number(key string, field func(*fsm.Spec) *int, least, most int) Option {
	return stored(key, field, func(v *yamldoc.Value) (int, error) { return wholeNumber(v, least, most) }, message.New("config.hint_whole", "min", least, "max", most))
}

// elsewhere moves an option out of the cvlab: block, to another config key or to none.
func elsewhere(config string, o Option) Option {
	o.Config = config
	return o
}

// Meaning returns the description of the option.
func (o Option) Meaning() message.Message { return message.New("option." + o.Key) }

// Of returns a pointer to the option's field in a request, or nil if only a config can set the
// option.
func (o Option) Of(r *Request) any {
	if o.field < 0 {
		return nil
	}
	return reflect.ValueOf(r).Elem().Field(o.field).Addr().Interface()
}

// Asked returns a spec's options in the form of a cvlab: block, omitting defaults. For env it
// returns only the names, since the values may be secrets.
func Asked(s *fsm.Spec) []fsm.Param {
	usual := fsm.Spec{Device: fsm.Device{Kind: fsm.DeviceAuto}, Launcher: usualLauncher(s), OnContactLoss: usualOnContactLoss}
	all := []fsm.Param{}
	for _, o := range options() {
		if o.asked == nil || !strings.HasPrefix(o.Config, blockKey) {
			continue
		}
		x := o.asked(s)
		if reflect.DeepEqual(x, o.asked(&usual)) {
			continue
		}
		// Strings, numbers, and lists and maps of them cannot fail.
		if text, err := json.Marshal(x); err == nil {
			all = append(all, fsm.Param{Key: o.Key, Value: text})
		}
	}
	return all
}

// settings returns all config overrides of a request.
func (r *Request) settings() []string {
	all := slices.Clone(r.Set)
	for _, set := range r.Search {
		all = append(all, searchPath+"."+strings.TrimSpace(set))
	}
	return all
}

// Check validates a request's options on their own, before its config is parsed. The error is an
// *Error.
func (r *Request) Check() error {
	var found report
	r.over(&block{}, &found)
	return found.err()
}

// over overwrites the options in b with those that the request sets.
func (r *Request) over(b *block, found *report) {
	for _, o := range options() {
		if o.read == nil || o.field < 0 || o.Key == "command" {
			continue
		}
		v := saidIn(o.Of(r))
		if v == nil {
			continue
		}
		if err := o.read(b, v); err != nil {
			found.add(Problem{Key: o.Key, Message: message.Of(err), Hint: o.Values})
		}
	}
}

// saidIn converts a request field to a config value. It returns nil for an empty field.
func saidIn(field any) *yamldoc.Value {
	text := func(s string) *yamldoc.Value { return &yamldoc.Value{Kind: yaml.ScalarNode, Tag: "!!str", Text: s} }
	switch x := field.(type) {
	case *string:
		if *x != "" {
			return text(*x)
		}
	case *bool:
		if *x {
			return &yamldoc.Value{Kind: yaml.ScalarNode, Tag: "!!bool", Text: "true"}
		}
	case **bool:
		if *x != nil {
			return &yamldoc.Value{Kind: yaml.ScalarNode, Tag: "!!bool", Text: strconv.FormatBool(**x)}
		}
	case *int:
		if *x != 0 {
			return text(strconv.Itoa(*x))
		}
	case **int:
		if *x != nil {
			return text(strconv.Itoa(**x))
		}
	case *Duration:
		if *x != 0 {
			return text(strconv.FormatFloat(time.Duration(*x).Seconds(), 'f', -1, 64))
		}
	case **Duration:
		if *x != nil {
			return text(copyBoundText(time.Duration(**x)))
		}
	case *[]string:
		if len(*x) == 0 {
			return nil
		}
		list := &yamldoc.Value{Kind: yaml.SequenceNode, Tag: "!!seq"}
		for _, s := range *x {
			list.Items = append(list.Items, text(s))
		}
		return list
	case *[]uint64:
		if len(*x) == 0 {
			return nil
		}
		list := &yamldoc.Value{Kind: yaml.SequenceNode, Tag: "!!seq"}
		for _, n := range *x {
			list.Items = append(list.Items, text(strconv.FormatUint(n, 10)))
		}
		return list
	case *map[string]string:
		if len(*x) == 0 {
			return nil
		}
		table := &yamldoc.Value{Kind: yaml.MappingNode, Tag: "!!map"}
		for _, key := range slices.Sorted(maps.Keys(*x)) {
			table.Pairs = append(table.Pairs, &yamldoc.Pair{Key: yamldoc.KeyNode(key), Val: text((*x)[key])})
		}
		return table
	}
	return nil
}
