package spec

import (
	"errors"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// maxOnResume is the length limit of the on_resume option, in bytes.
const maxOnResume = 2000

// CheckpointPlaceholder matches {checkpoint} and {checkpoint:GLOB}. Its group is the glob.
var CheckpointPlaceholder = pattern(`\{checkpoint(?::([^{}]*))?\}`)

func readOnResume(v *value) (string, error) {
	if v.isList() && !slices.ContainsFunc(v.items, func(item *value) bool { return !item.isScalar() }) {
		var words []string
		for _, item := range v.items {
			words = append(words, item.text)
		}
		return CheckOnResume(QuoteWords(words))
	}
	if !v.isScalar() {
		return "", message.Err("config.not_command", "value", quoted(v))
	}
	return CheckOnResume(v.text)
}

// CheckOnResume validates a value of the on_resume option, and returns it without surrounding
// space.
func CheckOnResume(text string) (string, error) {
	text = strings.TrimSpace(UnixText(text))
	words, err := SplitWords(text)
	switch {
	case len(text) > maxOnResume:
		return "", message.Err("config.command_too_long", "size", len(text), "limit", maxOnResume)
	case err != nil || len(words) == 0 || strings.ContainsRune(text, 0) || !utf8.ValidString(text):
		return "", message.Err("resume.arguments_invalid", "value", quote(text))
	case strings.EqualFold(text, fsm.OnResumeNone), strings.EqualFold(text, fsm.OnResumeAuto):
		return strings.ToLower(text), nil
	}
	for _, word := range words {
		if strings.ContainsAny(word[:min(len(word), 3)], "‘’“”–—") {
			return "", message.Err("resume.arguments_typographic", "value", quote(word))
		}
		for _, m := range CheckpointPlaceholder().FindAllStringSubmatch(word, -1) {
			if _, err := path.Match(m[1], ""); err != nil {
				return "", message.Err("resume.glob_invalid", "value", quote(m[1]))
			}
		}
		if m := misspelled().FindString(word); m != "" && !strings.HasPrefix(m, "{checkpoint:") && m != "{checkpoint}" {
			return "", message.Err("resume.placeholder_unknown", "value", quote(m))
		}
	}
	return text, nil
}

// misspelled matches what is probably meant as the placeholder of the checkpoint.
var misspelled = pattern(`(?i)\{\s*(?:checkpoint|ckpt)(?:\s*:|\s*\})`)

// OnResumeWords returns the arguments of an experiment's on_resume option, with the values of its
// config in place of their placeholders. Those of checkpoints remain.
func OnResumeWords(s *fsm.Spec, ordinal int, dir string) ([]string, error) {
	words, err := SplitWords(strings.ReplaceAll(s.OnResume, "{checkpoint}", "{checkpoint:}"))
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

// SplitWords splits a command line into words, with the quotes and backslashes of a shell.
func SplitWords(command string) ([]string, error) {
	var list []string
	var w strings.Builder
	inWord, quote, escaped := false, rune(0), false
	for _, r := range command {
		switch {
		case escaped:
			w.WriteRune(r)
			escaped = false
		case r == '\\' && quote != '\'':
			inWord, escaped = true, true
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			w.WriteRune(r)
		case r == '\'' || r == '"':
			inWord, quote = true, r
		case r == ' ' || r == '\t' || r == '\n':
			if inWord {
				list = append(list, w.String())
			}
			w.Reset()
			inWord = false
		default:
			w.WriteRune(r)
			inWord = true
		}
	}
	if quote != 0 || escaped {
		return nil, errors.New("unterminated quote or trailing \\")
	}
	if inWord {
		list = append(list, w.String())
	}
	return list, nil
}
