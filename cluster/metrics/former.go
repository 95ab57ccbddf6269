package metrics

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
)

// formerName says that an earlier release gave the values of a printed series another name.
type formerName struct {
	Name    string  `json:"name"`
	Key     string  `json:"key"` // of the series
	Release release `json:"release"`
}

// release identifies a release whose names of printed values have changed since.
type release string

const (
	release636ba69a release = "636ba69a"
	releaseE41a3922 release = "e41a3922"
)

// formerValue is a value as an earlier release read it from a line.
type formerValue struct {
	name string
	at   int // an offset within its number
}

// formerReaders finds the former names of printed series. Names alone cannot tell them: whether
// "loss.1" was G_loss or D_loss depends on their order in the line. It therefore scans the line that
// starts a series again, as each earlier release did. All other lines cost nothing.
type formerReaders struct {
	names   []formerName
	running map[string]bool // as in printedReader, for release 636ba69a
}

// note takes the first value of the series key. own is set if its line has a position of its own.
func (f *formerReaders) note(l *printedLine, v printedValue, key string, own bool) {
	add := func(name string, of release) {
		found := formerName{Name: name, Key: key, Release: of}
		if name != "" && name != key && !slices.Contains(f.names, found) {
			f.names = append(f.names, found)
		}
	}
	nameIn := func(values []formerValue) string {
		i := slices.IndexFunc(values, func(o formerValue) bool { return v.from <= o.at && o.at < v.to })
		if i < 0 {
			return ""
		}
		return values[i].name
	}

	// Both releases also took the epoch in "PSNR: 30 (Best: 31 @epoch 2)" for the line's own.
	s, signed := readSign(l.text)
	signed = signed && s.epoch >= 0
	own = own || signed
	section := ""
	if l.tagEnd == 0 && !own {
		section = l.tag
	}
	name := nameIn(scan636ba69a(l.text, section))
	switch {
	case name == "":
	case own && f.running == nil:
		f.running = map[string]bool{name: true}
	case own:
		f.running[name] = true
	case f.running[name] && splitIn(name) == "":
		name = "summary/" + name
	}
	add(name, release636ba69a)
	if signed || own && (stepped().Match(l.text) || lead().Match(l.text)) { // it read no other lines
		add(nameIn(scanE41a3922(l.text)), releaseE41a3922)
	}
}

// addFormerNames sets Former of the series. It leaves out a name that could mean another curve.
func addFormerNames(series []Series, former []formerName) {
	if len(former) == 0 {
		return
	}
	keys := make([]string, len(series))
	for i := range series {
		keys[i] = series[i].Key
	}
	for _, f := range former {
		i := slices.Index(keys, f.Key)
		if i < 0 || series[i].File != outputFile || slices.Contains(series[i].Former, f.Name) {
			continue
		}
		// The release mixed several series under this name, or a later one reused it.
		ambiguous := slices.Contains(keys, f.Name) || slices.ContainsFunc(former, func(o formerName) bool {
			return o.Name == f.Name && o.Key != f.Key && (o.Release == f.Release || f.Release == releaseE41a3922)
		})
		// Since release 636ba69a, the goal "acc" finds val/acc, even where it once was train/acc.
		if f.Release == releaseE41a3922 && !ambiguous {
			match := fsm.MatchMetric(f.Name, keys)
			ambiguous = match != "" && match != f.Key
		}
		if !ambiguous {
			series[i].Former = append(series[i].Former, f.Name)
		}
	}
}
