package spec

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// maxOnResume is the length limit of the on_resume option, in bytes.
const maxOnResume = 2000

// CheckpointPlaceholder matches {checkpoint} and {checkpoint:GLOB}. Its group is the glob.
var CheckpointPlaceholder = lazyregexp.New(`\{checkpoint(?::([^{}]*))?\}`)

func readOnResume(v *yamldoc.Value) (string, error) {
	if v.IsList() && !slices.ContainsFunc(v.Items, func(item *yamldoc.Value) bool { return !item.IsScalar() }) {
		var words []string
		for _, item := range v.Items {
			words = append(words, item.Text)
		}
		return CheckOnResume(cmdline.QuoteWords(words))
	}
	if !v.IsScalar() {
		return "", message.Err("config.not_command", "value", quoted(v))
	}
	return CheckOnResume(v.Text)
}

// CheckOnResume validates a value of the on_resume option, and returns it without surrounding
// space.
func CheckOnResume(text string) (string, error) {
	text = strings.TrimSpace(UnixText(text))
	words, err := cmdline.SplitWords(text)
	switch {
	case len(text) > maxOnResume:
		return "", message.Err("config.command_too_long", "size", len(text), "limit", maxOnResume)
	case err != nil || len(words) == 0 || strings.ContainsRune(text, 0) || !utf8.ValidString(text):
		return "", message.Err("resume.arguments_invalid", "value", usertext.Quote(text))
	case strings.EqualFold(text, fsm.OnResumeNone), strings.EqualFold(text, fsm.OnResumeAuto):
		return strings.ToLower(text), nil
	}
	for _, word := range words {
		if strings.ContainsAny(word[:min(len(word), 3)], "‘’“”–—") {
			return "", message.Err("resume.arguments_typographic", "value", usertext.Quote(word))
		}
		for _, m := range CheckpointPlaceholder().FindAllStringSubmatch(word, -1) {
			if _, err := path.Match(m[1], ""); err != nil {
				return "", message.Err("resume.glob_invalid", "value", usertext.Quote(m[1]))
			}
		}
		if m := misspelled().FindString(word); m != "" && !strings.HasPrefix(m, "{checkpoint:") && m != "{checkpoint}" {
			return "", message.Err("resume.placeholder_unknown", "value", usertext.Quote(m))
		}
	}
	return text, nil
}

// misspelled matches what is probably meant as the placeholder of the checkpoint.
var misspelled = lazyregexp.New(`(?i)\{\s*(?:checkpoint|ckpt)(?:\s*:|\s*\})`)

// OnResumeWords returns the arguments of an experiment's on_resume option, with the values of its
// config in place of their placeholders. Those of checkpoints remain.
func OnResumeWords(s *fsm.Spec, ordinal int, dir string) ([]string, error) {
	words, err := cmdline.SplitWords(strings.ReplaceAll(s.OnResume, "{checkpoint}", "{checkpoint:}"))
	if err != nil {
		return nil, err
	}
	probe := *s
	probe.Env = map[string]string{}
	for i, word := range words {
		probe.Env[strconv.Itoa(i)] = word
	}
	filled, err := Environ(&probe, ordinal, dir)
	for i := range words {
		words[i] = filled[strconv.Itoa(i)]
	}
	return words, err
}

// Fingerprint returns fsm.Spec.Fingerprint. files holds the checksums of the shipped files, by
// path. A command that starts a Python script is identified by that script, and any other by all
// its code.
func Fingerprint(s *fsm.Spec, files map[string]string) string {
	parts := []string{s.ProjectName(), s.Script}
	named := strings.Fields(s.ResumeProgram())
	if s.NeedsKit() {
		root, err := load(s.Config)
		if err != nil || root.Get("agent") == nil || !root.Get("agent").Val.IsScalar() {
			return ""
		}
		agent := strings.TrimSpace(root.Get("agent").Val.Text)
		return digestOf(append(parts, agent, files["cvlabkit/agent/"+agent+".py"]))
	}
	paths := slices.Sorted(maps.Keys(files))
	all := false
	for _, name := range named {
		i := slices.IndexFunc(paths, func(p string) bool { return strings.HasSuffix("/"+p, "/"+name) || strings.HasSuffix(name, "/"+p) })
		switch {
		case len(files) == 0, i < 0 && cmdline.IsScript(name) && s.Script == "":
			return ""
		case i < 0 || path.Ext(name) != ".py":
			all = true
		}
	}
	for _, p := range paths {
		if (all && cmdline.IsScript(p)) || slices.ContainsFunc(named, func(name string) bool { return path.Base(name) == path.Base(p) }) {
			parts = append(parts, p, files[p])
		}
	}
	options := optionName().FindAllString(" "+strings.Join(s.Command, " ")+" "+s.Shell, -1)
	slices.Sort(options)
	return digestOf(slices.Concat(parts, slices.Compact(options)))
}

// optionName matches --name, -n and the key of an override such as trainer.max_epochs=3.
var optionName = lazyregexp.New(`\s(?:--?[A-Za-z][\w.-]*|[+~]*[A-Za-z_][\w./-]*=)`)

func digestOf(parts []string) string {
	return fmt.Sprintf("%.12x", sha256.Sum256([]byte(strings.Join(parts, "\x00"))))
}
