package submit

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/pick"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/output"
)

// resolveEarlierFiles resolves and checks the files that a submission takes from earlier runs,
// except those in resolved, which a rerun inherits. A source that cannot be resolved yet is left to
// ChooseFiles.
//
// Files are chosen before the start rather than by the worker, because ui/runaccess derives the
// privacy of a copy from the stored path of its source.
func (s *Handlers) resolveEarlierFiles(r *http.Request, submitted *fsm.Spec, resolved []fsm.EarlierFile) error {
	v := s.View(r)
	if err := s.maySubmit(v, r, submitted); err != nil || len(submitted.Files) == 0 {
		return err
	}
	c := s.chooser(r)
	submitted.Files = slices.Clone(submitted.Files)
	for i, f := range submitted.Files {
		if !f.Deferred && slices.Contains(resolved, f) {
			continue
		}
		var err error
		if submitted.Files[i], err = c.chooseOrDefer(r.Context(), submitted, f); err != nil {
			return err
		}
	}
	return s.maySubmit(v, r, submitted) // again, for the chosen paths
}

// chooseOrDefer is choose for a submission. An unfinished run becomes a dependency of the spec. A
// sweep does not, because some of its runs may fail.
func (c *chooser) chooseOrDefer(ctx context.Context, s *fsm.Spec, f fsm.EarlierFile) (fsm.EarlierFile, error) {
	source := c.View.Experiment(f.Experiment)
	isAwaited := slices.Contains(slices.Concat(s.After, s.AfterAny, s.AfterFailure), source.ID)
	if !source.Status.Ended() && !f.BestRun && !isAwaited {
		s.After = append(slices.Clone(s.After), source.ID)
	}
	// After a failure, --after starts the run only once a retry of the source has completed.
	awaitsRetry := slices.Contains(s.After, source.ID) && source.Outcome() != fsm.Completed
	if !awaitsRetry {
		chosen, err := c.chooseFinal(ctx, f)
		if !errors.Is(err, errTooEarly) {
			return chosen, err
		}
	}
	f.Deferred = true
	return f, nil
}

// errTooEarly means that a choice has to wait for a run, for its results or for a machine.
var errTooEarly = errors.New("the files of the run are not final yet")

// chooseFinal is choose for a choice that is recorded, and so must not rest on a partial view.
func (c *chooser) chooseFinal(ctx context.Context, f fsm.EarlierFile) (fsm.EarlierFile, error) {
	needsResults := f.BestRun || f.BestCheckpoint || f.LastCheckpoint
	for _, id := range c.View.Candidates(f) {
		e := c.View.Experiment(id)
		if !e.Status.Ended() || (needsResults && pick.AwaitsResults(c.View, e)) {
			return f, errTooEarly
		}
	}
	c.isUnsure = false
	chosen, err := c.choose(ctx, f)
	e := c.View.Experiment(chosen.Experiment)
	if c.isUnsure || !c.HasFinalFiles(ctx, e) {
		return f, errTooEarly
	}
	if err == nil && chosen.Attempt == 0 && e.Status != fsm.Completed { // a retry may overwrite the file
		if a, _ := c.holder(ctx, chosen); a != nil {
			chosen.Attempt = a.Number
		}
	}
	return chosen, err
}

// dropReasons removes the reasons that would show a private project's results in another project.
func dropReasons(v fsm.View, s *fsm.Spec) {
	s.Files = slices.Clone(s.Files)
	for i, f := range s.Files {
		if isPrivateSource(v, s, f) {
			s.Files[i].Reason = message.Message{}
		}
	}
}

// isPrivateSource reports whether a file comes from a private project other than that of the spec.
func isPrivateSource(v fsm.View, s *fsm.Spec, f fsm.EarlierFile) bool {
	source := v.Experiment(f.Experiment).Project
	return source != s.ProjectName() && v.For("").HidesProject(source)
}

// chooser finds the files of earlier runs for one request.
type chooser struct {
	pick.Picker
	log *slog.Logger
	// forJob has the access of the new run.
	forJob   runaccess.Files
	rankings *analysis.Rankings
	origin   func(*fsm.Experiment) pathref.Origin
	// isUnsure is set once a machine has failed to say which files a run has.
	isUnsure bool
}

func (s *Handlers) chooser(r *http.Request) *chooser {
	v := s.View(r)
	caller := handler.CallerOf(r)
	return s.chooserFor(r.Context(), v, caller.User, s.Gate.ForUser(caller.User, handler.IsAdmin(v, caller)))
}

// chooserFor returns a chooser for a user's run that searches among files.
func (s *Handlers) chooserFor(ctx context.Context, v fsm.View, user string, files runaccess.Files) *chooser {
	return &chooser{
		Picker: pick.Picker{View: v, Charts: s.Charts, Files: files.WithAllCheckpoints()},
		log:    s.Log, rankings: analysis.ProjectRankings(v), forJob: s.Gate.ForJob(user),
		origin: func(e *fsm.Experiment) pathref.Origin { return s.Code.Origin(ctx, v.Spec(e)) },
	}
}

// choose returns f with the run and the exact path that it stands for. It is the only resolver:
// downloads, submissions and ChooseFiles all use it.
func (c *chooser) choose(ctx context.Context, f fsm.EarlierFile) (_ fsm.EarlierFile, err error) {
	e := c.View.Experiment(f.Experiment)
	var why, more []message.Message
	if f.BestRun {
		if e, why, err = c.bestRun(e); err != nil {
			return f, err
		}
	}
	name := f.Path
	attempt := 0
	switch {
	case !e.Status.Ended() && !c.Download:
		err = api.NewError(http.StatusConflict, message.New("pick.run_unfinished", "experiment", e.ID, "source", spec.SourceOf(f)),
			message.New("pick.hint_wait_run", "experiment", e.ID))
	case e.FilesDeleted != nil:
		err = api.NewError(http.StatusUnprocessableEntity, present.FilesDeleted(e))
	case f.BestCheckpoint:
		name, attempt, more, err = c.checkpoint(ctx, e, f)
		if !f.BestRun && e.ID == e.Batch && c.View.Batch(e.Batch).Count > 1 {
			more = append(more, message.New("pick.only_this_run", "sweep", e.Batch)) // the ID is also the sweep's
		}
	case f.LastCheckpoint:
		name, attempt, more, err = c.checkpoint(ctx, e, f)
	default:
		name, err = c.find(ctx, e, f.Path)
		if name != f.Path {
			more = append(more, message.New("pick.matches", "pattern", f.Path))
		}
	}
	if err == nil && f.Path == "" {
		err = c.checkNotDeleted(ctx, e, name, attempt)
	}
	if err == nil && name != f.Path {
		wasUnsure := c.isUnsure
		_, err = c.mayHave(ctx, e.ID, name) // only for a refusal
		c.isUnsure = wasUnsure
	}
	chosen := fsm.EarlierFile{Name: f.Name, Experiment: e.ID, Path: name, Attempt: attempt, Reason: message.All(append(why, more...))}
	if run, _, _ := pick.Training(e, f); run != nil && (f.BestCheckpoint || f.LastCheckpoint) {
		chosen.Training = run.TrainingNumber
	}
	return chosen, err
}

// find returns the path of the file or directory of a finished run that a path or pattern names.
func (c *chooser) find(ctx context.Context, e *fsm.Experiment, pattern string) (string, error) {
	spellings := c.origin(e).Spellings(pattern)
	possible := "" // a spelling that only an offline machine can confirm
	for _, name := range slices.DeleteFunc(slices.Clone(spellings), pick.IsPattern) {
		found, refusal := c.mayHave(ctx, e.ID, name)
		if found && !c.isUnsure {
			return name, refusal
		}
		if found {
			possible = cmp.Or(possible, name)
		}
		c.isUnsure = false
	}
	name, err := c.match(ctx, e, pattern, spellings)
	if err != nil && possible != "" {
		c.isUnsure = true
		return possible, nil
	}
	return name, err
}

// match returns the only path that ends with a pattern, in the newest attempt that has any.
func (c *chooser) match(ctx context.Context, e *fsm.Experiment, pattern string, spellings []string) (string, error) {
	if len(spellings) > 1 && !strings.HasPrefix(pattern, "code/") {
		spellings = spellings[:1] // it matches the end of a path
	}
	all := pick.Listing{}
	for _, a := range slices.Backward(slices.Collect(c.View.Lineage(e.ID))) {
		files := pick.Listing{}
		if err := files.Add(ctx, c.Files, a, nil); err != nil {
			return "", c.unreadable(ctx, e, err)
		}
		for _, name := range spellings {
			if found := files.Match(name); len(found) == 1 {
				if !slices.Contains(c.View.MayHold(e.ID, found[0]), a) {
					return "", present.CheckpointDeleted(e.ID, found[0])
				}
				return found[0], nil
			} else if len(found) > 1 {
				return "", pick.Unusable(message.New("pick.ambiguous", "pattern", pattern, "count", len(found), "experiment", e.ID, "candidates", pick.Candidates(found)))
			}
		}
		maps.Copy(all, files)
	}
	if deleted := pick.Deleted(c.View, e).Match(pattern); len(deleted) > 0 {
		return "", present.CheckpointDeleted(e.ID, deleted[0])
	}
	hint := message.New("api.list_earlier_files", "experiment", e.ID)
	if len(all) > 0 {
		hint = message.New("pick.hint_candidates", "experiment", e.ID, "candidates", pick.Candidates(alternatives(all, pattern)))
	}
	return "", pick.Unusable(message.New("api.earlier_file_not_found", "experiment", e.ID, "path", pattern), hint)
}

// checkNotDeleted returns an error if a checkpoint, which may be a directory, was deleted and no
// later attempt has written it again. attempt is as in fsm.EarlierFile.
func (c *chooser) checkNotDeleted(ctx context.Context, e *fsm.Experiment, name string, attempt int) error {
	attempts := slices.Collect(c.View.Lineage(e.ID))
	if !slices.ContainsFunc(attempts, func(a *fsm.Attempt) bool { return len(a.Deleted) > 0 }) {
		return nil
	}
	for _, a := range slices.Backward(attempts) {
		if attempt != 0 && a.Number != attempt {
			continue
		}
		if a.Deleted.Touches(name) {
			return present.CheckpointDeleted(e.ID, name)
		}
		if found, _, _ := c.attemptHas(ctx, a, name); found {
			break
		}
	}
	return nil
}

// alternatives returns the files that a pattern without a match may have meant: those with its
// extension, or else the checkpoints, or else all.
func alternatives(files pick.Listing, pattern string) []string {
	if ext := path.Ext(pattern); ext != "" {
		if alike := files.Match("*" + ext); len(alike) > 0 {
			return alike
		}
	}
	if saved := pick.Checkpoints(files); len(saved) > 0 {
		return saved
	}
	return slices.Sorted(maps.Keys(files))
}

// mayHave reports whether an attempt of a run has the named file or directory. It also returns true
// if that cannot be determined now. refusal is set if the reader may not access the file, or if it
// is lost in the newest attempt that had it.
func (c *chooser) mayHave(ctx context.Context, experiment uint64, name string) (found bool, refusal error) {
	for _, a := range c.View.MayHold(experiment, name) {
		if found, _, refusal := c.attemptHas(ctx, a, name); found {
			return true, refusal
		}
	}
	return false, nil
}

// holder returns the attempt from which a chosen file is read, or nil. isFile is false for a
// directory.
func (c *chooser) holder(ctx context.Context, f fsm.EarlierFile) (_ *fsm.Attempt, isFile bool) {
	for _, a := range c.View.MayHoldChosen(f) {
		if found, isFile, _ := c.attemptHas(ctx, a, f.Path); found { // choose has reported a refusal
			return a, isFile
		}
	}
	return nil, true
}

// attemptHas is mayHave for one attempt. isFile is false for a directory.
func (c *chooser) attemptHas(ctx context.Context, a *fsm.Attempt, name string) (found, isFile bool, refusal error) {
	if a.StartedAt.IsZero() || a.FilesDeleted {
		return false, false, nil
	}
	file, err := c.forJob.Open(ctx, runs.Of(a), name)
	if err == nil {
		_ = file.Close() // opened only to check access
		return true, true, nil
	}
	if refusal := output.Refusal(err); refusal != nil {
		return true, true, refusal
	}
	isAnswered := errors.Is(err, fs.ErrNotExist) || errors.Is(err, runs.ErrNotRegular)
	if !isAnswered && !c.HasFinalListing(ctx, a) { // otherwise a copy's listing decides
		c.isUnsure = true
		return true, true, nil
	}
	return c.listingHas(ctx, a, name)
}

// listingHas is attemptHas for a name that cannot be opened: a directory, or a file that is only on
// a machine that is offline.
func (c *chooser) listingHas(ctx context.Context, a *fsm.Attempt, name string) (found, isFile bool, refusal error) {
	dir, err := c.forJob.Resolve(ctx, runs.Of(a), name)
	if err != nil {
		dir = name
	}
	named := func(x runs.File) bool { return x.Path == dir }
	below := func(x runs.File) bool { return strings.HasPrefix(x.Path, dir+"/") }
	for after, listed, more := "", 0, true; more; more = after != "" {
		page, err := c.forJob.List(ctx, runs.Of(a), after, output.MaxFiles)
		listed += len(page.Files)
		if err != nil || listed > pick.MaxListed {
			c.isUnsure = err != nil && !errors.Is(err, fs.ErrNotExist) && output.Refusal(err) == nil
			return true, false, nil
		}
		if slices.ContainsFunc(page.Missing, named) || slices.ContainsFunc(page.Files, named) {
			return true, true, nil
		}
		i := slices.IndexFunc(page.Missing, below)
		if i >= 0 && page.Lost {
			return true, false, api.NewError(http.StatusGone, runaccess.Lost(c.View, runs.Of(a), page.Missing[i].Path))
		}
		found = found || i >= 0 || slices.ContainsFunc(page.Files, below)
		after = page.Next
	}
	return found, false, nil
}

// unreadable converts an error from reading a run's files to a response.
func (c *chooser) unreadable(ctx context.Context, e *fsm.Experiment, err error) error {
	if refusal := output.Refusal(err); refusal != nil {
		return refusal
	}
	if _, is := errors.AsType[*api.Error](err); is {
		return err
	}
	if errors.Is(err, pick.ErrTooManyFiles) {
		return pick.Unusable(message.New("pick.too_many", "experiment", e.ID, "limit", pick.MaxListed))
	}
	c.isUnsure = true
	c.log.DebugContext(ctx, "cannot search the files of an earlier run", "experiment", e.ID, "error", err)
	return api.NewError(http.StatusConflict, message.New("pick.unreachable", "experiment", e.ID))
}
