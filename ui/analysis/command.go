package analysis

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/fsm"
)

// WithCommand adds the options of a command to the settings of its config: --lr 0.1, --lr=0.1, lr=0.1 and switches such as --amp. What is left of
// the command is the setting "command". It also gives the keys that it has added. An option whose value is a placeholder is in the config already.
func WithCommand(settings []fsm.Param, words []string) (all []fsm.Param, options []string) {
	all = slices.Clone(settings)
	add := func(key string, v json.RawMessage) bool {
		if slices.ContainsFunc(all, func(p fsm.Param) bool { return p.Key == key }) {
			return false
		}
		all, options = append(all, fsm.Param{Key: key, Value: v}), append(options, key)
		return true
	}
	var rest []string
	for i := 0; i < len(words); i++ {
		from := i
		name, text, joined := strings.Cut(words[i], "=")
		key := strings.TrimLeft(name, "-+")
		v := json.RawMessage("true")
		if !isName(key) || !joined && !strings.HasPrefix(name, "--") {
			rest = append(rest, words[i])
			continue
		}
		if !joined && i+1 < len(words) && isValue(words[i+1]) {
			i++
			text, joined = words[i], true
		}
		if joined {
			v = quoted(text)
		}
		if strings.Contains(text, "{") || key == "command" || !add(key, v) {
			rest = append(rest, words[from:i+1]...)
		}
	}
	if len(rest) > 0 {
		add("command", quoted(strings.Join(rest, " ")))
	}
	return all, options
}

func isName(key string) bool {
	return key != "" && !strings.ContainsFunc(key, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-", r)
	})
}

// isValue says whether a word belongs to the option before it. A script does not: torchrun --standalone train.py.
func isValue(word string) bool {
	if _, err := strconv.ParseFloat(word, 64); err == nil {
		return true
	}
	return !strings.HasPrefix(word, "-") && !strings.HasSuffix(word, ".py") && !strings.HasSuffix(word, ".sh")
}

func quoted(text string) json.RawMessage {
	raw, _ := json.Marshal(text) // a string always can be encoded
	return raw
}
