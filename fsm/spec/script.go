package spec

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sbatch"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

const (
	// ArrayKey is the config key that holds the task index of a Slurm array.
	ArrayKey = "array_task"
	// maxEnvironments is the greatest number of stacked environments.
	maxEnvironments = 16
)

// UnixText returns a script without a byte order mark, and with LF line endings.
func UnixText(text string) string {
	return strings.ReplaceAll(strings.TrimPrefix(text, yamldoc.ByteOrderMark), "\r\n", "\n")
}

// IsSettings reports whether a text of unknown kind is a YAML map that is not also a plausible
// script, as `echo "loss: 1"` is.
func IsSettings(text string) bool {
	text, _ = yamldoc.Tidied(text)
	root, err := load(text)
	return err == nil && !slices.ContainsFunc(root.Pairs, func(p *yamldoc.Pair) bool { return strings.ContainsAny(p.Key.Value, " =(") })
}

// readText reads a script or the input of a command.
func readText(v *yamldoc.Value) (string, error) {
	switch {
	case !v.IsScalar():
		return "", message.Err("sbatch.not_text")
	case len(v.Text) > MaxText:
		return "", message.Err("sbatch.text_too_long", "size", len(v.Text), "limit", MaxText)
	case InvalidLine(v.Text) > 0:
		return "", message.Err("config.line_not_utf8", "line", InvalidLine(v.Text))
	}
	return UnixText(v.Text), nil
}

// MaxExported is the size limit of the exported variables, in bytes of NAME=VALUE lines.
const MaxExported = maxEnv

func readExported(v *yamldoc.Value) (map[string]string, error) {
	all, err := texts(v)
	if err != nil {
		return all, err
	}
	return all, checkEnv(all)
}

// EnvironmentSource splits an environment option of the form MACHINE:ENVIRONMENT.
func EnvironmentSource(option string) (machine, environment string, ok bool) {
	machine, environment, _ = strings.Cut(option, ":")
	return machine, environment, machine != "" && environment != "" && !strings.Contains(machine, "/")
}

func readEnvironments(v *yamldoc.Value) ([]string, error) {
	items := listOf(v)
	if len(items) > maxEnvironments {
		return nil, message.Err("sbatch.too_many_environments", "limit", maxEnvironments)
	}
	var dirs []string
	for _, item := range items {
		dir, err := readWord(item)
		if err != nil {
			return nil, err
		}
		dirs = append(dirs, dir)
	}
	return dirs, nil
}

// directives parses the #SBATCH lines of a submission, and adds its array to the config as a swept
// key. It returns nil unless the submission asks for them.
func (m *maker) directives() (*sbatch.Job, error) {
	inConfig := readBlock(m.root, &report{}).spec
	if !m.request.Sbatch && !inConfig.Sbatch {
		return nil, nil
	}
	job := sbatch.Parse(cmp.Or(m.request.Script, inConfig.Script))
	for _, n := range job.Errors {
		m.add(m.problemAt(n, message.New("sbatch.option", "option", message.Clip(n.Option, 80), "problem", n.Message)))
	}
	for _, n := range job.Ignored {
		m.warn(m.problemAt(n, message.New("sbatch.ignored", "option", message.Clip(n.Option, 80))))
	}
	if len(job.Array) == 0 || m.root.Get(ArrayKey) != nil {
		return job, nil
	}
	indexes := strings.ReplaceAll(fmt.Sprint(job.Array), " ", ", ")
	var err error
	m.spec.Config, err = withSets(m.spec.Config, []string{ArrayKey + "=" + indexes}, false)
	if err != nil {
		return nil, err
	}
	m.root, err = load(m.spec.Config)
	return job, err
}

// problemAt places a problem at a line of the script. If the script is part of a config, the line
// goes into the key, because a problem's own line would refer to the config.
func (m *maker) problemAt(n sbatch.Note, text message.Message) Problem {
	if m.request.Script == "" {
		return Problem{Key: blockKey + ".script:" + strconv.Itoa(n.Line), Message: text, Hint: n.Hint}
	}
	return Problem{Line: n.Line, Message: text, Hint: n.Hint}
}

// completeScript names a script, and takes the options that the submission has not set from its
// #SBATCH lines. job may be nil.
func (m *maker) completeScript(job *sbatch.Job, config *block) {
	s := &m.spec
	r := m.request
	if s.Script != "" && s.Shell != "" {
		m.add(Problem{Key: blockKey + ".command", Message: message.New("sbatch.script_with_shell"), Hint: message.New("sbatch.hint_script_with_shell")})
	} else if s.Script != "" && len(s.Command) == 0 {
		s.Command = []string{fsm.AnonymousScript}
	}
	if s.NeedsKit() && (s.Sbatch || s.Stdin != "") {
		m.add(Problem{Message: message.New("sbatch.needs_command"), Hint: message.New("sbatch.hint_script")})
	}
	if UnixText(r.Script) != r.Script || UnixText(r.Stdin) != r.Stdin {
		m.warn(Problem{Message: message.New("sbatch.converted")})
	}
	if job == nil {
		if sbatch.HasDirectives(s.Script) {
			m.warn(Problem{Message: message.New("sbatch.not_read"), Hint: message.New("sbatch.hint_not_read")})
		}
		return
	}
	if len(job.Errors) > 0 {
		return
	}
	defaults := &block{spec: *s}
	wanted := defaultsOf(job, s)
	m.applyDirectives(&wanted, defaults)
	if model := wanted.Where[fsm.WhereGPU]; model != "" {
		m.warn(Problem{Message: message.New("sbatch.gpu_type", "type", job.GPUType, "model", model), Hint: message.New("sbatch.hint_gpu_type")})
	}
	*s = defaults.spec
	m.slot(defaults, wishIn(s.Device))
	m.reserveAsScript(job, config)
}

// applyDirectives sets options that come from #SBATCH lines in b, and reports their problems.
func (m *maker) applyDirectives(wanted *Request, b *block) {
	var found report
	wanted.over(b, &found)
	for _, p := range found.problems {
		p.Key = "#SBATCH " + p.Key
		m.add(p)
	}
}

// defaultsOf returns the options of a job that s does not set.
func defaultsOf(job *sbatch.Job, s *fsm.Spec) Request {
	r := Request{Exported: job.Export.Values()}
	maps.Copy(r.Exported, s.Exported) // with --export=ALL,NAME=VALUE, Slurm prefers the caller's value
	if s.Name == "" {
		r.Name = job.Name
	}
	if s.TimeLimit == 0 {
		r.TimeLimit = Duration(job.TimeLimit)
	}
	if s.Resumable == nil && !s.Interactive {
		r.Resumable = job.Resumable
	}
	if s.MaxParallel == 0 {
		r.MaxParallel = job.ArrayLimit
	}
	if len(s.After)+len(s.AfterAny)+len(s.AfterFailure) == 0 {
		r.After = job.AfterOK
		r.AfterAny = job.AfterAny
		r.AfterFailure = job.AfterNotOK
	}
	if s.Device.Nodes == 0 && s.Device.Node == "" {
		r.Nodes = job.NodeCount()
	}
	if job.HasGPUs && s.Device.Kind == fsm.DeviceAuto {
		r.GPUs = new(job.GPUsOnNode())
	}
	if job.GPUType != "" && s.Where[fsm.WhereGPU] == "" && s.Device.Kind != fsm.DeviceCPU && s.Device.Node == "" {
		r.Where = map[string]string{fsm.WhereGPU: gpuModel(job.GPUType)}
	}
	return r
}

// gpuModel returns the part of a Slurm GPU type that occurs in the GPU's name. Sites spell types
// freely: a100_80gb, rtx3090 and nvidia_geforce_rtx_2080_ti yield a100, 3090 and 2080.
func gpuModel(kind string) string {
	parts := strings.FieldsFunc(strings.ToLower(kind), func(r rune) bool { return r == '_' || r == '-' })
	for _, part := range parts {
		if strings.ContainsFunc(part, unicode.IsDigit) {
			return strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(part, "rtx"), "gtx"), "ti")
		}
	}
	return strings.Join(parts, " ")
}

// ArrayTask returns the Slurm array index of the experiment with an ordinal, or "" if it has none.
func ArrayTask(s *fsm.Spec, ordinal int) (string, error) {
	const place = "{" + ArrayKey + "}"
	probe := *s
	probe.Env = map[string]string{ArrayKey: place}
	env, err := Environ(&probe, ordinal, "")
	if err != nil || env[ArrayKey] == place {
		return "", err
	}
	return env[ArrayKey], nil
}
