package server

import (
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/code"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/machines"
	"github.com/deveronica/cvlab/ui/server/internal/output"
	"github.com/deveronica/cvlab/ui/server/internal/submit"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// maxBody bounds a request: a config of 1 MiB, which JSON may make longer by escaping it, and room for the rest.
const maxBody = 2*submit.MaxConfig + 64<<10

// bodyLimit is how long a request may be: code and programs have limits of their own.
func bodyLimit(path string) int64 {
	switch path {
	case api.CodePath:
		return code.MaxList
	case api.CodeFilesPath:
		return api.MaxCode + api.MaxCodeFiles*2<<10 // with the heads between the files
	case api.ProgramPath:
		return machines.MaxProgram
	}
	return maxBody
}

// limited bounds body and time of a request; streams lift the time themselves.
func (s *Server) limited(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
		h.Set("Cache-Control", "no-store")
		most := bodyLimit(r.URL.Path)
		if r.ContentLength > most {
			s.Refuse(w, r, &http.MaxBytesError{Limit: most})
			return
		}
		r.Body = http.MaxBytesReader(w, r.Body, most)
		// Without a body, net/http is already reading ahead to notice a disconnect. A deadline that
		// ended that read would cancel the context of every later request on the connection.
		if r.ContentLength != 0 {
			// A connection that cannot do this (a test's recorder) has no slow readers either.
			_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(s.bodyTime))
		}
		next.ServeHTTP(w, r)
	})
}

// knownHost refuses names this node is not known by. A page of another site can make its own name resolve to our address,
// and would then count as our own origin in the browser. An address in place of a name cannot be faked that way.
func (s *Server) knownHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.knows(hostOf(r.Host)) {
			s.Refuse(w, r, api.NewError(http.StatusMisdirectedRequest, message.New("api.host_unknown", "host", message.Clip(r.Host, 100)), message.New("api.use_address")))
			return
		}
		next.ServeHTTP(w, r)
	})
}

func hostOf(hostport string) string {
	host := hostport
	if h, _, err := net.SplitHostPort(hostport); err == nil {
		host = h
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
}

func (s *Server) knows(host string) bool {
	if host == "localhost" || net.ParseIP(host) != nil || host != "" && strings.EqualFold(host, s.nodeName) {
		return true
	}
	if p := s.Cluster.State().View().IdentityProvider(); p != nil && host != "" { // the provider redirects to p.Address
		if u, err := url.Parse(p.Address); err == nil && hostOf(u.Host) == host {
			return true
		}
	}
	return s.isOwnHost != nil && host != "" && s.isOwnHost(host)
}

// straight refuses paths of the API that go up and down again. The router would answer with the way to the shorter one, and a
// file's name must mean one file.
func (s *Server) straight(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p := r.URL.Path
		if namesProject(p) { // slashes and dots in the name are not path elements
			p = r.URL.EscapedPath()
		}
		if strings.HasPrefix(p, "/api/") && path.Clean(p) != strings.TrimSuffix(p, "/") {
			s.Refuse(w, r, api.NewError(http.StatusBadRequest, message.New("api.url_not_clean", "path", message.Clip(p, 100)), message.New("api.clean_url")))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// sameOrigin refuses what another site's page makes a browser send, for every method that may change something.
func (s *Server) sameOrigin(next http.Handler) http.Handler {
	protection := http.NewCrossOriginProtection()
	protection.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.Refuse(w, r, api.NewError(http.StatusForbidden, message.New("api.cross_origin")))
	}))
	return protection.Handler(next)
}

// logged writes one record per request: changes and refusals at Info, reads at Debug. Secrets in the query are masked.
func (s *Server) logged(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began := time.Now()
		seen := &statusWriter{ResponseWriter: w, status: http.StatusOK}
		next.ServeHTTP(seen, r)
		level := slog.LevelInfo
		if (r.Method == http.MethodGet || r.Method == http.MethodHead) && seen.status < 400 {
			level = slog.LevelDebug
		}
		s.Log.LogAttrs(r.Context(), level, "request",
			slog.String("method", r.Method), slog.String("path", message.Clip(output.WithoutTicket(r.URL.Path), 200)), slog.String("query", maskQuery(r.URL)),
			slog.Int("status", seen.status), slog.String("user", handler.CallerOf(r).User), slog.String("from", signin.AddressOf(r)),
			slog.Duration("took", time.Since(began)))
	})
}

func maskQuery(u *url.URL) string {
	if u.RawQuery == "" {
		return ""
	}
	var parts []string
	for pair := range strings.SplitSeq(u.RawQuery, "&") {
		name, _, _ := strings.Cut(pair, "=")
		if plain, err := url.QueryUnescape(name); err != nil || signin.SecretKey(plain) {
			pair = name + "=***"
		}
		parts = append(parts, pair)
	}
	return message.Clip(strings.Join(parts, "&"), 300)
}

// statusWriter remembers the status for the log.
type statusWriter struct {
	http.ResponseWriter
	status int
	wrote  bool
}

// WriteHeader implements http.ResponseWriter.
func (w *statusWriter) WriteHeader(status int) {
	if !w.wrote {
		w.status, w.wrote = status, true
	}
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap lets http.ResponseController reach the connection.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
