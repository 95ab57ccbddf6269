package formats

import (
	"bytes"
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/internal/mlflow"
)

// Limits of the search for metrics files in one run directory.
const (
	// MaxFiles is how many files are read; those that come first by name.
	MaxFiles = 64
)

// NewReader gives the reader for a file by its name, nil if it holds no metrics.
func NewReader(name string) Reader {
	if r := newWandb(name); r != nil || OwnedByWandb(name) {
		return r
	}
	base := strings.ToLower(path.Base(name))
	if strings.Contains(base, ".tfevents.") {
		return new(eventReader)
	}
	switch ext := path.Ext(base); ext {
	case ".csv", ".tsv", ".tab":
		return newTableReader(name, false)
	case ".jsonl", ".ndjson":
		return newJSONReader(name, false)
	case ".json":
		if path.Base(path.Dir(name)) == "vis_data" || usual(strings.TrimSuffix(base, ext)) { // mmengine names a second copy by the time
			return newJSONReader(name, true)
		}
	case ".txt", ".log":
		if ext == ".log" || usual(strings.TrimSuffix(base, ext)) {
			return &textReader{file: name}
		}
	}
	return nil
}

// usual reports whether a program may give this name, without its ending, to a file of metrics.
func usual(stem string) bool {
	if strings.HasSuffix(stem, "_results") { // predictions, or the last line of a log once more
		return false
	}
	return slices.ContainsFunc([]string{"metric", "scalar", "log", "history", "loss", "result", "stats", "progress", "trainer_state"}, func(w string) bool { return strings.Contains(stem, w) })
}

// NamedLikeLog reports whether metrics are read from a file, and its name is typical of a training
// log rather than of predictions.
func NamedLikeLog(name string) bool {
	base := strings.ToLower(path.Base(name))
	return Holds(name) && usual(strings.TrimSuffix(base, path.Ext(base)))
}

// textReader reads a file of which only the beginning tells whether it has JSON lines or a table.
type textReader struct {
	file   string
	start  []byte
	some   bool // of it is not blank
	reader Reader
}

// blank has the bytes that may precede the first character. A byte of a mark that is split between
// two reads matches \xff, since both are invalid.
const blank = " \t\r\n\x00\ufeff\xff\xfe"

// Feed takes the next bytes of the file.
func (r *textReader) Feed(data []byte, sink Sink) {
	if r.reader != nil {
		r.reader.Feed(data, sink)
		return
	}
	r.start = append(r.start, data...)
	r.some = r.some || len(bytes.TrimLeft(data, blank)) > 0
	if r.some {
		r.choose(sink)
	}
}

func (r *textReader) choose(sink Sink) {
	if first := bytes.TrimLeft(r.start, blank); len(first) > 0 && first[0] == '{' {
		r.reader = newJSONReader(r.file, true)
	} else {
		r.reader = newTableReader(r.file, true)
	}
	r.reader.Feed(r.start, sink)
	r.start = nil
}

// Flush reads what stands behind the last line's end; the file is complete.
func (r *textReader) Flush(sink Sink) {
	if r.reader == nil {
		r.choose(sink)
	}
	r.reader.Flush(sink)
}

// Told implements reader.
func (r *textReader) Told() Findings {
	if r.reader == nil {
		return Findings{Kind: KindThings}
	}
	return r.reader.Told()
}

// CheckpointDir is CVLAB_CKPT_DIR below the run directory.
const CheckpointDir = "checkpoints"

// Holds reports whether a run's file, by its path with slashes, is one that metrics are read from.
func Holds(name string) bool {
	if runs.IsOutside(name) { // the hooks have recorded the history in such a checkpoint
		return false
	}
	if store := mlflow.Owner(name); store != "" { // only the place of the store matters
		return Holds(path.Join(store, "metrics.csv"))
	}
	if above, below, is := strings.Cut("/"+name, "/"+CheckpointDir+"/"); is {
		// A program may use it as its output directory. Tables inside a checkpoint are not curves.
		base := path.Base(below)
		isLog := base == TrainerState || base == "metrics.csv" || IsEvents(base) || IsWandb(below)
		return (base == below || isLog) && Holds(path.Join(".", above, below))
	}
	// All readers of the run get its curves, so a table in a dataset must not be the data itself.
	if base := strings.ToLower(path.Base(name)); runs.InDataset(name) && !usual(base) && !IsEvents(base) && !IsWandb(name) {
		return false
	}
	return NewReader(name) != nil && !slices.ContainsFunc(strings.Split(path.Dir(name), "/"), func(dir string) bool { return dir != "." && Skipped(dir) })
}

// Skipped are directories that hold no metrics: what the run reads, and what it resumes from.
func Skipped(name string) bool {
	return strings.HasPrefix(name, ".") || slices.Contains([]string{"data", "resume", "node_modules", "site-packages", "conda-meta", "__pycache__"}, name)
}

// MostLikely gives those of a run's files that are read, and says how many more there are than may
// be.
func MostLikely(files []runs.File) (found []string, left int) {
	var states []runs.File
	for _, f := range files {
		switch {
		case mlflow.Owner(f.Path) != "": // read by lookAtStores
		case !Holds(f.Path) || f.LooksSupplied(): // what came with shipped code is a table of data
		case path.Base(f.Path) != TrainerState:
			found = append(found, f.Path)
		default:
			states = append(states, f)
		}
	}
	found = withoutJournaled(append(found, newestStates(states)...))
	if len(found) > MaxFiles {
		slices.SortStableFunc(found, func(a, b string) int { return cmp.Compare(likely(a), likely(b)) })
		found, left = found[:MaxFiles], len(found)-MaxFiles
	}
	return found, left
}

// likely puts the files first that are certainly metrics, since a program may write a table for
// each image.
func likely(name string) int {
	base := strings.ToLower(path.Base(name))
	if ext := path.Ext(base); ext == ".csv" && !usual(strings.TrimSuffix(base, ext)) {
		return 1
	}
	return 0
}

// Choose gives the keys of the series that a list of runs shows, at most n: results of validation
// and test first, then of training, then what else there is; among equals the shorter name, since
// "acc" says more than "layer3.weight.grad.norm". What only counts, such as times and learning
// rates, comes last. The order is that of the keys.
func Choose(keys []string, n int) []string {
	chosen := slices.SortedFunc(slices.Values(keys), func(a, b string) int {
		return cmp.Or(cmp.Compare(Worth(a), Worth(b)), cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
	})
	chosen = chosen[:min(len(chosen), n)]
	slices.Sort(chosen)
	return chosen
}

// Worthless is the worth of a name that says nothing of a training.
const Worthless = 3

func Worth(key string) int {
	key = strings.ToLower(key)
	has := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(key, w) })
	}
	result := has("acc", "loss", "f1", "auc", "map", "iou", "dice", "error", "mse", "mae", "psnr", "ssim", "bleu", "perplexity", "reward", "score", "top1", "top5")
	switch {
	case has("time", "epoch", "lr", "learning_rate", "grad", "weight", "bias"):
		return 4
	case result && has("val", "test", "eval"):
		return 0
	case result:
		return 1
	case has("val", "test", "eval", "train"):
		return 2
	}
	return Worthless
}

// IsEvents reports whether a file is one of TensorBoard.
func IsEvents(file string) bool { return strings.Contains(file, ".tfevents.") }
