package printed

import (
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// formerValue is a value as an earlier release read it from a line.
type formerValue struct {
	name string
	at   int // an offset within its number
}

// formerReaders finds the former names of printed series. Names alone cannot tell them: whether
// "loss.1" was G_loss or D_loss depends on their order in the line. It therefore scans the line
// that starts a series again, as each earlier release did. All other lines cost nothing.
type formerReaders struct {
	names   []formats.FormerName
	running map[string]bool // as in printedReader, for release 636ba69a
}

// note takes the first value of the series key. own is set if its line has a position of its own.
func (f *formerReaders) note(l *printedLine, v printedValue, key string, own bool) {
	add := func(name string, of formats.Release) {
		found := formats.FormerName{Name: name, Key: key, Release: of}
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
	case f.running[name] && formats.SplitIn(name) == "":
		name = "summary/" + name
	}
	add(name, formats.Release636ba69a)
	if signed || (own && (stepped().Match(l.text) || lead().Match(l.text))) { // it read no other lines
		add(nameIn(scanE41a3922(l.text)), formats.ReleaseE41a3922)
	}
}
