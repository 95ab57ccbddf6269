// Package submit serves the routes that create experiments: submissions and their previews, reruns,
// clones and imports.
package submit

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/code"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/kitapi"
	"github.com/deveronica/cvlab/ui/server/internal/secrets"
)

// Handlers serves the submission routes.
type Handlers struct {
	*handler.Base
	Code     *code.Service
	Gate     *runaccess.Gate // checks the files of earlier runs that a submission names
	Charts   curves.Charts
	Machines interface {
		Fits(ctx context.Context, user string, spec *fsm.Spec, count int) (api.Fits, error)
	}
	Environments Environments // may be nil
	// Kit returns the inventory of the installed cvlab-kit. It may be nil, or return nil.
	Kit func(ctx context.Context) *kitinfo.Inventory
}

// MaxConfig is the size limit of a config, in bytes.
const MaxConfig = 1 << 20

// Add stores a submission as a single command, so that a sweep is created atomically.
func (s *Handlers) Add(w http.ResponseWriter, r *http.Request) error {
	q, key, err := readAdd(r)
	if err != nil {
		return err
	}
	if err := s.fillIn(r, (*spec.Request)(&q)); err != nil {
		return err
	}
	var codeWarnings []api.Problem
	made, err := parseAdd(s.View(r), q, s.kitFor(r, q))
	if err == nil {
		codeWarnings, err = s.Code.Admit(r, &made.Spec, q.Code)
	}
	if err == nil {
		err = s.resolveEarlierFiles(r, &made.Spec, nil)
	}
	var scan *api.Scan
	if err == nil {
		s.applyDefault(r, &made.Spec, q.EnvironmentSnapshots)
		scan, err = s.resolveSource(r, made, &q.EnvironmentSnapshots, key)
	}
	var restricted []api.Problem
	if err == nil {
		restricted, err = resolveInputs(s.View(r), handler.CallerOf(r).User, &made.Spec, q.EnvironmentSnapshots, nil)
	}
	if err == nil {
		err = askAboutMistakes(s.View(r), r, made)
	}
	if err != nil {
		return err
	}
	return s.submit(w, r, key, &fsm.Submit{Spec: made.Spec, Hold: q.Hold}, addedOf(made, scan, append(codeWarnings, restricted...)), made.Lists)
}

// addedOf begins the response to a submission.
func addedOf(made *spec.Result, scan *api.Scan, more []api.Problem) api.Added {
	return api.Added{Snapshot: scan, Filled: made.Filled, Supplied: made.Supplied, Warnings: slices.Concat(api.ProblemsOf(made.Warnings), more, warnSecrets(&made.Spec), warnRestarting(made))}
}

// submit stores a submission and responds with out plus the new experiments. A submission is a
// sweep even if its lists have one value each, so that a narrowing search continues in the same
// form.
func (s *Handlers) submit(w http.ResponseWriter, r *http.Request, key string, c *fsm.Submit, out api.Added, hasLists bool) error {
	view := s.View(r)
	if err := cmp.Or(machinesAllow(view, r, &c.Spec), suppliesRemoved(&c.Spec), datasetsInRun(&c.Spec)); err != nil {
		return err
	}
	waitForArrays(view, &c.Spec)
	out.Warnings = s.warnUnused(r, &c.Spec, out.Warnings)
	if err := confirm(r, &c.Spec, out.Warnings); err != nil {
		return err
	}
	out.ChosenFiles = present.ChosenFiles(&c.Spec)
	out.Inputs = present.Inputs(&c.Spec)
	dropReasons(view, &c.Spec)
	user := handler.CallerOf(r).User
	// A repeated request gets its original result.
	if err := diskAllows(view, user, c.Spec.ProjectName()); err != nil && !view.Answered(user, key) {
		return err
	}
	s.Code.Measure(r, &c.Spec)
	w.Header().Set(api.HeaderKey, key)
	out.Secrets = secrets.ForSubmission(s.View(r), r, &c.Spec)
	lowered := lowerPriority(s.View(r), r, &c.Spec)
	out.Warnings = append(out.Warnings, present.WarnPreemption(view, s.NowOf(view), user, &c.Spec)...)
	out.Warnings = append(out.Warnings, present.WarnNotify(view, c.Spec.Notify...)...)
	resumeWarnings := s.prepareResume(r, &c.Spec)
	blocked := s.warnUnstartable(r, &c.Spec)
	c.Spec.Unstartable = len(blocked) > 0
	out.Warnings = slices.Concat(blocked, out.Warnings, resumeWarnings)
	c.Spec.Followed = r.Header.Get(api.HeaderFollowed) == "1"
	res, err := s.Propose(w, r, fsm.Entry{By: user, At: time.Now(), Key: key, Command: c})
	if err != nil {
		return err
	}
	presenter := present.New(s.View(r))
	out.Warnings = append(out.Warnings, present.WarnNever(presenter.View, &c.Spec)...)
	out.Warnings = append(out.Warnings, present.WarnKits(presenter.View, &c.Spec)...)
	out.Warnings = append(out.Warnings, present.WarnParents(presenter.View, &c.Spec)...)
	out.Warnings = append(out.Warnings, lowered...)
	// The submission is committed even if this replica lacks it, for example because of a slow
	// disk.
	lagging := presenter.View.Experiment(res.Experiments[len(res.Experiments)-1]) == nil
	if lagging {
		presenter = present.New(presenter.View.Submitted(c, user, s.Cluster.Now(), res))
	}
	return created(w, presenter, res, out, hasLists, lagging)
}

// Repeated responds to a submission that an earlier request has queued.
func (s *Handlers) Repeated(w http.ResponseWriter, r *http.Request, res fsm.Result) error {
	v := s.View(r)
	stored := v.Spec(v.Experiment(res.Experiments[0]))
	out := api.Added{Secrets: []api.ReceivedSecret{}}
	return created(w, present.New(v), res, out, len(stored.Axes) > 0 || stored.Search != nil, false)
}

// created responds with out plus the experiments of res. lagging is set if the presenter knows no
// others.
func created(w http.ResponseWriter, presenter *present.Presenter, res fsm.Result, out api.Added, hasLists, lagging bool) error {
	out.Experiments = make([]api.Experiment, 0, len(res.Experiments))
	for _, id := range res.Experiments {
		x := presenter.Experiment(presenter.View.Experiment(id))
		if x.Status == fsm.Pending {
			// Querying the leader would slow the submission.
			x.Reason = x.Codes.Say("reason", present.NotPlanned())
		}
		if lagging {
			x.Position = 0 // unknown
		}
		out.Experiments = append(out.Experiments, x)
	}
	first := presenter.View.Experiment(res.Experiments[0])
	out.Job = new(kitapi.JobOf(presenter.View, first, &out.Experiments[0]))
	if hasLists || len(res.Experiments) > 1 {
		out.Sweep = &first.Batch
	}
	w.Header().Set("Location", api.QueuePath(res.Experiments[0], ""))
	return handler.Answer(w, http.StatusCreated, out)
}

// maxPreviewed is the number of experiments that a preview shows in full.
const maxPreviewed = 10

// Preview responds with what Add would create, and stores nothing.
func (s *Handlers) Preview(w http.ResponseWriter, r *http.Request) error {
	q, _, err := readAdd(r)
	if err != nil {
		return err
	}
	pending := slices.Contains(q.EnvironmentSnapshots, api.SnapshotPending)
	if pending {
		q.EnvironmentSnapshots = nil
	}
	kit := s.kitFor(r, q)
	made, err := parseAdd(s.View(r), q, kit)
	if err == nil && q.Code != "" {
		_, err = s.Code.Readable(r, q.Code)
	}
	if err != nil {
		return err
	}
	if err := s.resolveEarlierFiles(r, &made.Spec, nil); err != nil {
		return err
	}
	s.applyDefault(r, &made.Spec, q.EnvironmentSnapshots)
	var blocked []api.Problem
	if _, _, copied := spec.EnvironmentSource(made.Spec.Environment); !copied && len(q.EnvironmentSnapshots) == 0 && !pending {
		blocked = s.warnUnstartable(r, &made.Spec)
	}
	if _, err := s.resolveSource(r, made, &q.EnvironmentSnapshots, ""); err != nil {
		return err
	}
	restricted, err := resolveInputs(s.View(r), handler.CallerOf(r).User, &made.Spec, q.EnvironmentSnapshots, nil)
	if err != nil {
		return err
	}
	return s.preview(w, r, q, kit, made, restricted, blocked)
}

// preview responds with what made would create. blocked says why no machine could start it.
func (s *Handlers) preview(w http.ResponseWriter, r *http.Request, q api.AddRequest, kit *kitinfo.Inventory, made *spec.Result, restricted, blocked []api.Problem) error {
	resumeWarnings := s.prepareResume(r, &made.Spec)
	limited := slices.Concat(restricted, lowerPriority(s.View(r), r, &made.Spec), warnOverLimit(s.View(r), r, &made.Spec, made.Count), resumeWarnings, warnRestarting(made))
	shown := spec.Hidden(&made.Spec, 0)
	out := api.Preview{
		Count: made.Count, Name: made.Spec.Name, Project: made.Spec.Project, Spec: present.Spec(shown), Search: present.SearchPlan(shown),
		Filled: made.Filled, Supplied: made.Supplied,
		Mistake: mistaken(s.View(r), made), Secrets: secrets.ForSubmission(s.View(r), r, &made.Spec),
		Warnings: api.NonNil(append(api.ProblemsOf(made.Warnings), slices.Concat(present.WarnKits(s.View(r), &made.Spec), present.WarnParents(s.View(r), &made.Spec), warnSecrets(&made.Spec), limited)...)), Experiments: []api.PreviewItem{},
	}
	out.Warnings = s.warnUnused(r, &made.Spec, out.Warnings)
	out.Doubts = doubts(out.Warnings)
	if made.Spec.NeedsKit() {
		if p := spec.Fill(q.Config, q.Set, kit); p != nil {
			out.Proposal = &api.Proposal{Config: p.Config, Changes: p.Changes}
		}
	} else if p := spec.HydraSweep(&made.Spec); p != nil {
		out.HydraSweep = &api.Proposal{Config: p.Config, Changes: p.Changes}
	}
	shown, count := withExamples(s.View(r), shown)
	for i := range count {
		item := api.PreviewItem{Ordinal: i, Params: api.Params(shown.Params(i))}
		var err error
		if item.Config, err = present.Config(shown, i, made.Spec.Device.Kind == fsm.DeviceCPU); err != nil {
			return err
		}
		argv, err := spec.Argv(shown, i, "")
		if err != nil {
			return fmt.Errorf("preview command: %w", err)
		}
		item.Command = api.NonNil(argv)
		out.Experiments = append(out.Experiments, item)
	}
	if len(blocked) > 0 {
		out.Fits = &api.Fits{On: []api.FitOn{}}
		out.Mistake = cmp.Or(out.Mistake, &blocked[0])
		out.Fits.Waiting = out.Fits.Codes.Say("waiting", blocked[0].Codes["message"])
	} else if fits, err := s.Machines.Fits(r.Context(), handler.CallerOf(r).User, &made.Spec, made.Count); err != nil {
		s.Log.DebugContext(r.Context(), "cannot check capacity for a preview", "error", err)
	} else {
		present.RedactText(s.View(r), &fits.Codes, "waiting", &fits.Waiting)
		out.Fits = &fits
	}
	out.Warnings = append(out.Warnings, present.WarnPreemption(s.View(r), s.Cluster.Now(), handler.CallerOf(r).User, &made.Spec)...)
	out.Warnings = append(out.Warnings, present.WarnNotify(s.View(r), made.Spec.Notify...)...)
	return handler.Answer(w, http.StatusOK, out)
}

// kitFor returns the inventory of the kit that will read a config: the shipped one, or else that of
// the machines. It returns nil for a command, and if the kit is unknown.
func (s *Handlers) kitFor(r *http.Request, q api.AddRequest) *kitinfo.Inventory {
	switch {
	case q.Config != "" && q.Code != "":
		return s.Code.Inventory(r, q.Code)
	case q.Config != "" && s.Kit != nil:
		return s.Kit(r.Context())
	}
	return nil
}

// readAdd parses a submission and its idempotency key.
func readAdd(r *http.Request) (api.AddRequest, string, error) {
	var q api.AddRequest
	data, err := handler.ReadJSON(r)
	if err != nil {
		return q, "", err
	}
	if !utf8.Valid(data) { // the decoder would silently replace invalid bytes
		e := api.NewError(http.StatusBadRequest, message.New("api.not_utf8"), message.New("api.send_utf8"))
		e.Problems = []api.Problem{handler.ProblemAt(data, int64(invalidAt(data)), message.New("api.not_utf8"))}
		return q, "", e
	}
	if err := handler.DecodeJSON(data, &q); err != nil {
		return q, "", err
	}
	if q.Continue {
		return q, "", errNeedsOriginal()
	}
	key, err := keyOf(r, q.Key)
	return q, key, err
}

// invalidAt returns the offset of the first byte that is not valid UTF-8.
func invalidAt(data []byte) int {
	at := 0
	for at < len(data) {
		r, n := utf8.DecodeRune(data[at:])
		if r == utf8.RuneError && n == 1 {
			break
		}
		at += n
	}
	return at
}

// keyOf returns the idempotency key, which may be in the header or in the body.
func keyOf(r *http.Request, inBody string) (string, error) {
	header := r.Header.Get(api.HeaderKey)
	if header != "" && inBody != "" && header != inBody {
		return "", api.NewError(http.StatusBadRequest, message.New("api.keys_differ", "header", api.HeaderKey), message.New("api.give_one_key"))
	}
	if header == "" && inBody != "" {
		return inBody, handler.CheckKey(inBody)
	}
	return handler.RequestKey(r)
}

// parseAdd converts a submission to a spec, or returns its problems with their positions.
func parseAdd(v fsm.View, q api.AddRequest, kit *kitinfo.Inventory) (*spec.Result, error) {
	r := spec.Request(q)
	switch {
	case len(q.Config) > MaxConfig:
		return nil, api.NewError(http.StatusRequestEntityTooLarge, message.New("api.config_too_large"), message.New("api.data_in_files"))
	case q.Config != "" && len(q.Command) > 0:
		return nil, api.NewError(http.StatusBadRequest, message.New("api.config_or_command"), message.New("api.command_in_config"))
	case q.Config == "" && len(q.Command) == 0 && q.Script == "" && !q.Interactive:
		return nil, api.NewError(http.StatusBadRequest, message.New("api.submission_empty"), message.New("api.submission_example"))
	}
	if err := r.Check(); err != nil {
		return nil, handler.SpecProblem(http.StatusUnprocessableEntity, err)
	}
	made, err := spec.Make(r, kit)
	if err != nil {
		return nil, handler.SpecProblem(http.StatusBadRequest, err)
	}
	if len(made.Unknown) > 0 && !q.Hold && (q.Code != "" || sameKitEverywhere(v, len(made.Filled) > 0)) {
		return nil, handler.SpecProblem(http.StatusUnprocessableEntity, &spec.Error{Problems: made.Unknown})
	}
	return made, nil
}
