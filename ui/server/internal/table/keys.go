package table

import (
	"context"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// noKeys is the value of the option By that puts all runs into one row.
const noKeys = "none"

// fields returns the properties of an experiment by which rows can be grouped, besides settings.
func fields() []string { return []string{"name", "project", "sweep", "tags", "user"} }

func fieldOf(p *present.Presenter, e *fsm.Experiment, name string) fsm.Param {
	var text string
	switch name {
	case "name":
		text = p.Name(e)
	case "project":
		text = e.Project
	case "sweep":
		text = strconv.FormatUint(e.Batch, 10)
	case "tags":
		text = strings.Join(p.Experiment(e).Tags, ", ")
	case "user":
		text = e.User
	}
	value, _ := json.Marshal(text) // encoding a string cannot fail
	return fsm.Param{Key: name, Value: value}
}

// settings returns the settings of the runs, and sets the table's Keys and By.
func (b *builder) settings(ctx context.Context, source Source, p *present.Presenter) (*analysis.Table, error) {
	trials := make([]analysis.Trial, len(b.runs))
	lists := source.Settings(p, b.runs)
	for i, setup := range source.Setups(ctx, p, b.runs) {
		trials[i] = analysis.Trial{ID: b.runs[i].ID, Settings: lists[i], Setup: setup, Interrupted: p.Interrupted(b.runs[i])}
		if len(b.runs[i].Results.Names()) == 0 { // it may not have received its parameters yet
			trials[i].Value = math.NaN()
		}
	}
	settings := analysis.NewTable(trials)
	var usual []string
	// Equal settings in different projects are rarely repetitions of one experiment.
	if slices.ContainsFunc(b.runs, func(e *fsm.Experiment) bool { return e.Project != b.runs[0].Project }) {
		usual = append(usual, "project")
	}
	b.out.Keys = []string{}
	for _, k := range settings.Keys() {
		b.out.Keys = append(b.out.Keys, k.Key)
		if k.Role == "setting" {
			usual = append(usual, k.Key)
		}
	}
	all := slices.Clone(b.out.Keys)
	for _, same := range settings.Same() {
		all = append(all, same.Key)
	}
	var err error
	if b.out.By, err = resolveKeys(b.By, usual, all); err != nil {
		return nil, err
	}
	// Different evaluations measure different things, so no grouping may average them.
	for _, key := range usual {
		if strings.HasPrefix(key, analysis.EvalPrefix) && !slices.Contains(b.out.By, key) {
			b.out.By = append(b.out.By, key)
		}
	}
	// A field replaces the setting of that name, which may be a template or absent from some runs.
	added := false
	for _, key := range b.out.By {
		if !slices.Contains(fields(), key) || (key != "project" && slices.Contains(b.out.Keys, key)) {
			continue
		}
		for i, e := range b.runs {
			others := slices.DeleteFunc(slices.Clone(trials[i].Settings), func(s fsm.Param) bool { return s.Key == key })
			trials[i].Settings = append(others, fieldOf(p, e, key))
			added = true
		}
	}
	if added {
		settings = analysis.NewTable(trials)
	}
	return settings, nil
}

// resolveKeys returns the full keys for the names that a user gave, or usual if there are none. As
// in searches, the last part of a dotted key is enough.
func resolveKeys(given, usual, all []string) ([]string, error) {
	names := splitLists(given, func(name string) bool { return slices.Contains(all, name) })
	switch {
	case len(names) == 0:
		return api.NonNil(usual), nil
	case len(names) > maxKeys:
		return nil, &OptionError{"by", message.New("table.too_many", "most", maxKeys, "what", "settings")}
	case len(names) == 1 && names[0] == noKeys && !slices.Contains(all, noKeys):
		return []string{}, nil
	}
	plain := func(s string) string { return strings.ReplaceAll(strings.ToLower(strings.TrimLeft(s, "-")), "-", "_") }
	keys := []string{}
	for _, name := range names {
		var found []string
		for _, matches := range []func(key string) bool{
			func(key string) bool { return key == name },
			func(key string) bool { return plain(key) == plain(name) },
			func(key string) bool { return strings.HasSuffix(plain(key), "."+plain(name)) },
			func(key string) bool { return plain(key) == analysis.EvalPrefix+plain(name) },
		} {
			found = slices.DeleteFunc(slices.Clone(all), func(key string) bool { return !matches(key) })
			if len(found) > 0 {
				break
			}
		}
		if len(found) == 0 && slices.Contains(fields(), plain(name)) {
			found = []string{plain(name)}
		}
		switch {
		case len(found) == 0:
			return nil, &OptionError{"by", message.New("table.key_unknown", "key", message.Clip(name, 100), "keys", splitLists(slices.Concat(Offer(all), fields()), nil))}
		case len(found) > 1:
			return nil, &OptionError{"by", message.New("table.key_ambiguous", "key", message.Clip(name, 100), "keys", Offer(found))}
		case !slices.Contains(keys, found[0]):
			keys = append(keys, found[0])
		}
	}
	return keys, nil
}

// labels returns the values of keys in the run with the given index, as JSON and as text.
func labels(settings *analysis.Table, run int, keys []string) (api.Params, []string) {
	all := map[string]json.RawMessage{}
	for _, s := range slices.Concat(settings.Settings(run), settings.Same()) {
		all[s.Key] = s.Value
	}
	params := api.Params{}
	texts := make([]string, len(keys))
	for i, key := range keys {
		value, has := all[key]
		if !has {
			texts[i] = Missing
			continue
		}
		params = append(params, fsm.Param{Key: key, Value: value})
		texts[i] = present.ParamText(value)
	}
	return params, texts
}
