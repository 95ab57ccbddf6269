package pick

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"regexp"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/curves"
)

// This file finds the version of a checkpoint that was saved where a run's history is best. Each
// attempt keeps its own version of a file that a later one has replaced.

// version is a checkpoint as one attempt has left it.
type version struct {
	checkpoint
	attempt *fsm.Attempt
	peak    *metrics.Peak // at which it was saved
}

// savedAtPeak returns the checkpoint that was written while the program had its best weights, or ""
// if no single one is known. attempt is 0 if the last attempt has that version.
func (c *Picker) savedAtPeak(ctx context.Context, e *fsm.Experiment, p *peak) (name string, attempt int, why []message.Message, err error) {
	if p == nil {
		return "", 0, nil, nil
	}
	names := newCheckpointNames()
	last := c.View.Attempt(e.Token)
	found, trainer, err := c.versionsAt(ctx, e, last, p, names)
	if err != nil {
		return "", 0, nil, err
	}
	for i := range p.times {
		a := c.attempt(e, p.times[i].Attempt)
		if a != nil && a != last && (i == 0 || p.times[i-1].Attempt != a.Number) {
			earlier, marked, err := c.versionsAt(ctx, e, a, p, names)
			if err != nil {
				return "", 0, nil, err
			}
			found, trainer = append(found, earlier...), append(trainer, marked...)
		}
	}
	if found = names.preferred(found, trainer, p, last); len(found) != 1 {
		return "", 0, nil, nil
	}
	v := found[0]
	// A slow save may end closer to the next evaluation than to its own, so the names decide.
	if len(p.numbered) > 0 && v.namedEpoch() < p.numbered[0].namedEpoch() {
		clear(p.atNeighbor)
		return "", 0, nil, nil
	}
	isConfirmed := slices.Contains(pathsOf(p.numbered), v.path)
	switch {
	case slices.Contains(trainer, v.path):
		why = append(why, message.New("pick.trainer"))
	case names.best.MatchString(v.stem):
		why = append(why, message.New("pick.named_best"))
	case !p.explicit:
		c.GuessGoal(p.metric, e)
	}
	at, atWhy := names.savedAt([]checkpoint{v.checkpoint}, p)
	isNamed := len(at) > 0 && atWhy.basis == atPeak
	isKnown := len(why) > 0 || v.peak.Window.Observed || isConfirmed || isNamed
	if !isKnown {
		c.Guesses = append(c.Guesses, message.New("pick.time_guessed"))
	}
	if v.attempt != last {
		attempt = v.attempt.Number
	}
	return v.path, attempt, append(why, p.place(v.peak)), nil
}

// place states that a file was saved at one of the steps with the best value.
func (p *peak) place(at *metrics.Peak) message.Message {
	switch value := Figure(p.value); {
	case at != &p.times[0]:
		return message.New("pick.at_equal", "metric", p.metric, "value", value)
	case p.step == p.epoch || (!math.IsNaN(p.epoch) && math.Abs(p.step-p.epoch) <= 1):
		return message.New("pick.at_epoch", "epoch", count(p.epoch), "metric", p.metric, "value", value)
	default:
		return message.New("pick.at_step", "step", count(p.step), "metric", p.metric, "value", value)
	}
}

// noteTime records whether a file was written at an evaluation next to the peak, in which case its
// name is off by one. It keeps every file, and p may be nil.
func (p *peak) noteTime(f runs.File) bool {
	if p == nil {
		return true
	}
	_, isModel := saves.Model(f.Path)
	isCandidate := isModel || saves.IsCheckpoint(f.Path)
	if _, isNoted := p.atNeighbor[f.Path]; !isCandidate || isNoted {
		return true
	}
	written := metrics.Seconds(f.Modified)
	var isNear, isAt bool
	for _, x := range p.times {
		isAt = isAt || x.Window.Contains(written)
		isNear = isNear || slices.ContainsFunc(x.Neighbors, func(w history.Window) bool { return w.Contains(written) })
	}
	if p.atNeighbor == nil {
		p.atNeighbor = map[string]bool{}
	}
	p.atNeighbor[f.Path] = isNear && !isAt
	return true
}

// isAtNeighbor reports whether noteTime has ruled out a checkpoint, which may be a directory.
func (p *peak) isAtNeighbor(c checkpoint) bool {
	for name, is := range p.atNeighbor {
		if is && subpath.Within(name, c.path) {
			return true
		}
	}
	return false
}

// attempt returns an attempt by its number, or nil if its files cannot be chosen.
func (c *Picker) attempt(e *fsm.Experiment, number int) *fsm.Attempt {
	for a := range c.View.Lineage(e.ID) {
		if a.Number == number && !a.FilesDeleted {
			return a
		}
	}
	c.lacksFiles = true
	return nil
}

// smallestShare is the least size of a model relative to the largest checkpoint of its run. Smaller
// files that are saved with it hold something else, such as predictions.
const smallestShare = 8

// notModel matches the names of files that are saved beside a model, in its format.
var notModel = regexp.MustCompile(`optim|sched|scaler|rng|pred|feat|embed|logit|output|sample|result|metric`)

// versionsAt returns the checkpoints of an attempt that were written at a peak, and those that its
// Trainers have recorded as the best. An attempt whose files are gone has none.
func (c *Picker) versionsAt(ctx context.Context, e *fsm.Experiment, a *fsm.Attempt, p *peak, names checkpointNames) (found []version, trainer []string, _ error) {
	if !slices.ContainsFunc(p.times, func(x metrics.Peak) bool { return x.Window.To > 0 }) {
		return nil, nil, nil
	}
	var models []runs.File
	var largest int64
	files := Listing{}
	err := files.addSaved(ctx, c.Files, a, func(f runs.File) bool {
		if !c.own.has(f) {
			return false
		}
		_, isModel := saves.Model(f.Path)
		if _, isNamed := inDataset(f.Path); isModel && isNamed {
			largest = max(largest, f.Size)
		}
		if slices.ContainsFunc(p.times, func(x metrics.Peak) bool { return x.Window.Contains(metrics.Seconds(f.Modified)) }) {
			models = append(models, f)
		}
		return true
	})
	if err != nil {
		return nil, nil, c.unlessGone(err)
	}
	candidates, _ := c.checkpoints(e, names, files) // there may be none
	for i := range p.times {
		written := Listing{}
		for _, f := range models {
			stem, _ := saves.Model(f.Path)
			isModel := !notModel.MatchString(stem) && (names.best.MatchString(stem) || f.Size >= largest/smallestShare)
			if isModel && p.times[i].Window.Contains(metrics.Seconds(f.Modified)) {
				written[f.Path] = files[f.Path]
			}
		}
		all, _ := c.checkpoints(e, names, written) // there may be none
		for _, k := range all {
			if slices.Contains(pathsOf(candidates), k.path) {
				found = append(found, version{k, a, &p.times[i]})
			}
		}
	}
	trainer, _ = c.trainersBest(ctx, []*fsm.Attempt{a}, files, names) // it only breaks ties
	return found, trainer, nil
}

// unlessGone returns an error unless it says that files no longer exist, which it records. While a
// machine is only unreachable, a worse checkpoint must not take the place of the one that it has.
func (c *Picker) unlessGone(err error) error {
	if isGone(err) {
		c.lacksFiles = true
		return nil
	}
	return err
}

func isGone(err error) bool {
	return errors.Is(err, runs.ErrLost) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, curves.ErrIncomplete)
}

// averaged matches the names of averaged weights, and of their scores.
var averaged = regexp.MustCompile(`(?i)(?:^|[^a-z])(?:ema|swa)(?:$|[^a-z])`)

// preferred narrows down versions that all have the best score to those that a user would expect.
func (n checkpointNames) preferred(list []version, trainer []string, p *peak, last *fsm.Attempt) []version {
	narrow := func(keep func(version) bool) {
		if slices.ContainsFunc(list, keep) {
			list = slices.DeleteFunc(list, func(v version) bool { return !keep(v) })
		}
	}
	narrow(func(v version) bool { return averaged.MatchString(v.stem) == averaged.MatchString(p.metric) })
	narrow(func(v version) bool { return slices.Contains(trainer, v.path) })
	narrow(func(v version) bool { return n.best.MatchString(v.stem) })
	for i := range p.times {
		narrow(func(v version) bool { return v.peak == &p.times[i] })
	}
	narrow(func(v version) bool { return v.attempt == last })
	all := make([]checkpoint, len(list))
	for i, v := range list {
		all[i] = v.checkpoint
	}
	named, _ := n.savedAt(all, p)
	narrow(func(v version) bool { return slices.Contains(pathsOf(named), v.path) })
	narrow(func(v version) bool { return !math.IsNaN(v.step) || !math.IsNaN(v.namedEpoch()) })
	narrow(func(v version) bool { return n.final.MatchString(v.stem) })
	return slices.CompactFunc(list, func(a, b version) bool { return a.stem == b.stem }) // copies
}

// namedAtPeak picks by name among the files that the attempt with the best value has written since
// then, because a later attempt may have replaced them with worse ones. It is for peaks whose
// window the hooks have not seen.
func (c *Picker) namedAtPeak(ctx context.Context, e *fsm.Experiment, p *peak) (name string, attempt int, why []message.Message, err error) {
	if p == nil || len(p.times) == 0 || p.times[0].Window.Observed || e.Attempts < 2 {
		return "", 0, nil, nil
	}
	const late = 2 // seconds by which the time of a value may follow its save
	at := p.times[0]
	names := newCheckpointNames()
	a := c.attempt(e, at.Attempt)
	since := at.At - late
	if a == nil {
		return "", 0, nil, nil
	}
	if at.Window.To > 0 {
		since = min(since, at.Window.From)
	}
	own := Listing{}
	written := map[string]runs.File{}
	err = own.addSaved(ctx, c.Files, a, func(f runs.File) bool {
		if !c.own.has(f) {
			return false
		}
		isOwn := !f.Modified.Before(a.StartedAt) && (metrics.Seconds(f.Modified) >= since || (!a.Open() && at.Window.To == 0))
		if isOwn {
			written[f.Path] = f
		}
		return isOwn
	})
	if err != nil {
		return "", 0, nil, c.unlessGone(err)
	}
	all, _ := c.checkpoints(e, names, own)                           // there may be none
	trainer, _ := c.trainersBest(ctx, []*fsm.Attempt{a}, own, names) // the last attempt's are read next
	plain := filter(all, func(k checkpoint) bool { return averaged.MatchString(k.stem) == averaged.MatchString(p.metric) })
	name, chosen := names.pick(plain, trainer, p)
	if name == "" {
		return "", 0, nil, nil
	}
	kept := Listing{}
	_ = kept.addSaved(ctx, c.Files, c.View.Attempt(e.Token), func(f runs.File) bool { // or the earlier copy is used
		return f.Modified.Equal(written[f.Path].Modified) && f.Size == written[f.Path].Size
	})
	if _, isKept := kept[name]; !isKept && a.Token != e.Token {
		attempt = a.Number
	}
	return name, attempt, c.reasonsByName(e, p, chosen), nil
}
