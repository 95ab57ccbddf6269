package submit

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/output"
)

const (
	// searchPause is the least time between two searches of the queue for deferred files.
	searchPause = 200 * time.Millisecond
	// choiceRetry is the delay before a choice that was too early is tried again.
	choiceRetry = 2 * time.Second
	// choiceTimeout keeps an unresponsive machine from delaying the choices for other runs.
	choiceTimeout = time.Minute
)

// ChooseFiles chooses the deferred files of pending runs whose dependencies have ended, until ctx
// is done. It runs on the leader, and the scheduler gives such runs no slot in the meantime.
func (s *Handlers) ChooseFiles(ctx context.Context) {
	var notBefore map[uint64]time.Time // by batch
	for {
		changed := s.Cluster.State().Changed()
		began := time.Now()
		due := dueBatches(s.Cluster.State().View())
		pause := max(searchPause, 20*time.Since(began)) // the queue may be long
		notBefore = s.chooseDue(ctx, due, notBefore)
		if backoff.Sleep(ctx, pause) != nil {
			return
		}
		var retry <-chan time.Time
		if len(notBefore) > 0 {
			retry = time.After(choiceRetry)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-retry:
		}
	}
}

// dueBatches returns the submissions with pending runs that wait only for the choice of their
// files.
func dueBatches(v fsm.View) (due []uint64) {
	seen := map[uint64]bool{}
	for e := range v.ByStatus(fsm.Pending) {
		if seen[e.Batch] {
			continue
		}
		seen[e.Batch] = true
		if isDue(v, &v.Batch(e.Batch).Spec) {
			due = append(due, e.Batch)
		}
	}
	return due
}

func isDue(v fsm.View, s *fsm.Spec) bool {
	if !s.DefersFiles() {
		return false
	}
	open, lost := v.Waits(s)
	return len(open) == 0 && lost == 0
}

// chooseDue records the choices of some batches. It returns when to try the others again.
func (s *Handlers) chooseDue(ctx context.Context, due []uint64, notBefore map[uint64]time.Time) map[uint64]time.Time {
	later := map[uint64]time.Time{}
	for _, batch := range due {
		if time.Now().Before(notBefore[batch]) {
			later[batch] = notBefore[batch]
			continue
		}
		began := time.Now()
		if err := s.recordChoice(ctx, batch); err != nil {
			s.Log.DebugContext(ctx, "cannot choose the files of earlier runs yet", "experiment", batch, "error", err)
			later[batch] = time.Now().Add(max(choiceRetry, 4*time.Since(began)))
		}
	}
	return later
}

// recordChoice commits the files of a batch, or the reason why it can have none.
func (s *Handlers) recordChoice(ctx context.Context, batch uint64) error {
	ctx, cancel := context.WithTimeout(ctx, choiceTimeout)
	defer cancel()
	v := s.Cluster.State().View()
	b := v.Batch(batch)
	if !isDue(v, &b.Spec) { // a dependency was retried just now
		return nil
	}
	command, err := s.choice(ctx, v, b)
	if err != nil {
		return err
	}
	res, err := s.Cluster.Propose(ctx, fsm.Entry{By: b.User, At: time.Now(), Command: command})
	if err == nil && res.Refused() {
		return &message.Error{Message: res.Message}
	}
	return err
}

// choice returns the command that settles the deferred files of a batch. After an error, a later
// call may succeed.
func (s *Handlers) choice(ctx context.Context, v fsm.View, b *fsm.Batch) (*fsm.ChooseFiles, error) {
	command := &fsm.ChooseFiles{Batch: b.ID, Seen: v.Index()}
	chosen := b.Spec
	chosen.Files = slices.Clone(chosen.Files)
	for i, f := range b.Spec.Files {
		if !f.Deferred {
			continue
		}
		var err error
		chosen.Files[i], err = s.chooseDeferred(ctx, v, b.User, f)
		refusal, isRefused := errors.AsType[*api.Error](err)
		if isRefused && refusal.Status < 500 && ctx.Err() == nil {
			command.Problem = notChosen(v, &b.Spec, f, refusal)
			return command, nil
		}
		if err != nil {
			return nil, err
		}
	}
	dropReasons(v, &chosen)
	command.Files = chosen.Files
	return command, nil
}

// chooseDeferred chooses one file with the access that its user has now.
func (s *Handlers) chooseDeferred(ctx context.Context, v fsm.View, user string, f fsm.EarlierFile) (fsm.EarlierFile, error) {
	files := s.Gate.ForJob(user)
	// Any name that is not private itself tests the access to the run.
	if refusal := output.Refusal(files.Check(f.Experiment, runs.Packages)); refusal != nil {
		return f, refusal
	}
	if own := v.For(user); !own.Hides(f.Experiment) { // otherwise the user is an administrator
		v = own
	}
	c := s.chooserFor(ctx, v, user, files)
	chosen, err := c.chooseFinal(ctx, f)
	if err != nil {
		return f, err
	}
	if len(c.Guesses) > 0 {
		chosen.Reason = message.All(slices.Insert(c.Guesses, 0, chosen.Reason))
	}
	return chosen, s.mayTake(v, user, chosen)
}

// notChosen returns the message of a run that fails for lack of a file. All readers of that run see
// it, so it has no names of files that only the source's owner may list, and no private results.
func notChosen(v fsm.View, s *fsm.Spec, f fsm.EarlierFile, refusal *api.Error) message.Message {
	reason := refusal.Codes["detail"]
	switch {
	case isPrivateSource(v, s, f):
		reason = message.New("files.reason_private")
	case refusal.Codes.Cause("detail") == api.CauseAmbiguousFile:
		reason = reason.Recode("files.ambiguous", "pattern", "count", "experiment")
	}
	return message.New("files.not_chosen", "name", f.Name, "source", spec.SourceOf(f), "reason", reason, "experiment", f.Experiment)
}
