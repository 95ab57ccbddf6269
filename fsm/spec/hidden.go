package spec

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// Secret is a password, token or similar credential found in a submission.
type Secret struct {
	// Key is the setting that contains the secret, such as wandb.api_key, or "" if it has no name.
	Key string
	// Text is the value as written, without enclosing quotes.
	Text string
	// at is the secret's offset, counted across all texts of the spec.
	at int
}

// Name returns a user-facing name for the secret.
func (x Secret) Name() string { return cmp.Or(x.Key, hiddenValue) }

const (
	// hiddenValue is the placeholder for a secret. A submission ID and an offset in that submission
	// identify the real value.
	hiddenValue = "hidden_value"
	// leastHidden is the minimum length at which a secret is also hidden wherever its text occurs.
	// A shorter one would match inside other words.
	leastHidden = 8
)

// HasHidden reports whether a text contains the placeholder of a secret.
func HasHidden(text string) bool { return strings.Contains(text, hiddenValue) }

// written returns the user-written strings of a spec that other users can read, starting with the
// config.
func written(s *fsm.Spec) []*string {
	all := []*string{&s.Config, &s.Shell, &s.Name, &s.Image}
	for _, list := range []*[]string{&s.Command, &s.Notify} {
		*list = slices.Clone(*list)
		for i := range *list {
			all = append(all, &(*list)[i])
		}
	}
	return append(all, &s.Script, &s.Stdin)
}

// Secrets returns the likely secrets in a spec, in the order of its texts.
func Secrets(s *fsm.Spec) []Secret {
	own := *s
	var secrets []Secret
	base := 0
	before := ""
	for i, text := range written(&own) {
		found := credential.Find(*text)
		switch {
		case i == 0:
			found = credential.Apart(slices.Concat(inConfig(*text), addressesIn(*text, own.Notify), found))
		case strings.HasPrefix(before, "-") && credential.IsValue(strings.TrimLeft(before, "-"), *text):
			// --api-key VALUE.
			found = []credential.Found{{Name: strings.TrimLeft(before, "-"), To: len(*text)}}
		case slices.Contains(own.Notify, *text):
			found = addressesIn(*text, own.Notify)
		}
		for _, f := range found {
			secrets = append(secrets, Secret{Key: f.Name, Text: (*text)[f.From:f.To], at: base + f.From})
		}
		base += len(*text)
		before = *text
	}
	return secrets
}

// addressesIn finds the part after the scheme of each notification address that contains a key,
// since anyone who knows it can post there.
func addressesIn(text string, notify []string) []credential.Found {
	var found []credential.Found
	for _, address := range notify {
		_, rest, is := strings.Cut(address, "://")
		_, path, _ := strings.Cut(rest, "/")
		hasKey := strings.Contains(rest, "@") || slices.ContainsFunc(strings.FieldsFunc(path, func(r rune) bool { return strings.ContainsRune("/?&=", r) }), func(word string) bool { return len(word) >= leastHidden })
		if from := strings.Index(text, rest); is && hasKey && from >= 0 {
			found = append(found, credential.Found{Name: "notify", From: from, To: from + len(rest)})
		}
	}
	return found
}

// inConfig finds the config values whose setting names mark them as credentials. It finds none in a
// config that cannot be parsed.
func inConfig(text string) []credential.Found {
	if text == "" { // a plain command
		return nil
	}
	root, err := yamldoc.Read(text)
	if err != nil || root == nil {
		return nil
	}
	src := yamldoc.NewSource(text)
	var found []credential.Found
	var look func(name string, n *yaml.Node)
	look = func(name string, n *yaml.Node) {
		switch n.Kind {
		case yaml.MappingNode:
			for i := 0; i+1 < len(n.Content); i += 2 {
				look(strings.TrimPrefix(name+"."+n.Content[i].Value, "."), n.Content[i+1])
			}
		case yaml.DocumentNode, yaml.SequenceNode:
			for _, item := range n.Content {
				look(name, item)
			}
		case yaml.ScalarNode:
			if !credential.IsValue(name, n.Value) {
				return
			}
			f := credential.Found{Name: name, From: src.SkipProperties(src.Start(n)), To: src.End(n)}
			if n.Style&(yaml.DoubleQuotedStyle|yaml.SingleQuotedStyle) != 0 {
				f.From++
				f.To--
			}
			if f.From < f.To {
				found = append(found, f)
			}
		}
	}
	look("", root)
	return found
}

// Hidden returns a spec that is safe to show to all users, with each secret replaced by a
// placeholder that FillIn can resolve. submission is the ID of the spec's batch, or 0 if it is not
// stored.
func Hidden(s *fsm.Spec, submission uint64) *fsm.Spec {
	h := *s
	h.Axes = HiddenAxes(s.Axes)
	h.Search = HiddenSearch(s.Search)
	secrets := Secrets(s)
	if len(secrets) == 0 {
		return &h
	}
	first := map[string]string{}
	for _, x := range secrets {
		if first[x.Text] != "" {
			continue
		}
		first[x.Text] = hiddenValue
		if submission > 0 {
			first[x.Text] = fmt.Sprintf("%s_%d_%d", hiddenValue, submission, x.at)
		}
	}
	replaceSecrets(&h, secrets, first)
	return &h
}

// replaceSecrets replaces the secrets of a spec by their placeholders, and the long keys of
// placeholders wherever they occur. It returns the replacer of the latter.
func replaceSecrets(s *fsm.Spec, secrets []Secret, placeholders map[string]string) *strings.Replacer {
	everywhere := slices.DeleteFunc(slices.Sorted(maps.Keys(placeholders)), func(text string) bool { return len(text) < leastHidden })
	// One may be a substring of another.
	slices.SortFunc(everywhere, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	var pairs []string
	for _, text := range everywhere {
		pairs = append(pairs, text, placeholders[text])
	}
	others := strings.NewReplacer(pairs...)
	base := 0
	for _, text := range written(s) {
		var b strings.Builder
		done := 0
		whole := *text
		for _, x := range secrets {
			if from := x.at - base; from >= done && from+len(x.Text) <= len(whole) && whole[from:from+len(x.Text)] == x.Text {
				b.WriteString(others.Replace(whole[done:from]) + placeholders[x.Text])
				done = from + len(x.Text)
			}
		}
		b.WriteString(others.Replace(whole[done:]))
		*text = b.String()
		base += len(whole)
	}
	return others
}

// HiddenAxes returns the swept values with secrets hidden.
func HiddenAxes(axes []fsm.Axis) []fsm.Axis {
	shown := axes
	for i, a := range axes {
		named := credential.IsName(a.Key)
		for j, v := range a.Values {
			mayHaveText := len(v) > 0 && (v[0] == '"' || v[0] == '[' || v[0] == '{')
			if !named && !mayHaveText {
				continue // most are numbers, and there may be 10,000
			}
			text := string(v)
			if len(v) > 0 && v[0] == '"' && json.Unmarshal(v, &text) != nil {
				continue
			}
			if !credential.IsValue(a.Key, text) && len(credential.Find(text)) == 0 {
				continue
			}
			if &shown[0] == &axes[0] {
				shown = slices.Clone(axes)
			}
			if &shown[i].Values[0] == &a.Values[0] {
				shown[i].Values = slices.Clone(a.Values)
			}
			shown[i].Values[j] = json.RawMessage(`"` + hiddenValue + `"`)
		}
	}
	return shown
}

// ForeignError reports that a request has placeholders for secrets that the caller may not use.
type ForeignError struct {
	Submission uint64
	// Keys lists the settings for which the caller must supply their own values.
	Keys []string
}

func (e *ForeignError) Error() string {
	return fmt.Sprintf("submission %d contains another user's secrets: %s", e.Submission, strings.Join(e.Keys, ", "))
}

// FillIn replaces the placeholders in a request with the real values. stored returns a submission's
// spec, or nil if there is none, and whether the caller may use its secrets. The error is an *Error
// or a *ForeignError.
func FillIn(r *Request, stored func(submission uint64) (s *fsm.Spec, may bool)) error {
	known := map[string]string{}
	foreign := &ForeignError{}
	for _, text := range requestTexts(r) {
		for _, m := range hiddenPlaceholder().FindAllStringSubmatch(*text, -1) {
			if _, done := known[m[0]]; done {
				continue
			}
			x, may := secretAt(stored, m[1], m[2])
			if x == nil {
				return refuse(Problem{Message: message.New("config.hidden_value_unknown", "value", m[0]), Hint: message.New("config.hint_hidden_value")})
			}
			known[m[0]] = x.Text
			if !may {
				foreign.Submission, _ = strconv.ParseUint(m[1], 10, 64)
				foreign.Keys = append(foreign.Keys, x.Name())
			}
		}
	}
	if len(foreign.Keys) > 0 {
		return foreign
	}
	if len(known) == 0 {
		return nil
	}
	r.Command = slices.Clone(r.Command)
	r.Set = slices.Clone(r.Set)
	r.Search = slices.Clone(r.Search)
	r.Notify = slices.Clone(r.Notify)
	for _, text := range requestTexts(r) {
		*text = hiddenPlaceholder().ReplaceAllStringFunc(*text, func(place string) string { return known[place] })
	}
	return nil
}

// secretAt returns the secret that a placeholder refers to, or nil if there is none.
func secretAt(stored func(uint64) (*fsm.Spec, bool), submission, at string) (*Secret, bool) {
	number, err := strconv.ParseUint(submission, 10, 64)
	if err != nil {
		return nil, false
	}
	s, may := stored(number)
	if s == nil {
		return nil, false
	}
	for _, x := range Secrets(s) {
		if strconv.Itoa(x.at) == at {
			return &x, may
		}
	}
	return nil, false
}

func requestTexts(r *Request) []*string {
	all := []*string{&r.Config, &r.Name, &r.Image, &r.Script, &r.Stdin}
	for _, list := range [][]string{r.Command, r.Set, r.Search, r.Notify} {
		for i := range list {
			all = append(all, &list[i])
		}
	}
	return all
}

var hiddenPlaceholder = lazyregexp.New(hiddenValue + `_([0-9]+)_([0-9]+)`)

// SecretValues returns the values to mask in the output of a spec's runs: the credentials that are
// recognized in the spec, and the values of its other private variables, except short ones such as
// "cuda".
func SecretValues(s *fsm.Spec) (credentials, others []string) {
	for _, x := range Secrets(s) {
		credentials = append(credentials, x.Text)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Exported)) {
		if credential.IsVariable(name, s.Exported[name]) {
			credentials = append(credentials, s.Exported[name])
		}
	}
	if len(s.Env) == 0 {
		return credentials, nil
	}
	private := Private(s)
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		value := s.Env[name]
		_, isPrivate := slices.BinarySearch(private, name)
		switch {
		case credential.IsVariable(name, value):
			credentials = append(credentials, value)
		case isPrivate && len(value) >= credential.LeastMasked:
			others = append(others, value)
		}
	}
	return credentials, others
}

// Reveals reports whether a spec contains a secret's text where Hidden would have hidden it,
// whether or not it is still recognized there.
func Reveals(s *fsm.Spec, secret Secret) bool {
	own := *s
	return slices.ContainsFunc(Secrets(s), func(x Secret) bool { return x.Text == secret.Text }) ||
		(len(secret.Text) >= leastHidden && slices.ContainsFunc(written(&own), func(text *string) bool { return strings.Contains(*text, secret.Text) }))
}
