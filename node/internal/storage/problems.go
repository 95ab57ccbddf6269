package storage

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	watchEvery = 5 * time.Second
	// shortFor is how long a disk may be below its floor, because copies need time to yield.
	shortFor = 20 * time.Second
	// noRoomFor is how long files may lack a copy for want of room, and exposedFor how long for any
	// other reason. The copies of an offline machine are replaced after half an hour.
	noRoomFor, exposedFor = time.Minute, time.Hour
	// overAfter is how long a problem must be absent before its return is reported again.
	overAfter = 10 * time.Minute
)

// watch keeps the placement of experiments current, and reports this machine's lasting problems.
func (s *Service) watch(ctx context.Context) error {
	var w watcher
	for pause := watchEvery; ; {
		if err := backoff.Sleep(ctx, pause); err != nil {
			return err
		}
		began := time.Now()
		v := s.view()
		var x exposure
		if !alone(v) { // nobody expects a copy from a single machine
			limited, cancel := context.WithTimeout(ctx, briefly)
			s.copies.Check(limited, s.copies.Unchecked())
			cancel()
			x, _ = s.onlyOn(ctx, s.self, s.Trees.Online(), 0) // the next pass tries again
		}
		var short message.Message
		if s.Member.Disk().Short() {
			short = s.DiskAdvice()
		}
		pause = min(max(watchEvery, 100*time.Since(began)), time.Minute)
		for _, c := range w.look(v, s.self, short, x, time.Now()) {
			limited, cancel := context.WithTimeout(ctx, watchEvery)
			_, _ = s.Member.Propose(limited, fsm.Entry{By: s.self, Command: c}) // as above
			cancel()
		}
	}
}

// watcher decides which problems of one machine have lasted long enough to be reported.
type watcher struct {
	// since holds when each thing that is wrong now was first seen, and last when each problem was.
	since map[string]time.Time
	last  map[fsm.StorageProblem]time.Time
}

// look returns the reports that the state lacks. short describes the disk if it is below its floor.
func (w *watcher) look(v fsm.View, self string, short message.Message, x exposure, now time.Time) (reports []fsm.Command) {
	n := v.Node(self)
	if n == nil {
		return nil
	}
	if w.last == nil {
		w.last = map[fsm.StorageProblem]time.Time{fsm.StorageShort: now, fsm.StorageUnreplicated: now}
	}
	before := w.since
	w.since = map[string]time.Time{}
	lasted := func(key string, limit time.Duration) bool {
		w.since[key] = before[key]
		if before[key].IsZero() {
			w.since[key] = now
		}
		return now.Sub(w.since[key]) >= limit
	}
	report := func(problem fsm.StorageProblem, present bool, detail message.Message) {
		if present {
			w.last[problem] = now
		}
		reported := slices.Contains(n.StorageProblems, problem)
		if (!reported && !detail.IsZero()) || (reported && now.Sub(w.last[problem]) >= overAfter) {
			reports = append(reports, &fsm.ReportStorage{Node: self, Problem: problem, Detail: detail})
		}
	}

	isShort := !short.IsZero()
	if isShort && !lasted("disk", shortFor) {
		short = message.Message{}
	}
	report(fsm.StorageShort, isShort, short)

	var lasting exposure
	for _, run := range x.Runs {
		if lasted(strconv.FormatUint(run.Experiment, 10), patience(run)) {
			lasting.Runs = append(lasting.Runs, run)
		}
	}
	for _, id := range x.Trees {
		// A dataset's original is only copied on demand.
		if h := v.Tree(id).Holder(self); h != nil && !h.Original && lasted(id, exposedFor) {
			lasting.Trees = append(lasting.Trees, id)
		}
	}
	report(fsm.StorageUnreplicated, lasting.items() > 0, summary(describe(v, self, lasting)))
	return reports
}

func patience(run archive.Exposed) time.Duration {
	if run.NoRoom {
		return noRoomFor
	}
	return exposedFor
}
