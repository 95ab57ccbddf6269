package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// reserving returns a request for a one-hour reservation that starts the given number of hours from
// now.
func reserving(hours time.Duration, more string) string {
	from := time.Now().Add(hours * time.Hour)
	return fmt.Sprintf(`{"nodes": ["gpu1"], "from": %q, "to": %q%s}`, from.Format(time.RFC3339), from.Add(time.Hour).Format(time.RFC3339), more)
}

func TestWhoReserves(t *testing.T) {
	l := newLab(t)
	const path = "/api/reservations"
	l.want(403, "POST", path, tokenAna, reserving(1, ""))
	l.want(200, "PATCH", "/api/limits", tokenAdmin, `{"user": "ana", "urgent": true}`)
	l.want(403, "POST", path, tokenAna, reserving(1, `, "for": "bob"`))
	l.want(403, "POST", path, tokenAna, reserving(1, `, "maintenance": true`))
	l.want(201, "POST", path, tokenAna, reserving(1, ""))
	l.want(409, "POST", path, tokenAdmin, reserving(1, ""))
	l.want(422, "POST", path, tokenAdmin, reserving(-3, ""))
	l.want(400, "POST", path, tokenAdmin, reserving(3, `, "for": "bob", "maintenance": true`))
	l.want(201, "POST", path, tokenAdmin, reserving(3, `, "for": "bob"`))
	l.want(403, "DELETE", path+"/1", tokenBob, "")
	l.want(200, "DELETE", path+"/1", tokenAna, "")
	l.want(200, "DELETE", path+"/2", tokenBob, "")
	l.want(404, "DELETE", path+"/2", tokenBob, "")
}

func TestReservationNamesWhatIsInItsWay(t *testing.T) {
	l := newLab(t)
	for _, s := range []fsm.Spec{{Preemptible: true}, {}, {TimeLimit: fsm.Duration(time.Minute)}} {
		l.start(l.submit("ana", s))
	}
	got := decoded[api.Reserved](t, l.want(201, "POST", "/api/reservations", tokenAdmin, reserving(1, `, "for": "anna"`)))
	if fmt.Sprint(got.Preempts, got.Overlaps) != "[1] [2]" || len(got.Warnings) != 3 {
		t.Errorf("got %+v; want 1 preempted, 2 overlapping, and a warning of the name", got)
	}
}

func TestSubmissionTellsOfPreemption(t *testing.T) {
	l := newLab(t)
	l.want(201, "POST", "/api/reservations", tokenAdmin, reserving(1, ""))
	for option, want := range map[string]string{`"priority": "low"`: "low", `"preemptible": true`: "", `"time_limit": "2h"`: "reservation", `"time_limit": "5m"`: ""} {
		for path, status := range map[string]int{"/api/queue/add": 201, "/api/queue/preview": 200} {
			got := l.want(status, "POST", path, tokenAna, command+", "+option+"}").Body.String()
			if strings.Contains(got, "api.preempt_"+want) != (want != "") {
				t.Errorf("%s with %s: want the warning %q: %s", path, option, want, got)
			}
		}
	}
	path := api.QueuePath(l.submit("ana", fsm.Spec{}), "")
	if got := decoded[api.Changed](t, l.want(200, "PATCH", path, tokenAna, `{"priority": "low"}`)); len(got.Warnings) != 1 {
		t.Errorf("lowered without a warning: %+v", got)
	}
}
