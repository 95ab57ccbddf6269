package spec

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// NotChosen is the placeholder in a trial's config and command for a value that has not been chosen
// yet.
const NotChosen = "not-chosen-yet"

// search stores the config's search in the spec.
func (m *maker) search(b *block) {
	if len(m.problems) > 0 {
		return // an unparsable range would count as missing
	}
	keys, _, err := b.search.space(m.root, b.whole)
	if bad, ok := asProblems(err); ok {
		m.problems = append(m.problems, bad.Problems...)
		return
	}
	s := b.search.settings
	for _, k := range keys {
		s.Ranges = append(s.Ranges, k.Range)
	}
	if size := s.Size(); size < float64(s.Trials) {
		s.Trials = int(size)
		if b.search.pair.Val.Get("trials") != nil {
			m.warn(at(b.search.pair.Val.Get("trials").Key, Problem{Key: searchPath + ".trials", Message: message.New("search.few_combinations", "count", s.Trials)}))
		}
	}
	if m.spec.MaxParallel == 0 && s.Method == fsm.SearchTPE {
		// Trials that all start together cannot learn from each other.
		m.spec.MaxParallel = max(2, (s.Trials+3)/4)
	}
	m.spec.Search = &s
	m.lists = true
	m.warnRanges(b.search)
}

// warnRanges warns about ranges that probably do not do what the user intended.
func (m *maker) warnRanges(b *searchBlock) {
	var names []string
	flatten(m.root, "", func(key string, _ *yamldoc.Value) { names = append(names, key) })
	for _, k := range b.keys {
		warn := func(what, hint message.Message) {
			m.warn(at(k.said.Key, Problem{Key: rangesPath + "." + k.Key, Message: what, Hint: hint}))
		}
		if slices.ContainsFunc(m.request.Set, func(set string) bool { return strings.HasPrefix(set, k.Key+"=") }) {
			warn(message.New("search.set_ignored", "key", message.Clip(k.Key, 60)), message.New("search.hint_set_ignored"))
		}
		if _, p, _, _ := yamldoc.Locate(m.root, strings.Split(k.Key, ".")); p != nil || len(names) > 1000 {
			continue
		}
		if near := Nearest(k.Key, names); near != "" && !slices.ContainsFunc(placeholders(&m.spec), func(a reference) bool { return a.key == k.Key }) {
			warn(message.New("search.new_key", "key", message.Clip(k.Key, 60)), message.New("config.hint_nearest", "key", near))
		}
	}
}

// space returns the search space: the explicit ranges, followed by the config's lists, which a grid
// would sweep. Lists with a single value are returned separately.
func (b *searchBlock) space(root *yamldoc.Value, whole bool) (keys []searched, single []axis, err error) {
	keys = slices.Clone(b.keys)
	w := gridWalk{seen: map[string]bool{}}
	if !whole {
		w.walk(root, "")
	}
	for _, a := range w.found {
		if len(a.values) == 1 && !b.ranges(a.key) {
			single = append(single, a)
		} else if len(a.values) > 1 {
			k := searched{Key: a.key, said: a.pair}
			k.offer(a.values)
			keys = append(keys, k)
		}
	}
	switch {
	case len(keys) == 0:
		return nil, nil, refuse(at(b.pair.Key, Problem{Key: searchPath, Message: message.New("search.nothing_to_search"), Hint: message.New("search.hint_block")}))
	case len(keys) > maxRanges:
		return nil, nil, refuse(at(b.pair.Key, Problem{Key: searchPath, Message: message.New("search.too_many_ranges", "limit", maxRanges)}))
	}
	for i, k := range keys {
		if what := k.unusable(root, keys[:i], i < len(b.keys)); !what.IsZero() {
			return nil, nil, refuse(at(k.said.Key, Problem{Key: k.Key, Message: what}))
		}
	}
	return keys, single, nil
}

// unusable returns the reason why a key cannot be searched together with the preceding keys. named
// is set if the key comes from cvlab.search rather than from a list in the config.
func (k *searched) unusable(root *yamldoc.Value, before []searched, named bool) message.Message {
	for _, o := range before {
		if strings.HasPrefix(k.Key+".", o.Key+".") || strings.HasPrefix(o.Key, k.Key+".") {
			return message.New("search.key_twice", "key", message.Clip(o.Key, 60), "line", o.said.Key.Line)
		}
	}
	if !named {
		return message.Message{}
	}
	parts := strings.Split(k.Key, ".")
	if slices.Contains([]string{blockKey, deviceKey, "project"}, parts[0]) || slices.Contains(parts, "") ||
		usertext.HasControl(k.Key) || strings.Contains(k.Key, "=") || k.Key != strings.TrimSpace(k.Key) {
		return message.New("search.key_invalid", "key", usertext.Quote(k.Key))
	}
	if _, _, _, err := yamldoc.Locate(root, parts); err != nil {
		return yamldoc.Reason(err)
	}
	return message.Message{}
}

// chosenTrial reparses a search's config and returns its data with one trial's values. Keys that
// the config lacks are added.
func chosenTrial(s *fsm.Spec, ordinal int) (*renderer, error) {
	point := s.Search.Point(ordinal)
	if ordinal < 0 || ordinal >= s.Search.Trials || (point != nil && !s.Search.Has(point)) {
		return nil, fmt.Errorf("the search has no trial %d", ordinal)
	}
	r := &renderer{text: s.Config, kit: s.NeedsKit()}
	b, err := r.loadSearch()
	if err != nil {
		return nil, err
	}
	keys, single, err := b.search.space(r.root, b.whole)
	if err != nil {
		return nil, err
	}
	if !slices.EqualFunc(keys, s.Search.Ranges, func(k searched, r fsm.Range) bool { return k.Key == r.Key && len(k.choices) == len(r.Choices) }) {
		return nil, errors.New("the ranges of the spec do not match its config")
	}
	for i, k := range keys {
		p := pick{axis{key: k.Key, pair: k.said}, &yamldoc.Value{Kind: yaml.ScalarNode, Tag: "!!str", Text: NotChosen, Plain: true}}
		if i < len(b.search.keys) {
			_, p.pair, _, _ = yamldoc.Locate(r.root, strings.Split(k.Key, "."))
			if p.pair == nil {
				return nil, refuse(at(k.said.Key, Problem{Key: k.Key, Message: message.New("search.key_invalid", "key", usertext.Quote(k.Key))}))
			}
		}
		switch {
		case point == nil:
		case len(k.choices) > 0:
			p.value = k.choices[int(point[i])]
		case k.Integer:
			p.value.Tag = "!!int"
			p.value.Text = string(k.Value(point[i]))
		default:
			p.value.Tag = "!!float"
			p.value.Text = string(k.Value(point[i]))
		}
		r.picks = append(r.picks, p)
	}
	for _, a := range single {
		if !r.kit { // cvlab-kit does this itself
			r.picks = append(r.picks, pick{a, a.values[0]})
		}
	}
	return r, nil
}

// loadSearch parses the renderer's text, after adding any searched keys that it lacks.
func (r *renderer) loadSearch() (*block, error) {
	for added := false; ; added = true {
		var err error
		r.root, err = load(r.text)
		if err != nil {
			return nil, err
		}
		b := readBlock(r.root, &report{})
		if b.search == nil {
			return nil, errors.New("the config of the spec has no search")
		}
		var missing []string
		for _, k := range b.search.keys {
			if _, p, _, _ := yamldoc.Locate(r.root, strings.Split(k.Key, ".")); p == nil {
				missing = append(missing, k.Key+"=null")
			}
		}
		r.search = b.search.pair
		if added || len(missing) == 0 {
			return b, nil
		}
		r.text, err = withSets(r.text, missing, r.kit)
		if err != nil {
			return nil, err
		}
	}
}

// withEnds assigns the first value of each range to a search's first trial, and the last value to
// its last trial, so that both can be checked.
func withEnds(s fsm.Spec) fsm.Spec {
	if s.Search == nil {
		return s
	}
	var first, last fsm.Point
	for _, r := range s.Search.Ranges {
		if len(r.Choices) > 0 {
			r.Max = r.Size() - 1
		}
		first, last = append(first, r.Min), append(last, r.Max)
	}
	s.Search = s.Search.With(s.Search.Trials-1, last).With(0, first)
	return s
}

func searchedKeys(s *fsm.Spec) []string {
	if s.Search == nil {
		return nil
	}
	keys := make([]string, len(s.Search.Ranges))
	for i, r := range s.Search.Ranges {
		keys[i] = r.Key
	}
	return keys
}

// askedSearch returns the settings of a search. Its ranges are left to the config, where secrets
// are hidden.
func askedSearch(s *fsm.Spec) any {
	if s.Search == nil {
		return nil
	}
	return struct {
		Trials int              `json:"trials"`
		Method fsm.SearchMethod `json:"method"`
		Seed   *uint64          `json:"seed,omitempty"`
		Metric string           `json:"metric,omitempty"`
		Stop   fsm.StopRule     `json:"stop,omitempty"`
	}{s.Search.Trials, s.Search.Method, s.Search.Seed, s.Search.Metric, s.Search.Stop}
}

// HiddenSearch returns a search with the secrets in its choices hidden. s may be nil.
func HiddenSearch(s *fsm.Search) *fsm.Search {
	if s == nil {
		return nil
	}
	shown := *s
	shown.Ranges = slices.Clone(s.Ranges)
	for i, r := range s.Ranges {
		shown.Ranges[i].Choices = HiddenAxes([]fsm.Axis{{Key: r.Key, Values: r.Choices}})[0].Values
	}
	return &shown
}
