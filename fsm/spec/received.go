package spec

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
)

// Received holds the values that a program's argparse or Hydra has produced, defaults included.
type Received struct {
	// Program is the name of its script or module, without directory and extension.
	Program    string
	Parameters []Parameter
}

// Parameter is one value of Received.
type Parameter struct {
	Key   string          `json:"key"`
	Value json.RawMessage `json:"value"`
	// Options lists the ways to set it, separated by spaces and the preferred one first: --lr for
	// an option with a value, {--amp} for a flag, and model.lr= for an override.
	Options string `json:"options"`
}

const hiddenParameter = `"` + hiddenValue + `"`

// Encode returns the form of fsm.Experiment.Received: the program, then a line of tab-separated
// fields for each parameter that fits. It hides credentials, and values that a mask hides.
func (r Received) Encode(mask credential.Mask) string {
	if len(r.Parameters) == 0 || usertext.HasControl(r.Program) || len(r.Program) > MaxName {
		return ""
	}
	var out strings.Builder
	out.WriteString(r.Program)
	for _, p := range r.Parameters {
		value, err := json.Marshal(p.Value) // without tabs
		if err != nil || p.Key == "" || usertext.HasControl(p.Key+p.Options) || !safeOptions().MatchString(p.Options) {
			continue
		}
		if mask.Contains(value) || isSecret(p.Key, p.Value) {
			value = []byte(hiddenParameter)
		}
		if line := "\n" + p.Key + "\t" + string(value) + "\t" + p.Options; out.Len()+len(line) <= fsm.MaxReceived {
			out.WriteString(line)
		}
	}
	return strings.ToValidUTF8(out.String(), "?")
}

// safeOptions matches the options that may be written into a script.
var safeOptions = lazyregexp.New(`^[\w ./@={}-]*$`)

// isSecret reports whether a value is a credential, or has a stored secret that is already masked.
func isSecret(key string, value json.RawMessage) bool {
	var items []json.RawMessage
	if json.Unmarshal(value, &items) == nil {
		return slices.ContainsFunc(items, func(item json.RawMessage) bool { return isSecret(key, item) })
	}
	text := unquoted(value)
	return credential.IsVariable(key, text) || strings.Contains(text, "****")
}

// DecodeReceived reverses Encode.
func DecodeReceived(text string) (r Received) {
	r.Program, text, _ = strings.Cut(text, "\n")
	for line := range strings.Lines(text) {
		key, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		value, options, _ := strings.Cut(rest, "\t")
		r.Parameters = append(r.Parameters, Parameter{Key: key, Value: json.RawMessage(value), Options: options})
	}
	return r
}

// Find returns the parameter that a key or the name of an option refers to, or nil.
func (r Received) Find(name string) *Parameter {
	name = cmdline.CanonicalKey(name)
	i := slices.IndexFunc(r.Parameters, func(p Parameter) bool { return cmdline.CanonicalKey(p.Key) == name })
	if i < 0 {
		i = slices.IndexFunc(r.Parameters, func(p Parameter) bool { return p.HasName(name) })
	}
	if i < 0 {
		return nil
	}
	return &r.Parameters[i]
}

// HasName reports whether a canonical key names the parameter or one of its options. The options
// of a flag do not count, because --no-amp means the opposite of amp.
func (p *Parameter) HasName(name string) bool {
	for option := range strings.FieldsSeq(p.Options) {
		if !p.isFlag() && cmdline.CanonicalKey(option) == name {
			return true
		}
	}
	return cmdline.CanonicalKey(p.Key) == name
}

func (p *Parameter) isFlag() bool { return strings.HasPrefix(p.Options, "{") }
