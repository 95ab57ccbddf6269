package present

import (
	"cmp"
	"encoding/json"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// term is one condition in a search.
type term struct {
	field string // before the operator; empty for a bare word
	key   string // field in its original case
	sign  string // ":" or a comparison operator
	text  string // the value to match, in lowercase
	// number is text parsed as a number, or NaN.
	number float64
	// when is text parsed as a time if the field is one of an experiment's times, and nil
	// otherwise.
	when *period
}

// Limits for a search.
const (
	maxSearch = 1000 // bytes
	maxTerms  = 20
)

// signs returns the operators of a term, longest first, since a shorter one may be a prefix of a
// longer one.
func signs() []string { return []string{"<=", ">=", "!=", "<", ">", "=", ":"} }

func parseSearch(text, caller string, now clock) ([]term, error) {
	if len(text) > maxSearch {
		return nil, api.NewError(http.StatusBadRequest, message.New("api.search_too_long", "bytes", len(text), "limit", maxSearch))
	}
	var terms []term
	for _, word := range searchWords(text) {
		t := parseTerm(word)
		if t.sign == ":" && (t.field == "user" || t.field == "owner") && t.text == "me" {
			t.text = strings.ToLower(caller)
		}
		if _, is := timeOf(&fsm.Experiment{}, t.field); is && math.IsNaN(t.number) {
			when, is := now.period(t.text)
			if !is {
				return nil, notTime(t.field, t.text)
			}
			t.when = &when
		}
		terms = append(terms, t)
	}
	if len(terms) > maxTerms {
		return nil, api.NewError(http.StatusBadRequest, message.New("api.search_too_many_words", "limit", maxTerms))
	}
	return terms, nil
}

// searchWords splits at spaces outside quotes. An unclosed quote extends to the end. Escaped quotes
// are dropped, because comparisons ignore quotes.
func searchWords(text string) []string {
	var words []string
	word := strings.Builder{}
	quoted := false
	some := false
	for _, r := range strings.ReplaceAll(text, `\"`, "") {
		switch {
		case r == '"':
			quoted = !quoted
			some = true
		case !quoted && unicode.IsSpace(r):
			if some {
				words = append(words, word.String())
			}
			word.Reset()
			some = false
		default:
			word.WriteRune(r)
			some = true
		}
	}
	if some {
		words = append(words, word.String())
	}
	return slices.DeleteFunc(words, func(w string) bool { return w == "" })
}

func parseTerm(word string) term {
	t := term{text: strings.ToLower(word), number: math.NaN()}
	i := strings.IndexAny(word, "<>=!:")
	if i > 0 && word[i] == ':' && !slices.Contains(searchFields(), strings.ToLower(word[:i])) {
		i = strings.IndexAny(word, "<>=!") // the colon is part of a name
	}
	if i <= 0 {
		return t
	}
	for _, sign := range signs() {
		value, is := strings.CutPrefix(word[i:], sign)
		if !is || value == "" {
			continue
		}
		t.field = strings.ToLower(word[:i])
		t.sign = sign
		t.text = strings.ToLower(value)
		t.key = word[:i]
		t.number = number(value)
		return t
	}
	return t
}

// number parses a decimal number. It returns NaN for anything else.
func number(text string) float64 {
	v, err := strconv.ParseFloat(text, 64)
	// Reject hexadecimal and words such as inf.
	if err != nil || strings.ContainsAny(text, "_nNpPxX") {
		return math.NaN()
	}
	return v
}

// searchFields returns the field names that may precede a colon.
func searchFields() []string {
	return []string{"user", "owner", "project", "status", "tag", "name", "machine", "node"}
}

// found reports whether an experiment matches all terms.
func (s *Presenter) found(e *fsm.Experiment, terms []term) bool {
	text := ""
	for _, t := range terms {
		switch t.sign {
		case "":
			if text == "" {
				text = s.textOf(e)
			}
			if !strings.Contains(text, t.text) && !s.hasWord(e, t.text) {
				return false
			}
		case ":":
			if !s.fieldHas(e, t) {
				return false
			}
		default:
			if !s.compares(e, t) {
				return false
			}
		}
	}
	return true
}

// hasWord reports whether a word is the start of an experiment's commit, or one of its parameters
// without a value, as in suffix="".
func (s *Presenter) hasWord(e *fsm.Experiment, word string) bool {
	if key, is := strings.CutSuffix(word, "="); is {
		return s.param(e, key) != nil
	}
	const shortHash = 7 // as in git; shorter words would match by chance
	isHash := len(word) >= shortHash && strings.Trim(word, "0123456789abcdef") == ""
	return isHash && s.Commit != nil && strings.HasPrefix(s.Commit(e), word)
}

func (s *Presenter) fieldHas(e *fsm.Experiment, t term) bool {
	in := func(s string) bool { return strings.Contains(strings.ToLower(s), t.text) }
	switch t.field {
	case "user", "owner":
		return strings.EqualFold(e.User, t.text)
	case "project":
		return in(e.Project)
	case "status":
		return strings.EqualFold(string(e.Status), t.text) || (e.IsPaused() && strings.EqualFold("paused", t.text))
	case "tag":
		return slices.ContainsFunc(e.Tags, in)
	case "name":
		return in(s.Name(e))
	}
	a := s.ranIn(e)
	return a != nil && slices.ContainsFunc(s.nodesOf(a), in)
}

// compares evaluates a comparison against a time, a parameter, or else a metric. An experiment
// without the field never matches, not even with "!=".
func (s *Presenter) compares(e *fsm.Experiment, t term) bool {
	if t.when != nil {
		at, _ := timeOf(e, t.field)
		return !at.IsZero() && t.when.holds(t.sign, at)
	}
	if v := s.param(e, t.key); v != nil {
		text := strings.ToLower(ParamText(v))
		switch n := number(text); {
		case math.IsNaN(t.number):
			return holds(t.sign, strings.Compare(withoutQuotes(text), withoutQuotes(t.text)))
		case !math.IsNaN(n):
			return holds(t.sign, cmp.Compare(n, t.number)) || (t.sign == "=" && displayed(n) == t.number)
		case e.Results.Find(t.field) == nil: // otherwise --loss focal would hide the metric loss
			return t.sign == "!="
		}
	}
	of := "metrics"
	name := t.field
	if first, rest, is := strings.Cut(t.field, "."); is && (first == "min" || first == "max" || first == "metrics") {
		of = first
		name = rest
	}
	// A filter, unlike a goal, matches if any of the metrics that end in the name does.
	named := e.Results.Named(name)
	if len(named) == 0 {
		named = []*fsm.Metric{e.Results.Find(name)}
	}
	return slices.ContainsFunc(named, func(m *fsm.Metric) bool {
		if m == nil {
			return false
		}
		v := m.Figure(of)
		return !math.IsNaN(v) && !math.IsInf(v, 0) && !math.IsNaN(t.number) && holds(t.sign, cmp.Compare(v, t.number))
	})
}

func holds(sign string, order int) bool {
	switch sign {
	case "<":
		return order < 0
	case "<=":
		return order <= 0
	case ">":
		return order > 0
	case ">=":
		return order >= 0
	case "!=":
		return order != 0
	}
	return order == 0
}

// ParamText returns a value as tables show it.
func ParamText(v json.RawMessage) string {
	if string(v) == "null" {
		return "null"
	}
	return plainValue(v)
}

// withoutQuotes removes quotes and their escapes, so that ["a","b"] can be typed as it is shown.
func withoutQuotes(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, `"`, ""), `\`, "")
}

// displayed returns a parameter as the web UI shows it, which rounds long sampled values.
func displayed(n float64) float64 {
	if n == math.Trunc(n) || n == number(strconv.FormatFloat(n, 'g', 5, 64)) {
		return n
	}
	return number(strconv.FormatFloat(n, 'g', 3, 64))
}
