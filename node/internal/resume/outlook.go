package resume

import (
	"cmp"
	"path"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Foresee returns what Automatic would decide if a running attempt were interrupted now. known is
// its previous result, which it returns if there is nothing new. It calls list for the attempt's
// files only if they can change the result.
func Foresee(facts *Facts, known *fsm.Outlook, list func() []runs.File) *fsm.Outlook {
	t := facts.training()
	switch observed := t != nil && len(facts.saves) > 0; {
	case observed && t.framework.Name == kitFramework:
		return &fsm.Outlook{Observed: true}
	case observed:
		return facts.foresee(t, known, list)
	case known == nil && slices.ContainsFunc(list(), isOwnCheckpoint):
		x := &fsm.Outlook{Why: message.New("resume.unobserved"), Try: fsm.UsualOnResume}
		if t != nil {
			x.Try = t.suggestion()
			x.Observed = !t.several
		}
		if t == nil || len(t.options) == 0 {
			x.Advice = message.New("resume.advice_example")
		}
		return x
	}
	return known
}

func isOwnCheckpoint(f runs.File) bool {
	return f.Size > 0 && !f.LooksSupplied() && saves.ResumeRank(f.Path) > 0
}

func (f *Facts) foresee(t *training, known *fsm.Outlook, list func() []runs.File) *fsm.Outlook {
	// The files outside the run directory cannot be listed, so their names are taken to be
	// suitable.
	from := saved{path: "any", complete: slices.ContainsFunc(f.saves, func(s Fact) bool { return s.Optimizer && s.Weights })}
	switch {
	case known != nil && known.Adds != "":
		from.complete = true
	case !f.savesOnlyWeights() && len(f.allOutputs()) == 0:
		var matched bool
		from, matched = f.expectedSave(list())
		// A suitable file that is being overwritten matches no save for a moment.
		hadSuitable := known != nil && !beforeSuitable.Of(known.Why)
		if !matched || (from.path == "" && hadSuitable) {
			return known
		}
	}
	why, _ := f.doubt(t, from)
	x := &fsm.Outlook{Why: why, Try: t.suggestion(), Advice: message.All(f.advice(t)), Observed: !t.several}
	if x.Why.IsZero() {
		x.Adds = cmp.Or(frameworkOptions[t.framework.Name], message.Clip(t.option().Name, maxOptionName))
	}
	return x
}

// expectedSave is like Checkpoints.withOptimizer for the files of a running job. It matches them
// with saves by size, because only the job's user may open them. matched is set if any file has the
// size of a save with optimizer state.
func (f *Facts) expectedSave(files []runs.File) (best saved, matched bool) {
	bySize := map[int64]Fact{}
	whole := map[string]bool{}
	for _, save := range f.saves {
		if save.Rank == 0 && !bySize[save.Size].Optimizer {
			bySize[save.Size] = save
		}
	}
	for _, file := range files {
		if base := path.Base(file.Path); base == "trainer_state.json" || base == "random_states_0.pkl" {
			whole[path.Dir(file.Path)] = true
		}
	}
	for _, file := range files {
		save := bySize[file.Size]
		dir := path.Dir(file.Path)
		base := path.Base(file.Path)
		matched = matched || save.Optimizer
		isPart := optimizerFile.MatchString(base)
		isUnsuitable := unsuitable.MatchString(base) || saves.IsBest(file.Path) || (isPart && unsuitable.MatchString(path.Base(dir)))
		if save.Optimizer && !isUnsuitable && !best.complete {
			best = saved{path: file.Path, complete: (save.Weights && !isPart) || (isPart && whole[dir])}
		}
	}
	return best, matched
}
