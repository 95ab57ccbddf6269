package spec

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

const (
	searchKey  = "search"
	searchPath = blockKey + "." + searchKey
	rangesPath = searchPath + ".ranges"

	usualTrials = 20
	usualFactor = 3
	maxFactor   = 10
	maxSeed     = 1<<31 - 1
	maxCheck    = 1_000_000_000
	// maxRanges is far above what any number of trials can explore.
	maxRanges = 100
)

// searchBlock is the parsed cvlab.search.
type searchBlock struct {
	pair *yamldoc.Pair
	// settings holds everything but the ranges, to which the config's lists are added later.
	settings fsm.Search
	keys     []searched
}

// searched is one config key with its range.
type searched struct {
	fsm.Range
	// said is the range's location in the text, and choices holds its values there.
	said    *yamldoc.Pair
	choices []*yamldoc.Value
}

// ranges reports whether a search has a range for key. b may be nil.
func (b *searchBlock) ranges(key string) bool {
	return b != nil && slices.ContainsFunc(b.keys, func(k searched) bool { return k.Key == key })
}

// field is one key of a map with fixed keys.
type field struct {
	key  string
	read func(p *yamldoc.Pair) error
	hint message.Message
}

// into returns a field reader that stores the parsed value in to.
func into[T any](to *T, read func(v *yamldoc.Value) (T, error)) func(*yamldoc.Pair) error {
	return func(p *yamldoc.Pair) (err error) {
		*to, err = read(p.Val)
		return err
	}
}

func wholeFrom(least, most int) func(v *yamldoc.Value) (int, error) {
	return func(v *yamldoc.Value) (int, error) { return wholeNumber(v, least, most) }
}

// readFields parses a map with fixed keys and reports whether it is valid. other holds hints for
// keys that other tools use.
func readFields(m *yamldoc.Value, path string, fields []field, other map[string]message.Message, r *report) bool {
	var names []string
	for _, f := range fields {
		names = append(names, f.key)
	}
	fine := true
	for _, p := range m.Pairs {
		key := p.Key.Value
		i := slices.Index(names, key)
		if i < 0 {
			hint := message.New("config.hint_known_keys", "keys", strings.Join(names, ", "))
			if h, known := other[key]; known {
				hint = h
			} else if near := Nearest(key, names); near != "" {
				hint = message.New("config.hint_nearest", "key", near)
			}
			r.add(at(p.Key, Problem{Key: path + "." + key, Message: message.New("config.unknown_key"), Hint: hint}))
			fine = false
		} else if p.Val.IsNull() {
			continue
		} else if err := fields[i].read(p); err != nil {
			r.add(at(p.Val.Place(), Problem{Key: path + "." + key, Message: message.Of(err), Hint: fields[i].hint}))
			fine = false
		}
	}
	return fine
}

// readSearch parses cvlab.search and adds all its problems to r.
func readSearch(p *yamldoc.Pair, r *report) *searchBlock {
	b := &searchBlock{pair: p, settings: fsm.Search{Trials: usualTrials}}
	if !p.Val.IsMap() {
		r.add(at(p.Val.Place(), Problem{Key: searchPath, Message: message.New("config.not_map", "value", quoted(p.Val)), Hint: message.New("search.hint_block")}))
		return b
	}
	s := &b.settings
	method := string(fsm.SearchTPE)
	goal := ""
	stop := "none"
	seed := -1
	ranges, parallel := message.New("config.hint_nearest", "key", "ranges"), message.New("search.hint_parallel")
	fine := readFields(p.Val, searchPath, []field{
		{"trials", into(&s.Trials, wholeFrom(1, MaxSweep)), message.New("search.hint_trials")},
		{"method", into(&method, oneOf(string(fsm.SearchTPE), string(fsm.SearchRandom))), message.New("search.hint_method")},
		{"seed", into(&seed, wholeFrom(0, maxSeed)), message.New("search.hint_seed")},
		{"metric", into(&s.Metric, readMetric), message.New("search.hint_metric")},
		{"goal", into(&goal, oneOf("min", "max", "minimize", "maximize")), message.New("search.hint_goal")},
		{"stop", into(&stop, oneOf(string(fsm.StopHalving), string(fsm.StopMedian), "none")), message.New("search.hint_stop")},
		{"first_check", into(&s.FirstCheck, wholeFrom(1, maxCheck)), message.New("search.hint_first_check")},
		{"factor", into(&s.Factor, wholeFrom(2, maxFactor)), message.New("search.hint_factor")},
		{"ranges", func(p *yamldoc.Pair) error { return b.readRanges(p.Val, "", r) }, message.New("search.hint_range")},
	}, map[string]message.Message{
		"parameters": ranges, "params": ranges, "space": ranges, "parallel": parallel, "max_parallel": parallel,
		"early_terminate": message.New("search.hint_stop"), "pruner": message.New("search.hint_stop"), "direction": message.New("search.hint_goal"),
	}, r)
	if !fine {
		return b
	}
	s.Method = fsm.SearchMethod(method)
	s.Goal = fsm.Goal(strings.TrimSuffix(goal, "imize"))
	if seed >= 0 {
		s.Seed = new(uint64(seed))
	}
	if stop != "none" {
		s.Stop = fsm.StopRule(stop)
	}
	b.complete(r)
	return b
}

// complete fills in derived settings and reports conflicting ones.
func (b *searchBlock) complete(r *report) {
	s := &b.settings
	wrong := func(key string, what, hint message.Message) {
		r.add(at(b.pair.Val.Get(key).Key, Problem{Key: searchPath + "." + key, Message: what, Hint: hint}))
	}
	if s.Metric != "" && s.Goal == "" {
		s.Goal = fsm.Goal(metricname.GuessGoal(s.Metric))
		if s.Goal == "" {
			wrong("metric", message.New("search.goal_unknown", "metric", s.Metric), message.New("search.hint_goal"))
		}
	}
	if s.FirstCheck > 0 && s.Stop == "" {
		wrong("first_check", message.New("search.needs_stop"), message.New("search.hint_stop"))
	}
	switch {
	case s.Factor > 0 && s.Stop != fsm.StopHalving:
		wrong("factor", message.New("search.needs_halving"), message.New("search.hint_stop"))
	case s.Factor == 0 && s.Stop == fsm.StopHalving:
		s.Factor = usualFactor
	}
}

func readMetric(v *yamldoc.Value) (string, error) {
	if len(v.Text) > fsm.MaxMetricName {
		return "", message.Err("config.name_too_long", "size", len(v.Text), "limit", fsm.MaxMetricName)
	}
	return readName(v)
}

// readRanges parses a map of ranges. A nested map that contains another map or a list, and neither
// min nor max, is treated as a nesting level of the config.
func (b *searchBlock) readRanges(m *yamldoc.Value, prefix string, r *report) error {
	if !m.IsMap() {
		return message.Err("config.not_map", "value", quoted(m))
	}
	for _, p := range m.Pairs {
		k := searched{Key: prefix + p.Key.Value, said: p}
		var err error
		switch v := p.Val; {
		case len(b.keys) >= maxRanges:
			return message.Err("search.too_many_ranges", "limit", maxRanges)
		case v.IsList() && len(v.Items) > 0:
			k.offer(v.Items)
		case v.IsMap() && v.Get("values") != nil:
			err = message.Err("search.not_range", "value", "{values: …}")
		case v.IsMap() && v.Get("min") == nil && v.Get("max") == nil && slices.ContainsFunc(v.Pairs, func(p *yamldoc.Pair) bool { return !p.Val.IsScalar() }):
			if err := b.readRanges(v, k.Key+".", r); err != nil {
				return err
			}
			continue
		case v.IsMap():
			if !k.readNumbers(r) {
				continue
			}
		default:
			err = message.Err("search.not_range", "value", quoted(v))
		}
		if err != nil {
			r.add(at(p.Key, Problem{Key: rangesPath + "." + k.Key, Message: message.Of(err), Hint: message.New("search.hint_range")}))
			continue
		}
		b.keys = append(b.keys, k)
	}
	return nil
}

func (k *searched) offer(choices []*yamldoc.Value) {
	k.choices = choices
	for _, v := range choices {
		k.Choices = append(k.Choices, v.JSON())
	}
}

// readNumbers parses {min: 1, max: 9} and reports whether it is valid. As in W&B, endpoints written
// without a dot select integers.
func (k *searched) readNumbers(r *report) bool {
	m := k.said.Val
	path := rangesPath + "." + k.Key
	hint := message.New("search.hint_range")
	said := func(key string) bool { return m.Get(key) != nil && !m.Get(key).Val.IsNull() }
	k.Integer = !slices.ContainsFunc([]string{"min", "max", "step"}, func(key string) bool { return said(key) && m.Get(key).Val.Tag != "!!int" })
	if !readFields(m, path, []field{
		{"min", into(&k.Min, readNumber), hint},
		{"max", into(&k.Max, readNumber), hint},
		{"step", into(&k.Step, readNumber), hint},
		{"log", into(&k.Log, readBool), hint},
		{"integer", into(&k.Integer, readBool), hint},
	}, map[string]message.Message{"low": hint, "high": hint, "distribution": hint}, r) {
		return false
	}
	fraction := func(x float64) bool { return x != math.Trunc(x) }
	var what message.Message
	switch {
	case !said("min") || !said("max"):
		what = message.New("search.end_missing")
	case k.Min >= k.Max:
		what = message.New("search.ends_reversed")
	case k.Log && k.Min <= 0:
		what = message.New("search.log_of_zero")
	case said("step") && (k.Step <= 0 || k.Size() < 2 || k.Size() > fsm.MaxRangeNumber):
		what = message.New("search.step_invalid")
	case k.Integer && (fraction(k.Min) || fraction(k.Max) || fraction(k.Step)):
		what = message.New("search.not_whole")
	}
	if !what.IsZero() {
		r.add(at(k.said.Key, Problem{Key: path, Message: what, Hint: hint}))
		return false
	}
	if k.Integer && k.Step == 0 {
		k.Step = 1
	}
	if k.Integer && !said("integer") && k.Max-k.Min == 1 {
		least, most := int64(k.Min), int64(k.Max)
		r.warn(at(k.said.Key, Problem{Key: path, Message: message.New("search.only_two", "min", least, "max", most), Hint: message.New("search.hint_only_two", "min", least, "max", most)}))
	}
	return true
}

// readNumber parses an endpoint of a range. 1e-4 is a number here, even in quotes, regardless of
// how YAML types it.
func readNumber(v *yamldoc.Value) (float64, error) {
	x, err := strconv.ParseFloat(strings.ReplaceAll(v.Text, "_", ""), 64)
	if !v.IsScalar() || err != nil || !(math.Abs(x) <= fsm.MaxRangeNumber) {
		return 0, message.Err("search.not_number", "value", quoted(v))
	}
	return x, nil
}
