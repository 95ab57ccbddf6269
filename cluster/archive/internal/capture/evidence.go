package capture

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// saveCheckNote keeps a saveCheck with evidence until the final snapshot, even across a restart.
const saveCheckNote = "verdict"

// saveCheck records whether a job ended in the middle of a save.
type saveCheck struct {
	Evidence runs.Evidence `json:"evidence"`
	Damaged  []string      `json:"damaged"`
}

func (v *saveCheck) add(cause runs.Cause, name string) {
	v.Evidence = cmp.Or(v.Evidence, runs.Evidence{Cause: cause, Path: name})
	v.Damaged = append(v.Damaged, name)
}

// judge examines the directory of a job that has ended.
func (o *observer) judge(ctx context.Context, job Job) (v saveCheck, err error) {
	if job.State == Succeeded {
		return v, nil
	}
	tree, err := o.files.Walk(ctx, o.quiet.Run)
	if err != nil {
		return v, err
	}
	l, err := o.look(tree, cmp.Or(job.Ended, time.Now()), job)
	if err != nil {
		return v, err
	}
	killed := job.State == Killed || (job.State == Lost && o.quiet.Rev > 0)
	if job.State == Lost && len(l.saves) > 0 {
		l.at = l.saves[0].written // it may have been the moment of the failure
		l.unsynced = true
	}
	for _, f := range l.saves {
		if cause := o.damage(l, f, killed); cause != "" {
			v.add(cause, f.Path)
		}
	}
	if len(l.saves) == 0 { // a partial image is not worth a save
		for _, f := range l.changed {
			if f.Media && f.truncated {
				v.add(runs.CauseTruncated, f.Path)
			}
		}
	}
	if v.Evidence.Cause == "" && killed && o.quiet.Rev > 0 && !l.declared() {
		if name := o.unfinished(l, settle); name != "" {
			v.Evidence = runs.Evidence{Cause: runs.CauseBurst, Path: name}
		}
	}
	return v, nil
}

// damage returns why a file is incomplete, or "". A job that exits by itself may have finished a
// file that was open a moment earlier.
func (o *observer) damage(l *look, f file, killed bool) runs.Cause {
	was, _ := o.quiet.Entry(f.Path)
	// A job may empty a small file on purpose, but hardly a checkpoint.
	rewriting := killed && was.Content.Size > 0 && l.at.Sub(f.written) < plan.BurstGap
	mayBeSave := f.Checkpoint || was.Content.Size >= plan.LargeFile
	emptied := f.size() == 0 && (rewriting || (mayBeSave && l.at.Sub(f.written) < staysOpen))
	switch {
	case f.open() && !f.whole && (killed || f.size() < was.Content.Size):
		return runs.CauseOpen
	case o.cutOff(l, f), emptied && !l.movedOn(f):
		return runs.CauseTruncated
	}
	return ""
}

// cutOff reports whether a file that seems to end early is taken for an unfinished save. Once its
// writer has left it for a while, the content is no evidence: the first part of a split archive
// looks the same. A checkpoint that is also smaller than the one before it remains suspect, because
// a job may hang for long after a failed save.
func (o *observer) cutOff(l *look, f file) bool {
	if !f.truncated || l.movedOn(f) {
		return false
	}
	if f.open() || l.unsynced || l.at.Sub(f.written) <= closedLong {
		return true
	}
	was, _ := predecessor(o.quiet.Entries, f.Path)
	return f.Checkpoint && f.size() < was.Content.Size
}

// closedLong exceeds the time that a program takes to exit after a failed save.
const closedLong = 10 * time.Second

// movedOn reports whether the job has left a damaged file behind and saved again since.
func (l *look) movedOn(damaged file) bool {
	return slices.ContainsFunc(l.saves, func(f file) bool {
		return !f.touched && f.written.Sub(damaged.written) > plan.BurstGap+plan.WritingTime(f.size()) && (f.heavy() || !damaged.heavy())
	})
}

// unfinished returns a file of a burst of writes that is not over, or "". The previous save shows
// what belongs to a burst. Without one, a burst of several writes lasts until a pause of quiet.
func (o *observer) unfinished(l *look, quiet time.Duration) string {
	if name := cmp.Or(o.madeRoom(l), o.madeDir(l)); name != "" || len(l.saves) == 0 {
		return name
	}
	last := l.saves[max(0, slices.IndexFunc(l.saves, func(f file) bool { return f.heavy() && !f.touched }))]
	if last.touched {
		return ""
	}
	age := l.at.Sub(last.written)
	earlier := o.quiet.Entries
	was, known := predecessor(earlier, last.Path)
	if !known { // saves may have followed each other too quickly for a snapshot
		earlier = l.before(last)
		was, known = predecessor(earlier, last.Path)
	}
	if !known {
		_, oldDir := o.quiet.Shape.Dirs[path.Dir(last.Path)]
		if several := (len(l.saves) > 1 && !l.saves[1].touched) || (!oldDir && path.Dir(last.Path) != "."); several && age < quiet {
			return last.Path
		}
		return ""
	}
	if shrunk := last.size() < was.Content.Size*9/10; shrunk && last.heavy() && !last.whole && age < settle {
		return last.Path
	}
	for _, next := range earlier {
		delay := next.Modified.Sub(was.Modified)
		limit := plan.BurstGap + plan.WritingTime(next.Content.Size)
		if delay < 0 || delay > limit || age >= delay+plan.BurstGap || next.Path == was.Path {
			continue
		}
		t := o.traits(next.Path)
		note := last.heavy() && !t.Checkpoint && next.Content.Size < plan.LargeFile
		isRegular := !t.Stream && !t.Media && !t.Occasional
		if isRegular && (!note || max(delay, age) < settle) && !o.followed(l, last, next, delay) {
			return last.Path
		}
	}
	return ""
}

// before returns the changed files that were written before last, and not into its own numbered
// directory.
func (l *look) before(last file) (earlier []store.Entry) {
	dir := path.Dir(last.Path)
	for _, f := range l.saves {
		if f.Modified().Before(last.Modified()) && (!numbered(dir) || path.Dir(f.Path) != dir) {
			earlier = append(earlier, store.Entry{Path: f.Path, Modified: f.Modified(), Content: store.Content{Size: f.size()}})
		}
	}
	return earlier
}

// declared reports whether the job has published a checkpoint since it last wrote, and so has
// declared its save complete.
func (l *look) declared() bool {
	newest := newestManifest(l.tree)
	return newest.Path != "" && len(l.saves) > 0 && !slices.ContainsFunc(l.saves, func(f file) bool { return f.Modified().After(newest.Modified()) })
}

// madeRoom returns a checkpoint that the job has just deleted without leaving another, or "".
func (o *observer) madeRoom(l *look) string {
	i := slices.IndexFunc(l.removed, func(e store.Entry) bool { return o.traits(e.Path).Checkpoint })
	if i < 0 || l.at.Sub(l.reshaped) >= plan.BurstGap {
		return ""
	}
	for f := range o.all(l) {
		if f.Checkpoint {
			return ""
		}
	}
	return l.removed[i].Path
}

// madeDir returns a numbered directory that the job has just created and not yet filled, or "".
func (o *observer) madeDir(l *look) string {
	if l.at.Sub(l.reshaped) >= staysOpen || len(l.saves) > 0 {
		return ""
	}
	for dir := range l.shape.Dirs {
		if _, old := o.quiet.Shape.Dirs[dir]; old || !numbered(dir) {
			continue
		}
		if len(l.tree.Below(dir)) == 0 {
			return dir
		}
	}
	return ""
}

// predecessor returns the previous version of a file, or else the newest file of its series,
// preferably with the same role.
func predecessor(earlier []store.Entry, name string) (found store.Entry, ok bool) {
	want := series(name)
	exact := false
	for _, e := range earlier {
		if e.Path == name {
			return e, true
		}
		same := role(e.Path) == role(name)
		if better := (same && !exact) || (same == exact && !e.Modified.Before(found.Modified)); better && series(e.Path) == want {
			found = e
			ok = true
			exact = same
		}
	}
	return found, ok
}

// followed reports whether the burst that wrote last has also written the successor of a file. That
// may have come first, if several processes write at once.
func (o *observer) followed(l *look, last file, e store.Entry, delay time.Duration) bool {
	want := series(e.Path)
	shard := want == series(last.Path)
	for _, f := range l.saves {
		if last.written.Sub(f.written) > delay+100*time.Millisecond {
			break
		}
		_, overwritten := o.quiet.Entry(f.Path)
		isInSeries := !overwritten && series(f.Path) == want
		if f.Path == e.Path || (isInSeries && (!shard || role(f.Path) == role(e.Path))) {
			return true
		}
	}
	return false
}

// series removes the digits of a path, so that numbered files have the same result.
func series(name string) string {
	return strings.Map(func(r rune) rune {
		if '0' <= r && r <= '9' {
			return -1
		}
		return r
	}, name)
}

// numbered reports whether the last element of a path has a digit.
func numbered(dir string) bool {
	return strings.ContainsAny(path.Base(dir), "0123456789")
}

// role tells the shards of one save apart: rank1.pt in step5/rank1.pt, and 1 in step5_rank1.pt.
func role(name string) string {
	dir, base := path.Split(name)
	numbers := strings.FieldsFunc(base, func(r rune) bool { return r < '0' || r > '9' })
	switch {
	case len(numbers) > 1 && !numbered(dir):
		return numbers[len(numbers)-1]
	case series(dir) != dir:
		return base
	}
	return ""
}
