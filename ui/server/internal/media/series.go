package media

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/ui/api"
)

// Series holds the files of one kind in one directory. It is immutable.
type Series struct {
	api.MediaSeries
	// All lists the files, ordered by step and sample.
	All []api.MediaFile
}

// maxSamples is the maximum number of sample names that a series reports.
const maxSamples = 1000

// Group groups the media files of one attempt into series, the most informative first.
func Group(files []runs.File, attempt int) []*Series {
	shapes := map[string][]name{}
	for _, f := range files {
		n, key := parseName(f)
		shapes[key] = append(shapes[key], n)
	}
	type key struct{ kind, axis, dir string }
	found := map[key][]api.MediaFile{}
	for _, names := range shapes {
		s, kind := newShape(names), KindOf(names[0].file.Path)
		slot, axis := s.stepSlot()
		s.place(slot, func(n *name, dir, sample string) {
			f := api.MediaFile{Path: n.file.Path, Attempt: attempt, Sample: sample, Size: n.file.Size, ModifiedAt: n.file.Modified}
			if slot >= 0 {
				f.Step = n.value(slot)
			}
			k := key{kind, axis, dir}
			found[k] = append(found[k], f)
		})
	}
	var all []*Series
	for k, list := range found {
		sortFiles(list)
		if numberTwins(list) {
			sortFiles(list)
		}
		all = append(all, newSeries(api.MediaSeries{ID: k.kind + ":" + k.axis + ":" + k.dir, Dir: k.dir, Kind: k.kind, Axis: k.axis}, list))
	}
	return sorted(all)
}

func sortFiles(list []api.MediaFile) {
	slices.SortFunc(list, func(a, b api.MediaFile) int {
		if a.Step != b.Step {
			return cmp.Compare(a.Step, b.Step)
		}
		if a.Sample != b.Sample {
			return natural(a.Sample, b.Sample)
		}
		return cmp.Or(a.ModifiedAt.Compare(b.ModifiedAt), strings.Compare(a.Path, b.Path))
	})
}

// numberTwins assigns distinct sample names to files with the same step and sample, such as a.png
// and a.svg, and reports whether there were any.
func numberTwins(list []api.MediaFile) (found bool) {
	first := 0
	for i := 1; i < len(list); i++ {
		if list[i].Step != list[first].Step || list[i].Sample != list[first].Sample {
			first = i
			continue
		}
		list[i].Sample, found = strings.TrimSpace(list[i].Sample+" ("+strconv.Itoa(i-first+1)+")"), true
	}
	return found
}

func newSeries(about api.MediaSeries, files []api.MediaFile) *Series {
	s := &Series{MediaSeries: about, All: files}
	s.Steps, s.Files, s.Newest = []float64{}, len(files), files[0]
	samples := map[string]bool{}
	for i, f := range files {
		samples[f.Sample] = true
		switch {
		case s.Axis != "" && (i == 0 || f.Step != files[i-1].Step):
			s.Steps, s.Newest = append(s.Steps, f.Step), f
		case s.Axis == "" && f.ModifiedAt.After(s.Newest.ModifiedAt):
			s.Newest = f
		}
	}
	names := slices.SortedFunc(maps.Keys(samples), natural)
	s.Samples, s.SampleCount = slices.Clone(names[:min(len(names), maxSamples)]), len(names)
	return s
}

// sorted orders images before other kinds, and series with steps before files written once.
func sorted(all []*Series) []*Series {
	kinds := []string{api.MediaImage, api.MediaVideo, api.MediaAudio, api.MediaHTML, api.MediaTable}
	slices.SortFunc(all, func(a, b *Series) int {
		return cmp.Or(cmp.Compare(slices.Index(kinds, a.Kind), slices.Index(kinds, b.Kind)), cmp.Compare(min(len(b.Steps), 1), min(len(a.Steps), 1)),
			cmp.Compare(plainTable(a), plainTable(b)), natural(a.Dir, b.Dir), strings.Compare(a.ID, b.ID))
	})
	return all
}

// plainTable returns 1 for tables whose name does not suggest a chart, and 0 for all other series.
func plainTable(s *Series) int {
	name := letters(s.Newest.Path[strings.LastIndexByte(s.Newest.Path, '/')+1:])
	if s.Kind != api.MediaTable || strings.Contains(name, "conf") || strings.Contains(name, "pred") {
		return 0
	}
	return 1
}

// Join prepends to an attempt's series the files that an earlier attempt wrote before their first
// steps, so that an interrupted run has continuous series.
func Join(later, earlier []*Series) []*Series {
	all := map[string]*Series{}
	for _, s := range later {
		all[s.ID] = s
	}
	for _, old := range earlier {
		s := all[old.ID]
		if s == nil {
			all[old.ID] = old
		} else if cut := old.firstAt(s.All[0].Step); cut > 0 {
			all[old.ID] = newSeries(s.MediaSeries, slices.Concat(old.All[:cut], s.All))
		}
	}
	return sorted(slices.Collect(maps.Values(all)))
}

// firstAt returns the index of the first file at or after a step.
func (s *Series) firstAt(step float64) int {
	i, _ := slices.BinarySearchFunc(s.All, step, func(f api.MediaFile, step float64) int { return cmp.Compare(f.Step, step) })
	return i
}

// natural compares strings in natural order: img_2 before img_10.
func natural(a, b string) int {
	i, j := 0, 0
	for i < len(a) && j < len(b) {
		if !isDigit(a[i]) || !isDigit(b[j]) {
			if a[i] != b[j] {
				return cmp.Compare(a[i], b[j])
			}
			i, j = i+1, j+1
			continue
		}
		x, y := significant(a, &i), significant(b, &j)
		if x != y {
			return cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(x, y))
		}
	}
	return cmp.Or(cmp.Compare(len(a)-i, len(b)-j), strings.Compare(a, b))
}

// significant advances *at past a run of digits and returns them without leading zeros.
func significant(s string, at *int) string {
	for *at < len(s) && s[*at] == '0' {
		*at++
	}
	from := *at
	for *at < len(s) && isDigit(s[*at]) {
		*at++
	}
	return s[from:*at]
}
