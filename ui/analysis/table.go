package analysis

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// EvalPrefix starts the keys of an evaluation's own settings, as opposed to those of its training.
const EvalPrefix = "eval:"

// value is one value of a setting. number is NaN if the value is not numeric.
type value struct {
	json   json.RawMessage
	number float64
}

// valueOf normalizes numbers, since 1e-3, "1e-3" and 0.001 are the same learning rate.
func valueOf(raw json.RawMessage) value {
	text := strings.Trim(string(raw), `"`)
	n, err := strconv.ParseFloat(text, 64)
	// A float cannot represent the last digits of a large seed, and 007 is a name, not a number.
	padded := len(text) > 1 && text[0] == '0' && text[1] != '.' && text[1] != 'e'
	if err != nil || math.IsNaN(n) || math.Abs(n) >= 1<<53 || padded {
		return value{json: raw, number: math.NaN()}
	}
	format := byte('f')
	if n != 0 && math.Abs(n) < 1e-4 {
		format = 'e'
	}
	return value{json: strconv.AppendFloat(nil, n, format, -1, 64), number: n}
}

// absent is the value index of a trial that does not have a setting.
const absent = -1

// column holds the values of one key across all trials.
type column struct {
	key, role string
	values    []value // distinct: numbers ascending, then strings
	at        []int   // per trial: index into values, or absent
}

// Table holds the settings of a set of trials, by key.
type Table struct {
	trials  []Trial
	columns []*column // only the keys whose values differ
	same    api.Params
}

// NewTable separates the settings that differ from those that all trials share.
func NewTable(trials []Trial) *Table {
	type cell struct{ trial, value int }
	type collected struct {
		column
		index map[string]int // by original and by normalized JSON
		cells []cell
	}
	byKey := map[string]*collected{}
	var all []*collected
	for i := range trials {
		for _, p := range trials[i].Settings {
			c := byKey[p.Key]
			if c == nil {
				c = &collected{key: p.Key, index: map[string]int{}}
				byKey[p.Key] = c
				all = append(all, c)
			}
			at, known := c.index[string(p.Value)]
			if !known {
				v := valueOf(p.Value)
				if at, known = c.index[string(v.json)]; !known {
					at = len(c.values)
					c.values = append(c.values, v)
				}
				c.index[string(p.Value)], c.index[string(v.json)] = at, at
			}
			c.cells = append(c.cells, cell{i, at})
		}
	}
	t := &Table{trials: trials, same: api.Params{}}
	for _, c := range all {
		if len(c.values) == 1 && len(c.cells) == len(trials) {
			t.same = append(t.same, fsm.Param{Key: c.key, Value: c.values[0].json})
			continue
		}
		slices.SortFunc(c.values, compareValues)
		moved := make([]int, len(c.values))
		for to, v := range c.values {
			moved[c.index[string(v.json)]] = to
		}
		c.at = slices.Repeat([]int{absent}, len(trials))
		for _, x := range c.cells {
			c.at[x.trial] = moved[x.value]
		}
		t.columns = append(t.columns, &c.column)
	}
	t.assignRoles()
	return t
}

func compareValues(a, b value) int {
	switch aText, bText := math.IsNaN(a.number), math.IsNaN(b.number); {
	case aText && bText:
		return strings.Compare(string(a.json), string(b.json))
	case aText:
		return 1
	case bText:
		return -1
	}
	return cmp.Compare(a.number, b.number)
}

// Keys returns the settings that differ, in the order in which they appear in the trials.
func (t *Table) Keys() []api.SettingKey {
	keys := make([]api.SettingKey, len(t.columns))
	for i, c := range t.columns {
		keys[i] = api.SettingKey{Key: c.key, Role: c.role}
	}
	return keys
}

// Same returns the settings that all trials share.
func (t *Table) Same() api.Params { return t.same }

// Settings returns the values of Keys for the trial with the given index.
func (t *Table) Settings(trial int) api.Params { return settingsIn(t.columns, trial) }

func settingsIn(columns []*column, trial int) api.Params {
	out := api.Params{}
	for _, c := range columns {
		if at := c.at[trial]; at != absent {
			out = append(out, fsm.Param{Key: c.key, Value: c.values[at].json})
		}
	}
	return out
}

func (t *Table) withRole(role string) []*column {
	return slices.DeleteFunc(slices.Clone(t.columns), func(c *column) bool { return c.role != role })
}

// numbers returns the values of a column in ascending order, or nil if any of them is not a number.
func (c *column) numbers() []float64 {
	out := make([]float64, len(c.values))
	for i, v := range c.values {
		out[i] = v.number
		if math.IsNaN(v.number) {
			return nil
		}
	}
	return out
}

// Analyze summarizes the results of the trials. The given notes precede its own.
func (t *Table) Analyze(r *api.Ranking, notes ...message.Message) api.Analysis {
	all := t.all()
	a := api.Analysis{Outcomes: spreadOf(t.trials, all).Outcomes, Seeds: []string{}, Groups: []api.SeedGroup{}}
	for _, c := range t.withRole(roleSeed) {
		a.Seeds = append(a.Seeds, c.key)
	}
	groups := t.groups(r)
	for _, g := range groups[:min(len(groups), maxGroups)] {
		g.Settings = settingsIn(t.withRole(roleSetting), g.members[0])
		averaged := slices.DeleteFunc(slices.Clone(g.members), func(i int) bool { return t.trials[i].Outcome != Completed })
		g.Mixed = t.Mixed(averaged)
		g.Interrupted = t.Interrupted(averaged)
		a.Groups = append(a.Groups, g.SeedGroup)
	}
	a.Tied = len(groups) > 1 && tied(groups[0].Spread, groups[1].Spread)
	a.Effects, a.Unexplained = t.effects(r)
	a.Next = t.next(groups, a.Effects)
	ranked := slices.DeleteFunc(all, func(i int) bool { return !t.trials[i].ranked() })
	a.Notes = a.Codes.SayAll("notes", slices.Concat(notes, t.MixedNotes(ranked), InterruptedNotes(t.Interrupted(ranked))))
	return a
}
