package server

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/gorilla/mux"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/signin"
)

func (s *Server) newRouter(table []route) *mux.Router {
	router := mux.NewRouter().UseEncodedPath() // a project's name may contain %2F
	// Literal paths first: routes are tried in order.
	slices.SortStableFunc(table, func(a, b route) int {
		return strings.Count(a.path, "{") - strings.Count(b.path, "{")
	})
	for _, row := range table {
		methods := []string{row.method}
		if row.method == http.MethodGet && !row.stream {
			methods = append(methods, http.MethodHead)
		}
		// The router tries each route's pattern in turn, which is slow without this quick check.
		mayMatch := func(r *http.Request, _ *mux.RouteMatch) bool { return r.URL.Path == row.path }
		route := router.NewRoute()
		if !strings.Contains(row.path, "{") {
			route.MatcherFunc(mayMatch)
		}
		route.Path(row.path).Methods(methods...).Name(row.method + " " + row.path).Handler(s.serve(row))
	}
	if s.pages != nil {
		router.NewRoute().Name("pages").MatcherFunc(isPage).Methods(http.MethodGet, http.MethodHead).Handler(s.signin.PagesOrSignIn(s.pages))
	}
	router.NotFoundHandler = s.serve(route{role: fsm.Viewer, handle: s.notFound})
	router.MethodNotAllowedHandler = s.serve(route{role: fsm.Viewer, handle: s.wrongMethod})
	return router
}

func isPage(r *http.Request, _ *mux.RouteMatch) bool {
	return r.URL.Path != "/api" && !strings.HasPrefix(r.URL.Path, "/api/")
}

// serve is the only path from the router to a handler, so no route can skip its role check.
func (s *Server) serve(row route) http.Handler {
	if row.repeated != nil {
		row.handle = s.Repeatable(row.handle, row.repeated)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := s.signin.Allowed(row.role, r); err != nil {
			s.Refuse(w, r, err)
			return
		}
		if row.personal && handler.CallerOf(r).Experiment != 0 {
			s.Refuse(w, r, api.NewError(http.StatusForbidden, message.New("api.only_people"), message.New("api.use_own_token")))
			return
		}
		if !decodeVars(row, r) {
			s.Refuse(w, r, s.notFound(w, r))
			return
		}
		if err := checkQuery(row, r); err != nil {
			s.Refuse(w, r, err)
			return
		}
		if row.waits != nil {
			if err := s.waitForChange(w, r, row.waits); err != nil {
				s.Refuse(w, r, err)
				return
			}
		}
		ctx := r.Context()
		if !row.stream {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, handler.Timeout)
			defer cancel()
			r = r.WithContext(ctx)
		}
		if row.role != signin.Anyone && !row.withoutState {
			if err := s.WaitUntilFresh(ctx); err != nil {
				s.Refuse(w, r, err)
				return
			}
			if err := s.awaitExperiment(w, r, row); err != nil {
				s.Refuse(w, r, err)
				return
			}
		}
		if r.Method == http.MethodGet && row.role != signin.Anyone {
			if err := s.stampRead(ctx, w, r, row.withoutState); err != nil {
				s.Refuse(w, r, err)
				return
			}
		}
		if err := row.handle(w, r); err != nil {
			s.Refuse(w, r, err)
		}
	})
}

// decodeVars unescapes the variables of a request's path. It reports false if one has a slash that
// belongs neither to a file's path nor to the name of a project or its run.
func decodeVars(row route, r *http.Request) bool {
	vars := mux.Vars(r)
	for name, escaped := range vars {
		value, err := url.PathUnescape(escaped)
		if err != nil || (strings.Contains(value, "/") && name != "path" && !namesProject(row.path)) {
			return false
		}
		vars[name] = value
	}
	return true
}

// namesProject reports whether a path of the API contains a project's name, which may be any text.
func namesProject(path string) bool {
	return strings.HasPrefix(path, "/api/projects/") || strings.HasPrefix(path, "/api/runs/")
}

// stampRead sets the response's age. If the caller requests it, it first brings the replica up to
// date.
func (s *Server) stampRead(ctx context.Context, w http.ResponseWriter, r *http.Request, always bool) error {
	age := s.Cluster.Age()
	if handler.Flag(r, "consistent") {
		if err := s.Cluster.Barrier(ctx); err != nil {
			return err
		}
		age = 0
	}
	if text := r.Header.Get(api.HeaderIndex); text != "" {
		index, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return api.NewError(http.StatusBadRequest, message.New("api.index_invalid", "header", api.HeaderIndex))
		}
		if err := s.CatchUp(ctx, index); err != nil {
			return err
		}
	}
	handler.SetAge(w, age)
	// Read the index before building the response. A client that long-polls from it may get the
	// same response again, but misses nothing.
	w.Header().Set(api.HeaderIndex, strconv.FormatUint(s.Cluster.State().Index(), 10))
	if !always {
		s.stampStale(w)
	}
	return nil
}

func (s *Server) notFound(_ http.ResponseWriter, r *http.Request) error {
	if now := s.nowCalled(r.URL.EscapedPath()); now != "" {
		return api.NewError(http.StatusNotFound, message.New("api.route_not_found", "path", message.Clip(r.URL.Path, 100)), message.New("api.route_is_now", "route", message.Clip(now, 300)))
	}
	return api.NewError(http.StatusNotFound, message.New("api.route_not_found", "path", message.Clip(r.URL.Path, 100)), message.New("api.list_routes"))
}

// hasPath reports whether a GET route matches an escaped path.
func (s *Server) hasPath(path string) bool {
	var match mux.RouteMatch
	u, err := url.Parse(path)
	return err == nil && s.router.Match(&http.Request{Method: http.MethodGet, URL: u}, &match) && match.MatchErr == nil
}

func (s *Server) wrongMethod(w http.ResponseWriter, r *http.Request) error {
	var allow []string
	probe := *r
	for _, m := range []string{"GET", "HEAD", "POST", "PATCH", "DELETE"} {
		probe.Method = m
		var match mux.RouteMatch
		if s.router.Match(&probe, &match) && match.MatchErr == nil {
			allow = append(allow, m)
		}
	}
	w.Header().Set("Allow", strings.Join(allow, ", "))
	return api.NewError(http.StatusMethodNotAllowed, message.New("api.method_not_allowed", "method", r.Method), message.New("api.methods", "methods", strings.Join(allow, ", ")))
}
