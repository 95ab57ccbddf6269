package submit

import (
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

// earlier resolves and checks the files that a submission takes from earlier runs, except those in
// resolved, which a rerun inherits. An unfinished run becomes a dependency, and a finished run must
// have the file.
//
// Patterns and best checkpoints are resolved here rather than at the start, because ui/runaccess
// derives the privacy of a copy from the stored path of its source.
func (s *Handlers) earlier(r *http.Request, submitted *fsm.Spec, resolved []fsm.EarlierFile) error {
	v := s.View(r)
	if err := s.maySubmit(v, r, submitted); err != nil || len(submitted.Files) == 0 {
		return err
	}
	c := s.chooser(r)
	submitted.Files = slices.Clone(submitted.Files)
	for i, f := range submitted.Files {
		if slices.Contains(resolved, f) {
			continue
		}
		if v.Experiment(f.Experiment).Status.Ended() || f.BestRun || f.BestCheckpoint || f.LastCheckpoint || pick.IsPattern(f.Path) {
			var err error
			if submitted.Files[i], err = c.choose(r.Context(), f); err != nil {
				return err
			}
		} else if !slices.Contains(slices.Concat(submitted.After, submitted.AfterAny, submitted.AfterFailure), f.Experiment) {
			submitted.After = append(slices.Clone(submitted.After), f.Experiment)
		}
	}
	return s.maySubmit(v, r, submitted) // again, for the chosen paths
}

// dropReasons removes the reasons that must not be stored: all of them in a cluster that does not
// accept them yet, and those that would show a private project's results in another project.
func dropReasons(v fsm.View, s *fsm.Spec) {
	s.Files = slices.Clone(s.Files)
	for i, f := range s.Files {
		source := v.Experiment(f.Experiment).Project
		if v.Version() < fsm.Version17 || source != s.ProjectName() && v.For("").HidesProject(source) {
			s.Files[i].Reason = message.Message{}
		}
	}
}

// chooser finds the files of earlier runs for one request.
type chooser struct {
	pick.Picker
	log *slog.Logger
	// forJob has the access of the new run.
	forJob   runaccess.Files
	rankings *analysis.Rankings
	origin   func(*fsm.Experiment) pathref.Origin
}

func (s *Handlers) chooser(r *http.Request) *chooser {
	v, caller := s.View(r), handler.CallerOf(r)
	return &chooser{
		Picker: pick.Picker{View: v, Charts: s.Charts, Files: s.Gate.ForUser(caller.User, handler.IsAdmin(v, caller))},
		log:    s.Log, rankings: analysis.ProjectRankings(v), forJob: s.Gate.ForJob(caller.User),
		origin: func(e *fsm.Experiment) pathref.Origin { return s.Code.Origin(r, v.Spec(e).Code) },
	}
}

// choose returns f with the run and the exact path that it stands for.
func (c *chooser) choose(ctx context.Context, f fsm.EarlierFile) (_ fsm.EarlierFile, err error) {
	e := c.View.Experiment(f.Experiment)
	var why, more []message.Message
	if f.BestRun {
		if e, why, err = c.bestRun(e); err != nil {
			return f, err
		}
	}
	name, attempt := f.Path, 0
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
	if err == nil && name != f.Path {
		_, err = mayHave(ctx, c.forJob, c.View, e.ID, name)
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
	for _, name := range spellings {
		if pick.IsPattern(name) {
			continue
		}
		if found, refusal := mayHave(ctx, c.forJob, c.View, e.ID, name); found {
			return name, refusal
		}
	}
	if len(spellings) > 1 && !strings.HasPrefix(pattern, "code/") {
		spellings = spellings[:1] // it matches the end of a path
	}
	all := pick.Listing{}
	for _, a := range slices.Backward(slices.Collect(c.View.Attempts(e.ID))) {
		files := pick.Listing{}
		if err := files.Add(ctx, c.Files, a, nil); err != nil {
			return "", c.unreadable(ctx, e, err)
		}
		for _, name := range spellings {
			if found := files.Match(name); len(found) == 1 {
				return found[0], nil
			} else if len(found) > 1 {
				return "", pick.Unusable(message.New("pick.ambiguous", "pattern", pattern, "count", len(found), "experiment", e.ID, "candidates", pick.Candidates(found)))
			}
		}
		maps.Copy(all, files)
	}
	hint := message.New("api.list_earlier_files", "experiment", e.ID)
	if len(all) > 0 {
		hint = message.New("pick.hint_candidates", "experiment", e.ID, "candidates", pick.Candidates(alternatives(all, pattern)))
	}
	return "", pick.Unusable(message.New("api.earlier_file_not_found", "experiment", e.ID, "path", pattern), hint)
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
func mayHave(ctx context.Context, files runaccess.Files, v fsm.View, experiment uint64, name string) (found bool, refusal error) {
	for _, a := range slices.Backward(slices.Collect(v.Lineage(experiment))) {
		if found, _, refusal := attemptHas(ctx, files, v, a, name); found {
			return true, refusal
		}
	}
	return false, nil
}

// attemptHas is mayHave for one attempt. isFile is false for a directory.
func attemptHas(ctx context.Context, files runaccess.Files, v fsm.View, a *fsm.Attempt, name string) (found, isFile bool, refusal error) {
	file, err := files.Open(ctx, runs.Of(a), name)
	if err == nil {
		_ = file.Close() // opened only to check access
		return true, true, nil
	}
	if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, runs.ErrNotRegular) {
		return true, true, output.Refusal(err)
	}
	dir, err := files.Resolve(ctx, runs.Of(a), name)
	if err != nil {
		dir = name
	}
	below := func(x runs.File) bool { return strings.HasPrefix(x.Path, dir+"/") }
	for after, listed, more := "", 0, true; more; more = after != "" {
		page, err := files.List(ctx, runs.Of(a), after, output.MaxFiles)
		listed += len(page.Files)
		if err != nil || listed > pick.MaxListed {
			return true, false, nil
		}
		i := slices.IndexFunc(page.Missing, below)
		if i >= 0 && page.Lost {
			return true, false, api.NewError(http.StatusGone, runaccess.Lost(v, runs.Of(a), page.Missing[i].Path))
		}
		found, after = found || i >= 0 || slices.ContainsFunc(page.Files, below), page.Next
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
	c.log.DebugContext(ctx, "cannot search the files of an earlier run", "experiment", e.ID, "error", err)
	return api.NewError(http.StatusConflict, message.New("pick.unreachable", "experiment", e.ID))
}
