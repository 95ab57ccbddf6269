package server

import (
	"regexp"
	"strings"
	"sync"
)

// oldRoutes maps routes of cvlab-kit's server that scripts use to their differently named
// equivalents.
var oldRoutes = sync.OnceValue(func() (list []struct {
	was *regexp.Regexp
	now string
}) {
	for _, x := range [][2]string{
		{`queue/submit`, "POST /api/queue/add"},
		{`queue/experiments`, "GET /api/queue/list, or GET /api/queue"},
		{`queue/(?:experiments?|job)/(\d+)`, "GET /api/queue/$1"},
		{`queue/(?:experiments?|job)/(\d+)/(?:logs?|stderr)`, "GET /api/queue/$1/logs"},
		{`queue/(?:experiments?|job)/(\d+)/ws/logs`, "GET /api/queue/$1/logs with Accept: text/event-stream"},
		{`queue/(?:experiments?|job)/(\d+)/config`, "GET /api/queue/$1/config"},
		{`queue/config/(\d+)`, "GET /api/queue/$1/config"},
		{`queue/job/(\d+)/cancel|queue/cancel/(\d+)`, "POST /api/queue/$1$2/cancel"},
		{`queue/job/(\d+)/pause`, "POST /api/queue/$1/hold"},
		{`queue/job/(\d+)/resume`, "POST /api/queue/$1/release"},
		{`queue/job/(\d+)/priority`, "PATCH /api/queue/$1"},
		{`queue/reindex|queue/experiments/reindex|projects/reindex/.+`, "POST /api/projects/reindex"},
		{`events/stream|ws`, "GET /api/events"},
		{`metrics/([^/]+/[^/]+)`, "GET /api/runs/$1/metrics"},
		{`runs/([^/]+)/([^/]+)(?:/.*)?`, "GET /api/queue?project=$1&text=name:$2, then GET /api/queue/ID with /config, /logs, /metrics or /files"},
		{`runs?|jobs`, "GET /api/queue"},
		{`health`, "GET /healthz"},
	} {
		list = append(list, struct {
			was *regexp.Regexp
			now string
		}{regexp.MustCompile(`^/api/(?:` + x[0] + `)/?$`), x[1]})
	}
	return list
})

// nowCalled returns the current equivalent of an old route, or "" if there is none. It also handles
// the trailing slash that cvlab-kit's web UI sends, and unescaped slashes in a project's name.
func (s *Server) nowCalled(path string) string {
	for _, x := range oldRoutes() {
		if m := x.was.FindStringSubmatchIndex(path); m != nil {
			return string(x.was.ExpandString(nil, x.now, path, m))
		}
	}
	if short := strings.TrimRight(path, "/"); short != path && s.hasPath(short) {
		return short
	}
	if name, ok := strings.CutPrefix(path, "/api/projects/"); ok && strings.Contains(name, "/") {
		return "/api/projects/" + strings.ReplaceAll(name, "/", "%2F")
	}
	return ""
}
