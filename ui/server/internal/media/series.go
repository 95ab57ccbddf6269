package media

import (
	"cmp"
	"maps"
	"path"
	"slices"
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

// Group groups the media files of one attempt, and the images in its event files, into series, the
// most informative first.
func Group(files []runs.File, attempt int, images ...EventImage) []*Series {
	g := groups{}
	entry := func(f runs.File, step float64, sample string) api.MediaFile {
		return api.MediaFile{Path: f.Path, Attempt: attempt, Step: step, Sample: sample, Size: f.Size, ModifiedAt: f.Modified}
	}
	shapes := map[string][]name{}
	for _, f := range files {
		if step, sample, ok := trackerName(f.Path); ok {
			g.add(origin{kind: KindOf(f.Path), axis: api.AxisStep, dir: path.Dir(f.Path)}, entry(f, step, sample))
			continue
		}
		n, key := parseName(f)
		shapes[key] = append(shapes[key], n)
	}
	for _, names := range shapes {
		s := newShape(names)
		kind := KindOf(names[0].file.Path)
		slot, axis := s.stepSlot()
		s.place(slot, func(n *name, dir, sample string) {
			step := 0.0
			if slot >= 0 {
				step = n.value(slot)
			}
			g.add(origin{kind: kind, axis: axis, dir: dir}, entry(n.file, step, sample))
		})
	}
	for i := range images {
		e := &images[i]
		section, sample := path.Split(path.Clean("/" + e.tag.Value()))
		if e.position > 0 {
			sample = nth(sample, e.position)
		}
		f := runs.File{Path: e.path(), Size: e.size, Modified: e.written}
		g.add(origin{kind: api.MediaImage, axis: api.AxisStep, dir: section, events: e.file}, entry(f, float64(e.step), sample))
	}
	return g.series()
}

// origin identifies a session. For images in an event file, dir is the directory part of the tag.
type origin struct{ kind, axis, dir, events string }

// groups collects the files of sessions.
type groups map[origin]*session

func (g groups) add(o origin, f api.MediaFile) {
	s := g[o]
	if s == nil {
		s = &session{began: f.ModifiedAt}
		g[o] = s
	}
	s.files = append(s.files, f)
	if f.ModifiedAt.Before(s.began) {
		s.began = f.ModifiedAt
	}
}

func (g groups) series() []*Series {
	found := map[origin][]*session{}
	for o, s := range g {
		if o.events == "" {
			s.dir = o.dir
			o.dir = stableDir(o.dir)
		} else {
			dir := path.Dir(o.events)
			s.dir = path.Join(dir, o.dir)
			o.dir = path.Join(stableEventDir(dir), o.dir)
			o.events = ""
		}
		found[o] = append(found[o], s)
	}
	var all []*Series
	for o, sessions := range found {
		dir, list := merge(sessions)
		// Numbering can produce a name that a list already has.
		for sortFiles(list); numberDuplicates(list); {
			sortFiles(list)
		}
		all = append(all, newSeries(api.MediaSeries{ID: o.kind + ":" + o.axis + ":" + o.dir, Dir: dir, Kind: o.kind, Axis: o.axis}, list))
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

// numberDuplicates assigns distinct sample names to files with the same step and sample, such as
// a.png and a.svg, and reports whether there were any.
func numberDuplicates(list []api.MediaFile) (found bool) {
	first := 0
	for i := 1; i < len(list); i++ {
		if list[i].Step != list[first].Step || list[i].Sample != list[first].Sample {
			first = i
			continue
		}
		list[i].Sample = nth(list[i].Sample, i-first)
		found = true
	}
	return found
}

func newSeries(about api.MediaSeries, files []api.MediaFile) *Series {
	s := &Series{MediaSeries: about, All: files}
	s.Steps = []float64{}
	s.Files = len(files)
	s.Newest = files[0]
	samples := map[string]bool{}
	for i, f := range files {
		samples[f.Sample] = true
		switch {
		case s.Axis != "" && (i == 0 || f.Step != files[i-1].Step):
			s.Steps = append(s.Steps, f.Step)
			s.Newest = f
		case s.Axis == "" && f.ModifiedAt.After(s.Newest.ModifiedAt):
			s.Newest = f
		}
	}
	names := slices.SortedFunc(maps.Keys(samples), natural)
	s.Samples = slices.Clone(names[:min(len(names), maxSamples)])
	s.SampleCount = len(names)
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
			i++
			j++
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
