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
	x, named := &fsm.Addition{Via: fsm.ViaCommand}, false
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

// frameworkOptions holds the parameter through which each framework takes a checkpoint.
var frameworkOptions = map[string]string{"lightning": "ckpt_path", "transformers": "resume_from_checkpoint", "ultralytics": "resume"}

// Automatic returns the addition that makes an observed training continue. In doubt it adds
// nothing, and explains why. It returns nil if no training was seen to save anything.
func Automatic(facts *Facts, found *Checkpoints) *fsm.Addition {
	t := facts.training()
	if t == nil || len(facts.saves) == 0 || t.framework.Name == "cvlab-kit" {
		return nil
	}
	option, parameter, from := t.option(), frameworkOptions[t.framework.Name], found.withOptimizer()
	try := t.suggestion()
	decline := func(why message.Message) *fsm.Addition {
		return &fsm.Addition{Note: message.New("resume.declined", "why", why, "args", cmdline.ShellWord(try)), Try: try}
	}
	switch {
	case len(found.byDigest) == 0:
		return nil
	case from.path == "" && !slices.ContainsFunc(facts.saves, func(s Fact) bool { return s.Optimizer }):
		return decline(message.New("resume.only_weights"))
	case from.path == "":
		return decline(message.New("resume.only_unsuitable"))
	case t.several:
		return decline(message.New("resume.several_trainings"))
	case parameter != "" && t.framework.Given:
		return &fsm.Addition{Note: message.New("resume.already_given", "option", parameter, "args", cmdline.ShellWord(try)), Try: try}
	case parameter != "":
		return &fsm.Addition{
			Via: t.framework.Name, Program: t.framework.Program, Checkpoint: from.path, Automatic: true, Tentative: true,
			Note: message.New("resume.added_framework", "args", quote([]string{parameter + "=" + from.path}), "framework", t.framework.Name),
		}
	case !option.Accepted:
		return decline(message.New("resume.no_option"))
	case option.Given:
		return &fsm.Addition{Note: message.New("resume.already_given", "option", option.Name, "args", cmdline.ShellWord(try)), Try: try}
	case option.Start != "":
		return decline(message.New("resume.start_given", "option", option.Start))
	case !option.Flag && !from.complete:
		return decline(message.New("resume.split_checkpoint"))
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
	given, start := false, ""
	for _, o := range t.options {
		if best.Name == "" || o.Accepted && !best.Accepted {
			best = o
		}
		given, start = given || o.Accepted && o.Given, cmp.Or(start, o.Start)
	}
	best.Given, best.Start = given, start
	return best
}

// suggestion returns the value of on_resume that is most likely to work.
func (t *training) suggestion() string {
	switch o := t.option(); {
	case o.Flag:
		return o.Name
	case o.Name != "":
		return o.Name + " {checkpoint}"
	case t.framework.Name == "lightning":
		return "ckpt_path={checkpoint}"
	}
	return fsm.UsualOnResume
}

func quote(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = cmdline.ShellWord(word)
	}
	return strings.Join(quoted, " ")
}
