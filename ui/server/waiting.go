package server

import (
	"net/http"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// maxWait is how long an answer may wait for news.
const maxWait = 10 * time.Minute

// news says whether an answer may be another one than at a place in the log. It may say so too often, and never too rarely.
type news func(v fsm.View, after uint64) bool

// waitForNews lets a read wait until it has another answer than at ?index=N, or until ?wait=60s is over. Either way the answer is that of then.
func (s *Server) waitForNews(w http.ResponseWriter, r *http.Request, of func(*http.Request) (news, error)) error {
	q := r.URL.Query()
	if !q.Has("wait") {
		if q.Has("index") {
			return api.NewError(http.StatusBadRequest, message.New("api.index_without_wait"))
		}
		return nil
	}
	var wait spec.Duration
	if err := wait.Set(q.Get("wait")); err != nil || wait < 0 || time.Duration(wait) > maxWait {
		return api.NewError(http.StatusBadRequest, message.New("api.wait_invalid", "max", api.DurationText(maxWait)))
	}
	if err := s.WaitUntilFresh(r.Context()); err != nil {
		return err
	}
	state := s.Cluster.State()
	after := state.Index()
	if text := q.Get("index"); text != "" {
		var err error
		if after, err = strconv.ParseUint(text, 10, 64); err != nil {
			return api.NewError(http.StatusBadRequest, message.New("api.index_invalid", "header", "index"))
		}
		if !s.inThisLog(r.Context(), after) {
			return nil
		}
	}
	changed, err := of(r)
	if err != nil {
		return err
	}
	control := http.NewResponseController(w)
	// A connection that cannot do this (a test's recorder) has no deadlines either.
	_ = control.SetReadDeadline(time.Time{})
	_ = control.SetWriteDeadline(time.Now().Add(time.Duration(wait) + 2*handler.Timeout))
	over := time.NewTimer(time.Duration(wait))
	defer over.Stop()
	tick := time.NewTicker(handler.RecheckTime)
	defer tick.Stop()
	for {
		more := state.Changed() // taken before the view, or a change between the two is missed
		if changed(s.View(r), after) {
			return nil
		}
		select {
		case <-more:
		case <-over.C:
			return nil
		case <-tick.C:
			if !s.StillSignedIn(r) {
				return api.NewError(http.StatusUnauthorized, message.Of(handler.ErrSignedOut))
			}
		case <-r.Context().Done():
			return handler.Unavailable(message.New("api.timeout"))
		}
	}
}

// newsOfList looks for changes of experiments that a list may have. What it asks for by words or machines may come to an experiment and go again, so
// only project, person and sweep count.
func (s *Server) newsOfList(r *http.Request) (news, error) {
	q, err := present.ParseQuery(r.URL.Query(), handler.CallerOf(r).User, s.Cluster.Now())
	if err != nil {
		return nil, err
	}
	return func(v fsm.View, after uint64) bool {
		for e := range v.Modified(after) {
			if (q.Project == "" || e.Project == q.Project) && (q.User == "" || e.User == q.User) && (q.Sweep == 0 || e.Batch == q.Sweep) {
				return true
			}
		}
		return false
	}, nil
}

// newsOfExperiment looks for a change of the experiment that the path names.
func (s *Server) newsOfExperiment(r *http.Request) (news, error) {
	e, err := handler.ExperimentOf(s.View(r), r)
	if err != nil {
		return nil, err
	}
	return func(v fsm.View, after uint64) bool { return v.Experiment(e.ID).ModifyIndex > after }, nil
}
