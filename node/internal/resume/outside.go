package resume

import (
	"archive/zip"
	"cmp"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// This file chooses the checkpoints outside the run directory that are copied before a later
// attempt. cvlab has no other copy, and the attempt may start over or forget its best score.

// Risk describes the attempt that may overwrite the checkpoints.
type Risk struct {
	Period
	// Found holds the files of a Search.
	Found []File
	// Worked is the run time of the earlier attempts.
	Worked time.Duration
	// Resumes is set if an earlier attempt has resumed with the same arguments.
	Resumes bool
	// Paused is set if the previous attempt was paused, which may happen every half hour.
	Paused bool
}

const (
	// maxExtra and maxExtraBytes bound the extra files, which may be a dataset or another run's.
	maxExtra      = 100
	maxExtraBytes = 1 << 30
)

// maxGuessed bounds the needed files that may be another run's.
var maxGuessed = map[Evidence]int{Nearby: 8, Mentioned: 2}

// Copies sorts the files that an attempt may overwrite.
type Copies struct {
	// Needed has the newest save of each series of checkpoints.
	Needed []File
	// Extra has the other files that fit the limits, and Left the rest.
	Extra, Left []File
}

// AtRisk returns the files outside the run directory that have no copy yet. Names only decide which
// come first. As inside it, the state at a pause is not kept if the run continues from it.
func (c *Checkpoints) AtRisk(facts *Facts, r Risk) (copies Copies) {
	type series struct {
		name     string
		evidence Evidence
	}
	newest := map[series]Fact{}
	counts := map[Evidence]int{}
	isRoutine := r.Resumes && r.Paused
	var others []File
	for _, f := range c.ownOutside(r) {
		name := ShortName(f.Path)
		save := facts.lastSave(f.digest)
		key := series{seriesOf(f.Path), f.Evidence}
		first, isOlder := newest[key]
		isShard := save.Span != "" && save.Span == first.Span
		if (isOlder && !isShard) || inNumberedSave(name) {
			if !r.Resumes || facts.IsBest(name) { // a resumed program goes on to higher numbers
				others = append(others, f)
			}
			continue
		}
		newest[key] = save
		savesElsewhere := f.Evidence == Mentioned && len(c.byDigest) > 0
		isLikely := saves.IsCheckpoint(name) && !savesElsewhere && counts[f.Evidence] < maxGuessed[f.Evidence]
		if f.Evidence != Observed && !isLikely {
			if !isRoutine || facts.IsBest(name) {
				others = append(others, f)
			}
			continue
		}
		counts[f.Evidence]++
		// A hint looks for the newest state in the attempt that has started over, so an earlier
		// copy of that is not enough.
		isState := facts.isNewestState(f, save)
		if (isState && !isRoutine) || (!isState && !facts.hasBackup(f)) {
			copies.Needed = append(copies.Needed, f)
		}
	}
	copies.addOthers(facts, others)
	return copies
}

// addOthers fills Extra and Left. Earlier copies count towards the limits, or each attempt would
// copy another part of a dataset.
func (c *Copies) addOthers(facts *Facts, files []File) {
	// Series take turns, so that a long one cannot displace a single file.
	turn := map[string]int{}
	length := map[string]int{}
	for _, f := range files {
		series := seriesOf(f.Path)
		turn[f.Path] = length[series]
		length[series]++
	}
	slices.SortStableFunc(files, func(a, b File) int {
		return cmp.Or(turn[a.Path]-turn[b.Path], cmp.Compare(a.Evidence, b.Evidence))
	})
	var count, bytes int64
	for _, f := range files {
		fits := count < maxExtra && bytes+f.Size() <= maxExtraBytes && !inNumberedSave(ShortName(f.Path))
		if fits {
			count++
			bytes += f.Size()
		}
		switch {
		case facts.hasBackup(f):
		case fits:
			c.Extra = append(c.Extra, f)
		default:
			c.Left = append(c.Left, f)
		}
	}
}

// variant matches the numbers in a name that tell models apart, and do not count progress.
var variant = regexp.MustCompile(`(?i)(?:fold|split|seed|run|trial|task|stage|top)[-_=]?\d+`)

// seriesOf returns a text that is equal for the successive saves of one model.
func seriesOf(name string) string {
	dir, base := path.Split(name)
	return dir + saves.Pattern(base) + strings.Join(variant.FindAllString(base, -1), "/")
}

// inNumberedSave reports whether a file is part of a directory such as checkpoint-500. That is only
// replaced by one with as much progress, and a partial copy would be useless.
func inNumberedSave(name string) bool {
	dir, base := path.Split(name)
	isRolling := saves.IsBest(name) || strings.Contains(base, "last") || strings.Contains(base, "latest")
	return saves.IsModelDir(path.Clean(dir)) && saves.WholeSave(name) != name && !isRolling
}

// ownOutside returns the outside files that may be the run's, each with its strongest evidence,
// newest first.
func (c *Checkpoints) ownOutside(r Risk) []File {
	isOneSave := map[string]bool{} // by directory
	for _, f := range c.outside {
		if f.digest != "" && optimizerFile.MatchString(path.Base(f.Path)) {
			isOneSave[path.Dir(f.Path)] = true
		}
	}
	var files []File
	for _, f := range c.outside {
		mayBeOwn := r.wrote(f.info) && mayBeModel(f.Path)
		switch {
		case f.digest != "", mayBeOwn && isOneSave[path.Dir(f.Path)]:
			f.Evidence = Observed
		case mayBeOwn:
			f.Evidence = Nearby
		default:
			continue
		}
		files = append(files, f)
	}
	isSavedName := map[string]bool{}
	for _, f := range c.files {
		if f.digest != "" {
			isSavedName[saves.Pattern(path.Base(f.Path))] = true
		}
	}
	for _, f := range r.Found {
		if f.digest = c.digestOf(f); f.digest != "" { // the program has copied a save there
			f.Evidence = Observed
		}
		// The hooks have seen this run's calls of torch.save, but not an export with the same name.
		isAnotherRuns := f.digest == "" && isSavedName[saves.Pattern(path.Base(f.Path))] && isTorchSave(f)
		if !isAnotherRuns {
			files = append(files, f)
		}
	}
	files = slices.DeleteFunc(files, func(f File) bool { return subpath.Within(f.Path, c.root) })
	slices.SortFunc(files, func(a, b File) int {
		return cmp.Or(strings.Compare(a.Path, b.Path), cmp.Compare(a.Evidence, b.Evidence))
	})
	files = slices.CompactFunc(files, func(a, b File) bool { return a.Path == b.Path })
	slices.SortStableFunc(files, func(a, b File) int { return b.Modified().Compare(a.Modified()) })
	return files
}

// isTorchSave reports whether torch.save has written a file. TorchScript adds its code and
// constants.
func isTorchSave(f File) bool {
	file, err := os.OpenFile(f.Real, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	archive, err := zip.NewReader(file, f.Size())
	if err != nil {
		return false
	}
	has := func(name string) bool {
		return slices.ContainsFunc(archive.File, func(x *zip.File) bool { return path.Base(x.Name) == name })
	}
	return has("data.pkl") && !has("constants.pkl")
}

// ShortName returns the last two elements of an outside file's path. The others, such as /data,
// must not affect a guess.
func ShortName(name string) string {
	return strings.TrimPrefix(path.Join(path.Base(path.Dir(name)), path.Base(name)), "/")
}

// lastSave returns the last time that any attempt saved some content, or the zero value.
func (f *Facts) lastSave(digest string) Fact {
	for _, save := range slices.Backward(f.saves) {
		if save.Digest == digest && digest != "" {
			return save
		}
	}
	return Fact{}
}

// isNewestState reports whether a file is what a training continues from, and so is meant to be
// replaced. save is the zero value if the hooks have not seen it.
func (f *Facts) isNewestState(file File, save Fact) bool {
	switch name := ShortName(file.Path); {
	case f.IsBest(name):
		return false
	case save.Digest == "":
		return saves.IsFullState(name)
	}
	return save.Optimizer && save.Span == f.saves[len(f.saves)-1].Span
}
