package resume

import (
	"bytes"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/spec"
)

// maxPrograms is the number of commands of one attempt whose parameters are kept.
const maxPrograms = 100

// addParameters keeps the newest report of each command.
func (f *Facts) addParameters(fact Fact) {
	if i := slices.IndexFunc(f.parameters, func(p Fact) bool { return p.Program == fact.Program }); i >= 0 {
		f.parameters[i] = fact
	} else if len(f.parameters) < maxPrograms {
		f.parameters = append(f.parameters, fact)
	}
}

// Received returns the parameters of the attempt's main program: the one that trains, or else the
// one that has the most. If it ran several times, only the values that were always the same count.
func (f *Facts) Received() (got spec.Received) {
	if len(f.parameters) == 0 {
		return got
	}
	main := slices.MaxFunc(f.parameters, func(a, b Fact) int { return len(a.Values) - len(b.Values) })
	if steps := f.of(kindStep, false); len(steps) > 0 {
		if i := slices.IndexFunc(f.parameters, func(p Fact) bool { return p.script() == steps[0].script() }); i >= 0 {
			main = f.parameters[i]
		}
	}
	got = spec.Received{Program: main.script(), Parameters: slices.Clone(main.Values)}
	for _, other := range f.parameters {
		if other.script() != got.Program || other.Program == main.Program {
			continue
		}
		values := map[string][]byte{}
		for _, p := range other.Values {
			values[p.Key] = p.Value
		}
		got.Parameters = slices.DeleteFunc(got.Parameters, func(p spec.Parameter) bool { return !bytes.Equal(values[p.Key], p.Value) })
	}
	return got
}

// script returns Program without the checksum of its arguments.
func (f *Fact) script() string { return f.Program[:max(0, strings.LastIndexByte(f.Program, ' '))] }
