//go:build full

package model

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
)

// What the test assumes about the archive. The durations include a margin.
const (
	largeFile  = 64 << 10
	emptyStore = 512 << 10 // the size of an archive without content
	patience   = 2 * time.Minute
	bound      = 40 * time.Second // of the experiments that do not copy every save

	seenAfter      = 600 * time.Millisecond  // the watcher has seen an open file
	quietAfter     = 3600 * time.Millisecond // an unchanged directory has a snapshot
	staysOpenAfter = 7 * time.Second         // an open file is no longer part of a save
	copiedAfter    = 8 * time.Second         // an unchanged directory has a copy
	evictedAfter   = 5 * time.Second         // an archive has reacted to its size limit
	redialAfter    = 6 * time.Second         // a machine that has returned is used again
	noticedAfter   = 15 * time.Second        // a restarted archive knows which packs are gone
	repairedAfter  = 90 * time.Second        // missing copies have been made again
	scrubbedAfter  = 15 * time.Minute        // damage has been found and repaired
)

func (l *lab) options(m *machine) archive.Options {
	return archive.Options{
		Dir: m.disk.archiveDir(), RunsDir: m.disk.runsDir(), Records: m.disk.records,
		Self: m.id, Size: m.size, Budget: m.disk.budget, Patience: patience, Logger: l.logger(m),
		Cluster:   view{l, m.id},
		Who:       func(c net.Conn) string { return c.(*conn).peer },
		Job:       func(token string) archive.Job { return query(l, token, jobOf) },
		Resumable: l.predicate(l.needed),
		Retired:   l.predicate(l.retired), Classifier: saves.Classifier{},
		SmallSave: largeFile - 1,
		CopyWithin: func(run runs.Ref) time.Duration {
			return query(l, run.Token.String(), func(a *attempt) time.Duration { return a.experiment.bound })
		},
		Important: func(id uint64) bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return id > 0 && l.experiments[id-1].important
		},
	}
}

func jobOf(a *attempt) archive.Job {
	job := archive.Job{State: stateOf(a)}
	if job.State != archive.JobRunning && job.State != archive.JobLost {
		job.Started = a.started
		job.Ended = a.ended
	}
	return job
}

func stateOf(a *attempt) archive.JobState {
	switch a.outcome {
	case running:
		return archive.JobRunning
	case succeeded:
		return archive.JobSucceeded
	case failed:
		return archive.JobFailed
	case killed, paused:
		return archive.JobKilled
	}
	return archive.JobLost
}

// copies returns how many machines, including its own, are said to have all of a run.
func (l *lab) copies(from *machine, a *attempt) int {
	n, err := from.archive.Copies(l.t.Context(), a.run)
	if err != nil {
		return 0
	}
	return n
}

// report is what Restore says about the state that it wrote.
type report struct {
	final, complete, evidence bool
	heldBack, missing         []string
}

func reportOf(r archive.Restored) report {
	held := r.HeldBack
	return report{
		final: r.Final && len(held) == 0, complete: r.Complete, evidence: r.Evidence.Cause != "",
		heldBack: held, missing: r.Missing,
	}
}

// writeManifest lists the files that an attempt has inherited, as the worker does.
func (l *lab) writeManifest(a *attempt, inherited tree) {
	inputs := runs.Inputs{Files: map[string]runs.Input{}}
	for name, f := range inherited.regular() {
		inputs.Files[name] = runs.Input{Origin: runs.FromAttempt, Size: int64(len(f.data)), Modified: f.modified}
	}
	var data bytes.Buffer
	l.must(inputs.Write(&data))
	l.writeFile(filepath.Join(a.dir(), runs.InputsFile), newFile(data.Bytes()))
}

// retains tells a copy of a final file from content that is merely not pruned yet.
func (d *disk) retains(a *attempt, name string) bool {
	data, _ := os.ReadFile(filepath.Join(d.archiveDir(), "runs", snapshot.Key(a.run), "record"))
	s, err := snapshot.Decode(data)
	if err != nil {
		return false
	}
	e, listed := s.Entry(name)
	return listed && !e.Dropped
}
