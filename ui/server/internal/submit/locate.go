package submit

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"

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
	c.forJob = c.Files
	c.Download = true
	if _, err := handler.Readable(c.View, f.Experiment); err != nil {
		return api.Located{}, err
	}
	if f, err = c.choose(r.Context(), f); err != nil {
		return api.Located{}, err
	}
	e := c.View.Experiment(f.Experiment)
	why := c.Guesses
	if !f.Reason.IsZero() {
		why = slices.Insert(why, 0, f.Reason)
	}
	if !e.Status.Ended() {
		why = append(why, message.New("pick.so_far", "experiment", e.ID))
	}
	out := api.Located{Experiment: e.ID, Attempt: cmp.Or(f.Attempt, e.Attempts), Path: f.Path, Guessed: len(c.Guesses) > 0 || c.Doubtful}
	out.Reason = out.Codes.Say("reason", message.All(why))
	link := url.URL{Path: api.QueuePath(e.ID, "/files/"+f.Path)}
	query := url.Values{}
	a, isFile := c.holder(r.Context(), f)
	if a != nil {
		out.Attempt = a.Number
	}
	if !isFile {
		link.Path = api.QueuePath(e.ID, "/zip")
		query.Set("directory", f.Path)
	}
	query.Set("attempt", strconv.Itoa(out.Attempt))
	out.URL = link.EscapedPath() + "?" + query.Encode()
	return out, nil
}
