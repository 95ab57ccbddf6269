package analysis

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/fsm"
)

// WithCommand adds a command's options to the settings of its config: --lr 0.1, --lr=0.1, lr=0.1
// and flags such as --amp. The rest of the command becomes the setting "command". It also returns
// the keys that it added. An option whose value is a placeholder is already in the config. {--lr}
// and --lr {lr} are left out of the command, which then equals that of a run with --lr 0.1.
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
		if strings.HasPrefix(name, "{--") && strings.HasSuffix(name, "}") {
			continue
		}
		if !isName(key) || (!joined && !strings.HasPrefix(name, "--")) {
			rest = append(rest, words[i])
			continue
		}
		if !joined && i+1 < len(words) && isValue(words[i+1]) {
			i++
			text = words[i]
			joined = true
		}
		if strings.ReplaceAll(strings.Replace(text, "...}", "}", 1), "-", "_") == "{"+strings.ReplaceAll(key, "-", "_")+"}" {
			continue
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

// isValue reports whether an argument is the value of the preceding option. A script is not, as in
// torchrun --standalone train.py.
func isValue(word string) bool {
	if _, err := strconv.ParseFloat(word, 64); err == nil {
		return true
	}
	return !strings.HasPrefix(word, "-") && !strings.HasSuffix(word, ".py") && !strings.HasSuffix(word, ".sh")
}

func quoted(text string) json.RawMessage {
	raw, _ := json.Marshal(text) // encoding a string cannot fail
	return raw
}
