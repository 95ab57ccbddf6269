//go:build full

package browser

import (
	"flag"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"
)

var jitter = flag.Duration("jitter", 0, "delay each API request and response by up to this long")

// jittered reorders requests, responses and events as a busy machine occasionally does, which
// exposes tests and pages that depend on their order.
func jittered(next http.Handler) http.Handler {
	if *jitter <= 0 {
		return next
	}
	delay := func() { time.Sleep(rand.N(*jitter)) }
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/api/") {
			delay()
			defer delay() // net/http buffers a short response until the handler returns
		}
		next.ServeHTTP(w, r)
	})
}
