package raftlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// Time limits for verifying the log before it is opened. A disk reads 100 MB/s or more and a log
// has tens of MB, so after an unclean shutdown the whole log is read. After a clean one, anything
// not verified within a second is left to the checks on every read.
const (
	surveyLimit      = 10 * time.Second
	cleanSurveyLimit = time.Second
)

// inspection is the result of inspecting a raft directory.
type inspection struct {
	log       logSurvey
	snapshots snapshotSurvey
	skipped   bool // the log was too large to verify in time
}

// reach returns the highest index in the directory's log or snapshots.
func (i inspection) reach() uint64 {
	if i.snapshots.best != nil {
		return max(i.log.last, i.snapshots.best.Index)
	}
	return i.log.last
}

// lenient reports whether snapshots may come from a version that wrote no checksums.
func (i inspection) lenient() bool { return !i.log.adopted || i.log.from > 1 }

// inspect verifies a whole raft directory. Harmless damage only logs a warning.
func inspect(dir string, log *slog.Logger) (inspection, error) {
	var found inspection
	path := filepath.Join(dir, logFile)
	last, marked, err := readLastIndex(dir)
	if err != nil {
		log.Warn("the last-index file of the log is damaged; recreating it", "error", err)
	}
	if there, err := Exists(dir); err != nil {
		return found, fmt.Errorf("inspect the consensus log: %w", err)
	} else if !there {
		return found, nil
	}
	limit := surveyLimit
	if marked && last.Clean {
		limit = cleanSurveyLimit
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	found.log, err = surveyLog(ctx, path, true, nil)
	switch {
	case errors.Is(err, errInUse):
		found.skipped = true // opening the log will report the conflict
		return found, nil
	case errors.Is(err, context.DeadlineExceeded):
		found.skipped = true
		log.Warn("the log is too large to verify at startup; entries are verified as they are read", "path", path, "limit", limit)
	case errors.Is(err, ErrDamaged):
		return found, err
	case err != nil:
		return found, Damage(path, "", err)
	}
	if found.snapshots, err = surveySnapshots(dir, found.lenient()); err != nil {
		return found, fmt.Errorf("inspect the snapshots: %w", err)
	}
	if found.skipped {
		return found, nil
	}
	return found, found.connects(dir, last, marked)
}

// connects returns an error if there is a gap between the snapshots and the log, or if they end
// earlier than they used to.
func (i inspection) connects(dir string, last LastIndex, marked bool) error {
	best := uint64(0)
	if i.snapshots.best != nil {
		best = i.snapshots.best.Index
	}
	reason := i.snapshots.reason()
	switch {
	case i.log.last > best && i.log.first > best+1:
		return Damage(filepath.Join(dir, snapshotDir), reason,
			fmt.Errorf("entries %d to %d are in neither the log nor an intact snapshot", best+1, i.log.first-1))
	case i.snapshots.badIndex > max(best, i.log.last):
		return Damage(filepath.Join(dir, snapshotDir), reason,
			fmt.Errorf("it held the only copy of the state up to entry %d", i.snapshots.badIndex))
	case marked && last.holds(proc.BootID()) && last.Last > max(best, i.log.last):
		return Damage(filepath.Join(dir, logFile), "",
			fmt.Errorf("it ends with entry %d, but previously had %d entries", max(best, i.log.last), last.Last))
	}
	return nil
}

// reason returns the error of the first damaged snapshot, or "".
func (s snapshotSurvey) reason() string {
	for _, name := range slices.Sorted(maps.Keys(s.bad)) {
		return s.bad[name].Error()
	}
	return ""
}

// quarantine moves unneeded damaged snapshots out of raft's directory, to a place where they can be
// examined.
func (i inspection) quarantine(raftDir string, log *slog.Logger) error {
	if i.skipped || len(i.snapshots.bad) == 0 {
		return nil
	}
	dataDir := filepath.Dir(raftDir)
	now := time.Now()
	for _, name := range slices.Sorted(maps.Keys(i.snapshots.bad)) {
		to, err := Quarantine(dataDir, now, filepath.Join(filepath.Base(raftDir), snapshotDir, name))
		if err != nil {
			return err
		}
		log.Warn("quarantined a damaged snapshot; it is not needed because the log covers its entries",
			"error", i.snapshots.bad[name], "to", to)
	}
	return nil
}
