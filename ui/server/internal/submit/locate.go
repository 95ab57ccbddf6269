package submit

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Locate resolves a source like a submission does, for a download. Browsers log every error status,
// so a page that merely offers a file makes the request optional.
func (s *Handlers) Locate(w http.ResponseWriter, r *http.Request) error {
	out, err := s.locate(r)
	if problem, is := errors.AsType[*api.Error](err); is && handler.Flag(r, "optional") {
		out.Problem = problem
	} else if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, out)
}

func (s *Handlers) locate(r *http.Request) (api.Located, error) {
	f, err := spec.ParseSource(r.URL.Query().Get("source"))
	if err != nil {
		return api.Located{}, api.NewError(http.StatusBadRequest, message.Of(err), message.New("pick.hint_source"))
	}
	c := s.chooser(r)
	c.forJob, c.download = c.files, true
	if _, err := handler.Readable(c.view, f.Experiment); err != nil {
		return api.Located{}, err
	}
	if f, err = c.choose(r.Context(), f); err != nil {
		return api.Located{}, err
	}
	e := c.view.Experiment(f.Experiment)
	why := c.guesses
	if !f.Reason.IsZero() {
		why = slices.Insert(why, 0, f.Reason)
	}
	if !e.Status.Ended() {
		why = append(why, message.New("pick.so_far", "experiment", e.ID))
	}
	out := api.Located{Experiment: e.ID, Attempt: cmp.Or(f.Attempt, e.Attempts), Path: f.Path, Guessed: len(c.guesses) > 0}
	out.Reason = out.Codes.Say("reason", message.All(why))
	link := url.URL{Path: api.QueuePath(e.ID, "/files/"+f.Path)}
	query := url.Values{}
	for _, a := range slices.Backward(slices.Collect(c.view.Attempts(e.ID))) {
		if f.Attempt != 0 && a.Number != f.Attempt {
			continue
		}
		found, isFile, _ := attemptHas(r.Context(), c.files, c.view, a, f.Path) // choose has reported a refusal
		if !found {
			continue
		}
		out.Attempt = a.Number
		if !isFile {
			link.Path = api.QueuePath(e.ID, "/zip")
			query.Set("directory", f.Path)
		}
		break
	}
	query.Set("attempt", strconv.Itoa(out.Attempt))
	out.URL = link.EscapedPath() + "?" + query.Encode()
	return out, nil
}

// guessGoal records that a choice rests on a goal metric that no user has set.
func (c *chooser) guessGoal(metric string, e *fsm.Experiment) {
	if guess := message.New("pick.goal_guessed", "metric", metric, "project", e.Project); !slices.Contains(c.guesses, guess) {
		c.guesses = append(c.guesses, guess)
	}
}

// noteGuesses records the guesses behind the reason for which a best checkpoint was picked.
func (c *chooser) noteGuesses(e *fsm.Experiment, names checkpointNames, all []checkpoint, p *peak, reason message.Message) {
	if !strings.HasPrefix(reason.Code(), "pick.at_") { // the training has marked it
		return
	}
	if !p.explicit {
		c.guessGoal(p.metric, e)
	}
	if _, _, certain := names.savedAt(all, p); !certain && reason.Code() == "pick.at_epoch" {
		c.guesses = append(c.guesses, message.New("pick.epoch_guessed"))
	}
}

// lastCheckpoint returns the checkpoint that a run saved last, with the reason for the choice.
func (c *chooser) lastCheckpoint(ctx context.Context, e *fsm.Experiment) (string, []message.Message, error) {
	_, files, err := c.lastTraining(ctx, e)
	if err != nil {
		return "", nil, err
	}
	names := newCheckpointNames()
	all, err := c.checkpoints(e, names, files)
	if err != nil {
		return "", nil, err
	}
	name, why := names.last(all)
	if name == "" {
		return "", nil, unusable(message.New("pick.no_last", "experiment", e.ID),
			message.New("pick.hint_checkpoints", "experiment", e.ID, "candidates", candidates(pathsOf(all))))
	}
	return name, []message.Message{why}, nil
}

// last returns the last of the checkpoints by their names and the reason for choosing it, or "" if
// it cannot be identified.
func (n checkpointNames) last(all []checkpoint) (string, message.Message) {
	if len(all) == 1 {
		return all[0].path, message.New("pick.only_checkpoint")
	}
	all = filter(all, func(c checkpoint) bool { return !n.best.MatchString(c.stem) })
	if named := filter(all, func(c checkpoint) bool { return n.final.MatchString(c.stem) }); len(named) == 1 {
		return named[0].path, message.New("pick.named_last")
	}
	byNumbers := func(a, b checkpoint) int {
		return slices.Compare([]float64{a.step, a.epoch, a.number}, []float64{b.step, b.epoch, b.number})
	}
	all = filter(all, func(c checkpoint) bool { return !math.IsNaN(c.step) || !math.IsNaN(c.epoch) || !math.IsNaN(c.number) })
	slices.SortFunc(all, byNumbers)
	if i := len(all) - 1; i == 0 || i > 0 && byNumbers(all[i-1], all[i]) != 0 {
		return all[i].path, message.New("pick.highest_number")
	}
	return "", message.Message{}
}
