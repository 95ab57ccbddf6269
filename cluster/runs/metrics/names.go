package metrics

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// Series is the summary of one series of a run, for listings.
type Series struct {
	// Key is the series name. If other files use the same name for different values, it is prefixed
	// with a path element: "val/loss".
	Key  string
	File string
	// All summarizes the entire series: All.Min, All.Max and their steps. All.Last is the last
	// finite value, at LastStep, or NaN if the series has diverged.
	All      Bucket
	LastStep float64
	// Gaps is the number of values that are not finite, before any divergence.
	Gaps int64
	// Unsorted is set if the steps ever decrease.
	Unsorted bool
	erratic  bool // see key
	// Since is the step at which the series diverged: no value from there on is finite. It is NaN
	// if the series has not diverged.
	Since float64
	// Stepped is set unless all steps are positions in epochs.
	Stepped bool
	// BestSoFar is set by Run.MarkBestSoFar.
	BestSoFar bool
	// Partial is set in a History for a series that repeats only the last attempt's part of
	// another.
	Partial bool

	parts    []part
	trail    trail
	extremes []extreme
	spans    []span
	unplaced int64 // see key
	// skippedLast has the step of an evaluation that is missing at its end, if any.
	skippedLast []float64
}

// entry is one metric of one file, or of the event files of one directory.
type entry struct {
	Series
	of       string // that file or directory
	latestOf string // the same in the latest attempt that had the metric
	head     head
	rows     string  // see key.Counter
	shift    float64 // see pastEntry
}

// Series lists the series of the attempt alone, sorted by key. A metric has the same name across
// files, runs and attempts: a name never includes a time, host or process, and a metric written by
// two loggers is listed once.
func (r *Run) Series() []Series {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.named(r.entries(), false)
}

// named chooses among the entries, as shown does, and gives them their final names.
func (r *Run) named(all []*entry, fromOutput bool) []Series {
	r.placeOpening(all)
	all = r.shown(all, fromOutput)
	byName, byMetric := map[string][]*entry{}, map[string][]*entry{}
	var kept []*entry
	for _, e := range all {
		if e.File == SystemFile || r.isRuled(e) {
			kept = append(kept, e)
			continue
		}
		metric := canonical(e.Key)
		if i := slices.IndexFunc(byMetric[metric], func(o *entry) bool { return o.of != e.of && (o.same(e) || o.covers(e) || e.covers(o)) }); i >= 0 {
			// A newer copy.
			if o := byMetric[metric][i]; path.Base(o.File) == path.Base(e.File) && e.All.N > o.All.N {
				e.Key = o.Key
				*o = *e
			} else if path.Base(o.File) == formats.TrainerState && e.All.From == o.All.From && e.All.To > o.All.To {
				// The Trainer saves its state only with a checkpoint.
				e.Key = o.Key
				e.File = o.File
				e.of = o.of
				*o = *e
			}
			continue
		}
		// A table keeps its names if the event files beside it have other values, such as one per
		// batch.
		if formats.IsEvents(e.File) && slices.ContainsFunc(byName[e.Key], func(o *entry) bool { return path.Dir(o.File) == e.of && o.File != ownFile }) {
			e.Key = "events/" + e.Key
		}
		byMetric[metric] = append(byMetric[metric], e)
		byName[e.Key] = append(byName[e.Key], e)
		kept = append(kept, e)
	}
	for _, list := range byName {
		list = distinguishWandb(list)
		if len(list) > 1 {
			distinguish(list)
		}
	}
	series := make([]Series, len(kept))
	for i, e := range kept {
		series[i] = e.Series
	}
	slices.SortFunc(series, func(a, b Series) int { return cmp.Compare(a.Key, b.Key) })
	judge(series)
	return series
}

// entries lists the metrics in the files: first the run's own metrics.jsonl, then from the top of
// the directory down.
func (r *Run) entries() []*entry {
	var files []*source
	events := map[string]bool{} // directories with event files, and whether their tags name splits
	for _, s := range r.sources {
		if !s.drawn() {
			continue
		}
		files = append(files, s)
		if formats.IsEvents(s.File) {
			dir := path.Dir(s.File)
			events[dir] = events[dir] || slices.ContainsFunc(s.Keys, func(k key) bool { return formats.SplitIn(k.Name) != "" && !strings.HasSuffix(k.Name, "_vs_iterations") })
		}
	}
	slices.SortFunc(files, func(a, b *source) int { return compareFiles(a.File, b.File) })
	var all []*entry
	known := map[[2]string]*entry{}
	for _, s := range files {
		of := formats.WandbRunOf(s.File)
		prefix := ""
		if formats.IsEvents(s.File) {
			of = path.Dir(s.File)
			prefix = eventPrefix(of, events)
		}
		for i := 0; s.Purge != nil && i < len(all); i++ {
			if all[i].of == of {
				r.supersede(&all[i].Series, *s.Purge)
			}
		}
		for i := range s.Keys {
			k := &s.Keys[i]
			// As in TensorBoard, a directory's event files are one run.
			if e := known[[2]string{of, k.Name}]; e != nil && len(e.parts) > 0 {
				r.follow(&e.Series, k, s)
				continue
			}
			e := &entry{of: of, latestOf: of, head: k.Head, rows: k.Counter, Series: Series{Key: k.Name, File: s.File, unplaced: k.Unplaced}}
			r.follow(&e.Series, k, s)
			if prefix != "" && !strings.HasPrefix(k.Name, prefix) {
				e.Key = prefix + k.Name
			}
			known[[2]string{of, k.Name}] = e
			all = append(all, e)
		}
	}
	for _, e := range all {
		e.spans = []span{{r.attempt.Number, e.File, int64(e.All.N)}}
	}
	return slices.DeleteFunc(all, func(e *entry) bool { return len(e.parts) == 0 })
}

// compareFiles orders files by their claim to a name.
func compareFiles(a, b string) int {
	order := func(file string) int {
		switch {
		case file == ownFile:
			return -1
		case formats.IsWandb(file): // last, because W&B's own step only counts calls
			return math.MaxInt
		case formats.IsEvents(file): // after a table beside it, which has the epochs
			return 2*strings.Count(file, "/") + 1
		}
		return 2 * strings.Count(file, "/")
	}
	return cmp.Or(cmp.Compare(order(a), order(b)), cmp.Compare(a, b))
}

// SystemFile is the file in a run directory where the node records GPU and machine usage during the
// run. Its metric names are a separate namespace.
const SystemFile = "system.jsonl"

// ownFile is the file to which the logging library for training scripts writes metrics.
const ownFile = "metrics.jsonl"

// eventPrefix returns the name prefix for a directory of event files: its path relative to an
// ancestor with event files, as created by torch's add_scalars, or its dataset split, as with
// Keras. A directory is not a split if its tags name their own: Ultralytics writes to "train".
func eventPrefix(dir string, events map[string]bool) string {
	for above := path.Dir(dir); above != dir && dir != "."; above = path.Dir(above) {
		if _, has := events[above]; has {
			below := strings.TrimPrefix(strings.TrimPrefix(dir, above), "/")
			return joined(slices.DeleteFunc(strings.Split(below, "/"), passing))
		}
		if above == "." {
			break
		}
	}
	split := formats.SplitWord(path.Base(dir))
	labeled := split != "" && !events[dir]
	for other := range events { // a sibling for another split removes all doubt
		isSibling := split != "" && other != dir && path.Dir(other) == path.Dir(dir)
		labeled = labeled || (isSibling && formats.SplitWord(path.Base(other)) != "")
	}
	if labeled {
		return path.Base(dir) + "/"
	}
	return ""
}

func joined(words []string) string {
	if len(words) == 0 {
		return ""
	}
	return strings.Join(words, "/") + "/"
}

// passing reports whether a path element is specific to one run, such as one that contains a time
// or a process ID.
func passing(word string) bool {
	digits := 0
	for _, r := range word {
		if unicode.IsDigit(r) {
			digits++
		}
	}
	return digits >= 6
}

// canonical normalizes the names that different loggers use for one metric. Hugging Face's
// eval_loss is eval/loss in its event files, its loss is train/loss, and its train_loss is
// train/train_loss.
func canonical(key string) string {
	name := strings.ReplaceAll(strings.ToLower(key), "/", "_")
	for strings.HasPrefix(name, "train_") {
		name = name[len("train_"):]
	}
	return name
}

// distinguish prefixes a path element to the names of different series that share a name. Series
// from the run's own file keep their names.
func distinguish(list []*entry) {
	words := make([][]string, len(list))
	for i, e := range list {
		of := e.of
		if !formats.IsEvents(e.File) {
			of = strings.TrimSuffix(of, path.Ext(of))
		}
		words[i] = slices.DeleteFunc(strings.Split(of, "/"), passing)
	}
	for i, e := range list {
		if e.File == ownFile {
			continue
		}
		prefix := strconv.Itoa(i + 1)
		for _, w := range slices.Backward(words[i]) {
			if !slices.ContainsFunc(slices.Concat(words[:i], words[i+1:]), func(others []string) bool { return slices.Contains(others, w) }) {
				prefix = w
				break
			}
		}
		// Next to train2, train is the name of a run rather than a split.
		if formats.SplitWord(prefix) == "" || !slices.ContainsFunc(slices.Concat(words...), func(w string) bool { return w != prefix && strings.TrimRight(w, "-0123456789") == prefix }) {
			e.Key = prefix + "/" + e.Key
		}
	}
}

// head holds the first values of a series, at the precision common to all loggers.
type head []float32

const headSize = 8

func (h *head) see(v float64) {
	if len(*h) < headSize {
		*h = append(*h, float32(v))
	}
}

// same reports whether two series are the same metric written twice. One may lag behind the other.
func (e *entry) same(o *entry) bool {
	n := min(len(e.head), len(o.head))
	rounded := formats.IsEvents(e.File) != formats.IsEvents(o.File) // Ultralytics' table has five digits or decimals
	equal := func(a, b float32) bool {
		bothNaN := a != a && b != b
		isRounded := rounded && math.Abs(float64(a-b)) <= max(6e-6, 6e-5*math.Abs(float64(a))) && formats.Finite(float64(a))
		return a == b || bothNaN || isRounded
	}
	if n == 0 || (e.All.N == o.All.N && !equal(float32(e.All.Last), float32(o.All.Last))) {
		return false
	}
	return slices.EqualFunc(e.head[:n], o.head[:n], equal)
}

// MarshalText encodes the values in base64, because JSON cannot represent NaN or infinities.
func (h head) MarshalText() ([]byte, error) {
	var b []byte
	for _, v := range h {
		b = binary.LittleEndian.AppendUint32(b, math.Float32bits(v))
	}
	return base64.StdEncoding.AppendEncode(nil, b), nil
}

// UnmarshalText decodes the output of MarshalText.
func (h *head) UnmarshalText(text []byte) error {
	b, err := base64.StdEncoding.DecodeString(string(text))
	if err != nil || len(b)%4 != 0 {
		return fmt.Errorf("%w: the first values of a series", errDamaged)
	}
	for ; len(b) > 0; b = b[4:] {
		*h = append(*h, math.Float32frombits(binary.LittleEndian.Uint32(b)))
	}
	return nil
}

// distinguishWandb renames the W&B series among those that share a name, and returns the others.
// The first run of the lowest rank keeps the name, so that a goal finds it, unless another log has
// the name.
func distinguishWandb(list []*entry) (others []*entry) {
	if len(list) < 2 {
		return list
	}
	others = slices.DeleteFunc(slices.Clone(list), func(e *entry) bool { return formats.IsWandb(e.File) })
	runs := map[int]int{}
	lowest := -1
	for _, e := range list { // sorted by rank and time
		rank, dir := formats.WandbSource(e.File)
		if dir == "" {
			continue
		}
		if lowest < 0 {
			lowest = rank
		}
		runs[rank]++
		if runs[rank] > 1 {
			e.Key = fmt.Sprintf("run%d/%s", runs[rank], e.Key)
		}
		if rank != lowest {
			e.Key = fmt.Sprintf("rank%d/%s", rank, e.Key)
		}
		if len(others) > 0 {
			e.Key = "wandb/" + e.Key
		}
	}
	return others
}
