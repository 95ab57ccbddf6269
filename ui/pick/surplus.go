package pick

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Saved is a file or link of a run that may be a checkpoint. A path shares its fate in all
// attempts, or an older version would take the place of a deleted one.
type Saved struct {
	Path string
	// Versions has the file as each attempt lists it.
	Versions map[fsm.Token]fsm.DeletedFile
	// Bytes is the size of its distinct versions on all ranks.
	Bytes uint64
	// Stays says why it is kept. It is zero if the file can be deleted.
	Stays message.Message

	isBest  bool     // it stays because it belongs, or may belong, to a best checkpoint
	targets []string // of a link
}

// Surplus divides the checkpoints of an ended run into those that stay and those that can be
// deleted. It returns an *api.Error unless the best checkpoint of every training is certain. If the
// user reviews the result before anything is deleted, a labelled guess is enough.
func (c *Picker) Surplus(ctx context.Context, e *fsm.Experiment, r *api.Ranking, isReviewed bool) ([]*Saved, error) {
	files, err := c.allFiles(ctx, e)
	if err != nil {
		return nil, err
	}
	s := sorter{names: newCheckpointNames(), published: c.published(e)}
	if !slices.ContainsFunc(files, func(f *Saved) bool { return s.isCandidate(f.Path) }) {
		return nil, nil
	}
	if s.best, err = c.bestOfEach(ctx, e, r, files, isReviewed); err != nil {
		return nil, err
	}
	s.sort(files)
	return slices.DeleteFunc(files, func(f *Saved) bool { return !f.Stays.IsZero() && !s.isCandidate(f.Path) }), nil
}

// allFiles returns the files and links of all attempts and ranks of a run, sorted by path.
func (c *Picker) allFiles(ctx context.Context, e *fsm.Experiment) ([]*Saved, error) {
	type version struct {
		path           string
		rank           int
		size, modified int64
	}
	byPath := map[string]*Saved{}
	counted := map[version]bool{}
	for a := range c.View.Attempts(e.ID) {
		for rank := 0; rank < len(a.Parts()) && !a.FilesDeleted; rank++ {
			listed := map[string]runs.File{}
			targets := Listing{}
			err := targets.Add(ctx, c.Files, a.ByRank(rank), func(f runs.File) bool {
				listed[f.Path] = f
				return true
			})
			if err != nil && !isGone(err) {
				return nil, fmt.Errorf("find the checkpoints of a run: %w", err)
			}
			for name, f := range listed {
				if byPath[name] == nil {
					byPath[name] = &Saved{Path: name, Versions: map[fsm.Token]fsm.DeletedFile{}}
				}
				s := byPath[name]
				if _, isKnown := s.Versions[a.Token]; !isKnown {
					s.Versions[a.Token] = fsm.DeletedFile{Path: name, Size: f.Size, Modified: f.Modified.UTC(), Target: targets[name]}
				}
				if v := (version{name, rank, f.Size, f.Modified.UnixNano()}); targets[name] != "" {
					s.targets = append(s.targets, targets[name])
				} else if !counted[v] {
					counted[v] = true
					s.Bytes += uint64(f.Size)
				}
			}
		}
	}
	return slices.SortedFunc(maps.Values(byPath), func(a, b *Saved) int { return strings.Compare(a.Path, b.Path) }), nil
}

// bestOfEach returns the best checkpoint of each training of a run, with the reasons.
func (c *Picker) bestOfEach(ctx context.Context, e *fsm.Experiment, r *api.Ranking, files []*Saved, isReviewed bool) (map[string]choice, error) {
	best := map[string]choice{}
	all := e.AsRuns()
	for _, run := range all {
		if len(all) > 1 && run.Training.Evaluates {
			continue
		}
		c.Guesses = nil
		c.Doubtful = false
		name, attempt, why, err := c.Best(ctx, run, r)
		if err != nil {
			return nil, err
		}
		if c.Doubtful {
			return nil, Unusable(message.New("files.best_uncertain", "path", name, "reasons", message.All(why)))
		}
		if len(c.Guesses) > 0 && !isReviewed {
			return nil, Unusable(message.New("files.best_guessed", "path", name, "reasons", message.All(c.Guesses)))
		}
		if err := c.checkAvailable(ctx, e, name, attempt, files); err != nil {
			return nil, err
		}
		best[name] = choice{training: run.TrainingNumber, why: message.All(append(why, c.Guesses...))}
	}
	if len(best) == 0 {
		return nil, Unusable(message.New("pick.no_best", "experiment", e.ID))
	}
	return best, nil
}

// checkAvailable returns an error unless all files of the best checkpoint can be read. Otherwise
// the other checkpoints may be all that is left. attempt is as in Best.
func (c *Picker) checkAvailable(ctx context.Context, e *fsm.Experiment, best string, attempt int, files []*Saved) error {
	unavailable := Unusable(message.New("files.best_unavailable", "path", best))
	for _, a := range c.View.MayHoldChosen(fsm.EarlierFile{Experiment: e.ID, Path: best, Attempt: attempt}) {
		if a.Experiment != e.ID && c.isReadable(ctx, a, best) { // files omits inherited attempts
			return nil
		}
		if a.Deleted.Touches(best) {
			return Unusable(message.New("files.checkpoint_deleted", "path", best, "experiment", e.ID))
		}
		found := false
		for _, f := range files {
			if _, has := f.Versions[a.Token]; !has || !subpath.Within(f.Path, best) {
				continue
			}
			found = true
			if !c.isReadable(ctx, a, f.Path) {
				return unavailable
			}
		}
		if found {
			return nil
		}
	}
	return unavailable
}

// isReadable reports whether a rank of an attempt can open a file, or the file is a link to a
// directory.
func (c *Picker) isReadable(ctx context.Context, a *fsm.Attempt, name string) bool {
	for rank := range a.Parts() {
		file, err := c.Files.Open(ctx, runs.OfRank(a, rank), name)
		if err == nil {
			return file.Close() == nil
		}
		if errors.Is(err, runs.ErrNotRegular) {
			return true
		}
	}
	return false
}

// sorter decides which files of a run stay.
type sorter struct {
	names     checkpointNames
	published []string
	best      map[string]choice // by path
}

// choice says for which training a checkpoint is the best, and why.
type choice struct {
	training int
	why      message.Message
}

// sort sets Stays for each file.
func (s sorter) sort(files []*Saved) {
	for _, f := range files {
		if chosen, isBest := s.best[f.Path]; isBest {
			for _, target := range f.targets {
				s.best[target] = chosen
			}
		}
	}
	for _, f := range files {
		f.Stays, f.isBest = s.reasonToKeep(f.Path)
	}
	s.followLinks(files)
}

// isCandidate reports whether a file is worth listing, because a user may take it for a checkpoint.
func (s sorter) isCandidate(name string) bool {
	_, isModel := saves.Model(name)
	return isModel || s.isCheckpoint(name)
}

// isCheckpoint reports whether a file is known to be a checkpoint or a part of one. The text files
// in a checkpoint's directory are not, because they may hold curves.
func (s sorter) isCheckpoint(name string) bool {
	isPublished := func(p string) bool {
		isRecord := saves.IsText(name) || saves.IsMedia(name) || saves.IsStream(name)
		own, series := saves.Pattern(name), saves.Pattern(p) // the state has only the newest ones
		return own == series || (subpath.Within(own, series) && !isRecord)
	}
	if slices.ContainsFunc(s.published, isPublished) || saves.IsNamedSave(name) {
		return true
	}
	for best := range s.best {
		if saves.Pattern(name) == saves.Pattern(best) {
			return true
		}
	}
	return false
}

// reasonToKeep returns why a file stays, or the zero message. isBest is as in Saved.
func (s sorter) reasonToKeep(name string) (why message.Message, isBest bool) {
	for best, chosen := range s.best {
		if subpath.Within(name, best) {
			return message.New("files.kept_best", "reasons", chosen.why), true
		}
	}
	for best := range s.best {
		if s.isSameSave(name, best) && !s.isOfOtherTraining(name, best) {
			return message.New("files.kept_beside_best"), true
		}
	}
	switch {
	case s.isNamedBest(name):
		return message.New("files.kept_named_best"), true
	case !s.isCheckpoint(name):
		return message.New("files.kept_unknown"), false
	}
	return message.Message{}, false
}

// isNamedBest looks only at the last components of a path, since a whole run may be in a directory
// such as best_config.
func (s sorter) isNamedBest(name string) bool {
	parts := strings.Split(strings.ToLower(name), "/")
	isBestDir := func(dir string) bool { return saves.IsModelDir(dir) && s.names.best.MatchString(dir) }
	return s.names.best.MatchString(parts[len(parts)-1]) || slices.ContainsFunc(parts, isBestDir)
}

// isSameSave reports whether two names have the same step or epoch, as a model and its optimizer
// do, or are in the directory of one save.
func (s sorter) isSameSave(name, best string) bool {
	if saves.WholeSave(name) == saves.WholeSave(best) || (subpath.Within(best, path.Dir(name)) && saves.IsModelDir(path.Dir(name))) {
		return true
	}
	own, other := s.counter(name), s.counter(best)
	return !math.IsNaN(own) && own == other
}

// isOfOtherTraining reports whether a file is in another training's own directory, so that it has
// the step or epoch of best only by chance.
func (s sorter) isOfOtherTraining(name, best string) bool {
	for other, chosen := range s.best {
		dir := path.Dir(saves.WholeSave(other))
		isOwnDirectory := chosen.training != s.best[best].training && !subpath.Within(best, dir)
		if isOwnDirectory && subpath.Within(name, dir) {
			return true
		}
	}
	return false
}

// counter returns the step, epoch or other number in the name of a file, or NaN.
func (s sorter) counter(name string) float64 {
	stem, _ := saves.Model(saves.WholeSave(name))
	for _, re := range []*regexp.Regexp{s.names.step, s.names.epoch, s.names.number, lastNumber} {
		if n := numberIn(re, stem); !math.IsNaN(n) {
			return n
		}
	}
	return math.NaN()
}

// lastNumber matches the number at the end of a name such as optimizer_3.
var lastNumber = regexp.MustCompile(`[-_](\d+)$`)

// followLinks keeps the targets of the links that belong to a best checkpoint. Any other link, such
// as latest.pth, shares the fate of its target.
func (s sorter) followLinks(files []*Saved) {
	for _, link := range files {
		if len(link.targets) == 0 || !link.isBest {
			continue
		}
		for _, target := range link.targets {
			for _, f := range files {
				if f.Stays.IsZero() && subpath.Within(f.Path, target) {
					f.Stays = link.Stays
					f.isBest = true
				}
			}
		}
	}
	goes := map[string]bool{}
	for _, f := range files {
		goes[f.Path] = f.Stays.IsZero() && len(f.targets) == 0
	}
	for _, link := range files {
		switch {
		case len(link.targets) == 0:
		case !slices.ContainsFunc(link.targets, func(target string) bool { return !goes[target] }):
			link.Stays = message.Message{}
		case link.Stays.IsZero():
			link.Stays = message.New("files.kept_link")
		}
	}
}
