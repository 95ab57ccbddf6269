package resume

import (
	"cmp"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
)

// Declared returns the addition for the arguments of the on_resume option.
func Declared(words []string, facts *Facts, found *Checkpoints) *fsm.Addition {
	x := &fsm.Addition{Via: fsm.ViaCommand}
	named := false
	placeholder := spec.CheckpointPlaceholder()
	for _, word := range words {
		x.Args = append(x.Args, placeholder.ReplaceAllStringFunc(word, func(text string) string {
			glob := placeholder.FindStringSubmatch(text)[1]
			name := found.Newest(glob)
			named = true
			if name == "" {
				x.Note = message.New("resume.no_match", "placeholder", strings.Replace(text, ":}", "}", 1))
			}
			return name
		}))
	}
	if !x.Note.IsZero() {
		return &fsm.Addition{Note: x.Note}
	}
	x.Note = message.New("resume.added_declared", "args", quote(x.Args))
	x.Tentative = !named && found.Newest("") == ""
	if t := facts.training(); t != nil && !t.several {
		x.Program = t.first.Program
	}
	return x
}

// kitFramework is reported for the agents of cvlab-kit that resume by themselves.
const kitFramework = "cvlab-kit"

// frameworkOptions holds the parameter through which each framework takes a checkpoint.
var frameworkOptions = map[string]string{"lightning": "ckpt_path", "transformers": "resume_from_checkpoint", fsm.Ultralytics: "resume"}

// Framework returns the name of the framework that trains, if cvlab can pass a checkpoint to it.
func (f *Facts) Framework() string {
	t := f.training()
	if t == nil || frameworkOptions[t.framework.Name] == "" {
		return ""
	}
	return t.framework.Name
}

// Automatic returns the addition that makes an observed training continue. In doubt it adds
// nothing, and explains why. It returns nil if no training was seen to save anything.
func Automatic(facts *Facts, found *Checkpoints) *fsm.Addition {
	t := facts.training()
	if t == nil || len(found.byDigest) == 0 || t.framework.Name == kitFramework {
		return nil
	}
	option := t.option()
	parameter := frameworkOptions[t.framework.Name]
	from := found.withOptimizer()
	if why, given := facts.doubt(t, from); !why.IsZero() {
		try := t.suggestion()
		note := message.New("resume.declined", "why", why, "args", cmdline.ShellWord(try))
		if given != "" {
			note = message.New("resume.already_given", "option", given, "args", cmdline.ShellWord(try))
		}
		return &fsm.Addition{Note: message.All(append([]message.Message{note}, facts.advice(t)...)), Try: try}
	}
	if parameter != "" {
		return &fsm.Addition{
			Via: t.framework.Name, Program: t.framework.Program, Checkpoint: from.path, Automatic: true, Tentative: true,
			Note: message.New("resume.added_framework", "args", quote([]string{parameter + "=" + from.path}), "framework", t.framework.Name),
		}
	}
	word := option.Name
	if !option.Flag {
		word += "=" + from.path // one word, which the option cannot mistake for another
	}
	return &fsm.Addition{
		Via: fsm.ViaOption, Args: []string{word}, Program: t.first.Program, Automatic: true, Tentative: true,
		Note: message.New("resume.added_option", "args", quote([]string{word})),
	}
}

// doubt returns why cvlab does not make a training continue from a checkpoint, or zero if it does.
// given is the resume option, if the reason is that the command already sets it.
func (f *Facts) doubt(t *training, from saved) (why message.Message, given string) {
	option := t.option()
	parameter := frameworkOptions[t.framework.Name]
	switch {
	case f.savesOnlyWeights():
		return message.New("resume.only_weights"), ""
	case from.path == "":
		return message.New("resume.only_unsuitable"), ""
	case t.several:
		return message.New("resume.several_trainings"), ""
	case parameter != "" && t.framework.Given:
		return message.New("resume.option_given", "option", parameter), parameter
	case parameter != "":
	case !option.Accepted:
		return message.New("resume.no_option"), ""
	case option.Given:
		return message.New("resume.option_given", "option", option.Name), option.Name
	case option.Start != "":
		return message.New("resume.start_given", "option", option.Start), ""
	case !option.Flag && !from.complete:
		return message.New("resume.split_checkpoint"), ""
	}
	return message.Message{}, ""
}

// beforeSuitable recognizes the stored doubts of a run that has no suitable checkpoint yet.
var beforeSuitable = message.Causes[bool]{
	"resume.unobserved":      true,
	"resume.only_weights":    true,
	"resume.only_unsuitable": true,
}

func (f *Facts) savesOnlyWeights() bool {
	return !slices.ContainsFunc(f.saves, func(s Fact) bool { return s.Optimizer })
}

// advice returns what a user should know before following a training's suggestion.
func (f *Facts) advice(t *training) (list []message.Message) {
	var others []string
	suggested := t.suggestion()
	for _, o := range t.options {
		if usage := usageOf(o); !slices.Contains(strings.Fields(suggested), o.Name) && !slices.Contains(others, usage) {
			others = append(others, usage)
		}
	}
	if len(others) > 0 {
		list = append(list, message.New("resume.advice_options", "options", others[:min(len(others), maxCandidates)]))
	}
	if len(t.options) == 0 && suggested == fsm.UsualOnResume {
		list = append(list, message.New("resume.advice_example"))
	}
	if f.savesOnlyWeights() {
		list = append(list, message.New("resume.advice_weights"))
	}
	return list
}

// FallBack returns the addition of an attempt that follows a rejected one.
func FallBack(rejected *fsm.Attempt, facts *Facts) *fsm.Addition {
	x := &fsm.Addition{Note: message.New("resume.fell_back", "attempt", rejected.Number, "why", rejected.Rejected)}
	if t := facts.training(); t != nil && rejected.Addition.IsAutomatic() {
		x.Try = t.suggestion()
	}
	return x
}

// option returns the program's best resume option. A doubt about any of its parsers counts.
func (t *training) option() (best Fact) {
	given := false
	start := ""
	for _, o := range t.options {
		if best.Name == "" || (o.Accepted && !best.Accepted) {
			best = o
		}
		given = given || (o.Accepted && o.Given)
		start = cmp.Or(start, o.Start)
	}
	best.Given = given
	best.Start = start
	return best
}

// suggestion returns the value of on_resume that is most likely to work.
func (t *training) suggestion() string {
	flag := slices.IndexFunc(t.options, func(o Fact) bool { return o.Flag && strings.HasPrefix(o.Name, "--continue") })
	switch o := t.option(); {
	case o.Name != "" && !o.Accepted && !o.Flag && flag >= 0: // the path alone may load only weights
		return usageOf(o) + " " + usageOf(t.options[flag])
	case o.Name != "":
		return usageOf(o)
	case t.framework.Name == "lightning":
		return "ckpt_path={checkpoint}"
	}
	return fsm.UsualOnResume
}

// Limits on the options that the state stores of a job's facts.
const (
	maxCandidates = 8
	maxOptionName = 100 // bytes
)

// usageOf returns an option as it is written in on_resume.
func usageOf(option Fact) string {
	name := message.Clip(option.Name, maxOptionName)
	if option.Flag {
		return name
	}
	return name + " {checkpoint}"
}

func quote(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = cmdline.ShellWord(word)
	}
	return strings.Join(quoted, " ")
}
