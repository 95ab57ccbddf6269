package pick

import (
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
)

// checkpoint is a saved model, with what its name says about it. Unknown numbers are NaN.
type checkpoint struct {
	path string
	// stem is the lowercase base name without its extension.
	stem string
	// number is an unlabeled counter, as in model_0004999.pth.
	step, epoch, number float64
}

// checkpointNames holds the naming conventions of training frameworks.
type checkpointNames struct {
	step, epoch, number, best, final, decimal *regexp.Regexp
}

func newCheckpointNames() checkpointNames {
	return checkpointNames{
		step:    regexp.MustCompile(`(?:step|iter|iteration)[-_=]?(\d+)`),
		epoch:   regexp.MustCompile(`(?:epoch|(?:^|[^a-z])ep)[-_=]?(\d+)`),
		number:  regexp.MustCompile(`^(?:checkpoint|ckpt|model|weights|snapshot)?[-_.]?(\d+)(?:-\d+\.\d+)?$`),
		best:    regexp.MustCompile(`(?:^|[^a-z])best|best(?:$|[^a-z])`),
		final:   regexp.MustCompile(`last|latest|final|^(?:model|checkpoint|ckpt|weights)$`),
		decimal: regexp.MustCompile(`\d+\.(\d{2,})`),
	}
}

// checkpoints returns the checkpoints among a run's files. published lists those that the run has
// published, which may have any name.
func (n checkpointNames) checkpoints(l Listing, published []string) []checkpoint {
	found := map[string]bool{}
	unnamed := map[string]bool{} // in a dataset, where they are more often cached features
	for name := range l {
		if i := slices.IndexFunc(published, func(p string) bool { return subpath.Within(name, p) }); i >= 0 {
			found[published[i]] = true
		} else if l[name] != "" && saves.IsModelDir(name) {
			found[name] = true
		} else if _, ok := saves.Model(name); ok {
			mayBe, isNamed := inDataset(name)
			if dir := path.Dir(name); saves.IsModelDir(dir) {
				name = dir
			}
			if isNamed {
				found[name] = true
			} else if mayBe {
				unnamed[name] = true
			}
		}
	}
	if len(found) == 0 {
		found = unnamed
	}
	var all []checkpoint
	for name := range found {
		stem, _ := saves.Model(name)
		all = append(all, checkpoint{name, stem, numberIn(n.step, stem), numberIn(n.epoch, stem), numberIn(n.number, stem)})
	}
	slices.SortFunc(all, func(a, b checkpoint) int { return strings.Compare(a.path, b.path) })
	return all
}

// inDataset is saves.AmongData for a file in a dataset's layer. Any other file passes both tests.
func inDataset(name string) (mayBe, isNamed bool) {
	if !runs.InDataset(name) {
		return true, true
	}
	return saves.AmongData(name)
}

func numberIn(re *regexp.Regexp, name string) float64 {
	if m := re.FindStringSubmatch(name); m != nil {
		if x, err := strconv.ParseFloat(m[1], 64); err == nil {
			return x
		}
	}
	return math.NaN()
}

// peak is the point of a training at which its goal was best. Unknown numbers are NaN.
type peak struct {
	metric             string
	value, step, epoch float64
	// firstEpoch and lastEpoch are the epochs at which the logs start and end.
	firstEpoch, lastEpoch float64
	// final is set if the run completed and logged nothing after the peak.
	final bool
	// explicit is set if a user chose the goal.
	explicit bool
	// times says when the program had the weights with this value, for each step that has it.
	times []metrics.Peak
	// atNeighbor is true for each model file that was last written at an adjacent, worse
	// evaluation.
	atNeighbor map[string]bool
	// numbered is the result of numberedAt, if the hooks have not observed the times.
	numbered []checkpoint
}

// basis is what the choice of a checkpoint by its name rests on.
type basis int

const (
	onlyOne        basis = iota + 1
	trainersChoice       // a Hugging Face Trainer has recorded it as the best
	namedBest
	namedLast
	highestNumber
	atPeak        // its name places it where the goal was best
	atGuessedPeak // likewise, if the names and the logs count epochs from the same number
)

// reason explains the choice of a checkpoint by its name.
type reason struct {
	basis basis
	text  message.Message
}

// pick returns the best checkpoint and the reason for choosing it, or "" if it cannot be
// identified. p is nil for a run without a result. trainer lists the best checkpoints that Hugging
// Face Trainers have recorded.
func (n checkpointNames) pick(all []checkpoint, trainer []string, p *peak) (string, reason) {
	marked := filter(all, func(c checkpoint) bool { return slices.Contains(trainer, c.path) })
	why := reason{trainersChoice, message.New("pick.trainer")}
	if len(marked) == 0 {
		marked = filter(all, func(c checkpoint) bool { return n.best.MatchString(c.stem) })
		why = reason{namedBest, message.New("pick.named_best")}
	}
	var at []checkpoint
	var atWhy reason
	if p != nil {
		at, atWhy = n.savedAt(all, p)
		at = filter(at, func(c checkpoint) bool { return !p.isAtNeighbor(c) })
		if both := filter(at, func(c checkpoint) bool {
			return slices.ContainsFunc(marked, func(m checkpoint) bool { return m.path == c.path })
		}); len(both) > 0 {
			at = both
		}
	}
	switch {
	case len(at) == 1 && atWhy.basis == atPeak && p.explicit: // the training may rank by another metric
		return at[0].path, atWhy
	case len(marked) == 1:
		return marked[0].path, why
	case len(at) == 1:
		return at[0].path, atWhy
	case p != nil && p.final && len(marked)+len(at) == 0:
		if last := filter(all, func(c checkpoint) bool { return n.final.MatchString(c.stem) }); len(last) == 1 {
			return last[0].path, reason{atPeak, message.New("pick.at_end", "metric", p.metric, "value", Figure(p.value))}
		}
	}
	return "", reason{}
}

// mayKeepBest reports whether a run has a single checkpoint whose name does not say when it was
// saved. Many programs overwrite such a file only when they improve.
func mayKeepBest(all []checkpoint) bool {
	if len(all) != 1 {
		return false
	}
	c := all[0]
	numbered := !math.IsNaN(c.step) || !math.IsNaN(c.namedEpoch())
	return !numbered && !regexp.MustCompile(`last|latest|final`).MatchString(c.stem)
}

// namedEpoch returns the epoch or the unlabeled counter in the name of a checkpoint, or NaN.
func (c checkpoint) namedEpoch() float64 {
	if math.IsNaN(c.epoch) {
		return c.number
	}
	return c.epoch
}

// numberedAt is like savedAt, but returns nil unless the names span exactly as many epochs as the
// logs.
func (n checkpointNames) numberedAt(all []checkpoint, p *peak) []checkpoint {
	first, last := math.Inf(1), math.Inf(-1)
	for _, c := range all {
		if epoch := c.namedEpoch(); !math.IsNaN(epoch) {
			first = min(first, epoch)
			last = max(last, epoch)
		}
	}
	at, why := n.savedAt(all, p)
	if why.basis != atPeak || last-first != p.lastEpoch-p.firstEpoch {
		return nil
	}
	return at
}

// savedAt returns the checkpoints whose names place them at the peak. The basis is atPeak or
// atGuessedPeak.
func (n checkpointNames) savedAt(all []checkpoint, p *peak) (at []checkpoint, why reason) {
	// An unlabeled counter counts epochs unless it exceeds them.
	countsSteps := slices.ContainsFunc(all, func(c checkpoint) bool { return c.number > p.lastEpoch+1 }) || math.IsNaN(p.lastEpoch)
	var byEpoch []checkpoint
	for _, c := range all {
		if !math.IsNaN(c.number) && countsSteps {
			c.step = c.number
		} else if !math.IsNaN(c.number) {
			c.epoch = c.number
		}
		isInEpoch := c.epoch == p.epoch || math.IsNaN(p.epoch)
		switch {
		case !math.IsNaN(c.epoch) && (math.IsNaN(c.step) || p.step == p.epoch):
			byEpoch = append(byEpoch, c)
		case math.IsNaN(c.epoch) && c.step == p.step,
			// Lightning logs a step under its index, and names a checkpoint by the number of steps.
			!math.IsNaN(c.epoch) && (c.step == p.step || c.step == p.step+1) && isInEpoch:
			at = append(at, c)
		}
	}
	if len(at) > 0 {
		return at, reason{atPeak, message.New("pick.at_step", "step", count(p.step), "metric", p.metric, "value", Figure(p.value))}
	}
	why = reason{atPeak, message.New("pick.at_epoch", "epoch", count(p.epoch), "metric", p.metric, "value", Figure(p.value))}
	at, certain := n.savedInEpoch(byEpoch, p)
	if !certain {
		why.basis = atGuessedPeak
	}
	return at, why
}

// savedInEpoch is savedAt for names with an epoch. Scripts often count from 0 in names and from 1
// in logs, or the reverse, so an equal number alone may select a neighbor or even the last
// checkpoint.
func (n checkpointNames) savedInEpoch(all []checkpoint, p *peak) (at []checkpoint, certain bool) {
	numbered := func(epoch float64) []checkpoint {
		return filter(all, func(c checkpoint) bool { return c.epoch == epoch })
	}
	has := func(epoch float64) bool { return len(numbered(epoch)) > 0 }
	// The logs count from base. other is the offset of names that count from the other number.
	base := min(p.firstEpoch, 1)
	other := 1 - 2*base
	switch {
	case p.firstEpoch > 1 && has(0): // the logs skip the first epochs, so their base is unknown
	case has(0):
		return numbered(p.epoch - base), true
	case has(p.lastEpoch + 1):
		return numbered(p.epoch + 1), true
	case base == 1 && has(p.lastEpoch):
		return numbered(p.epoch), true
	}
	at = filter(all, func(c checkpoint) bool { return math.Abs(c.epoch-p.epoch) <= 1 && n.shows(c, p.value) })
	if len(at) == 1 {
		return at, false
	}
	at = numbered(p.epoch)
	switch {
	case base == 0 && len(at) > 0 && strings.Contains(at[0].stem, "epoch="): // Lightning counts from 0
	case p.epoch-other == p.lastEpoch, has(p.epoch+other) && !has(p.firstEpoch):
		return nil, false
	}
	return at, false
}

// shows reports whether a checkpoint's name contains the rounded value.
func (n checkpointNames) shows(c checkpoint, value float64) bool {
	return slices.ContainsFunc(n.decimal.FindAllStringSubmatch(c.stem, -1), func(m []string) bool {
		return m[0] == strconv.FormatFloat(math.Abs(value), 'f', len(m[1]), 64)
	})
}

func filter(all []checkpoint, keep func(checkpoint) bool) []checkpoint {
	return slices.DeleteFunc(slices.Clone(all), func(c checkpoint) bool { return !keep(c) })
}

func pathsOf(all []checkpoint) []string {
	paths := make([]string, len(all))
	for i, c := range all {
		paths[i] = c.path
	}
	return paths
}

// Figure formats the value of a metric for a message.
func Figure(x float64) string { return strconv.FormatFloat(x, 'g', 5, 64) }

func count(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) }
