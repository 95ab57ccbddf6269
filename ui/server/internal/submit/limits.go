package submit

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// lowerUrgent lowers an urgent submission to high if the caller may not use urgent, and returns a
// warning.
func lowerUrgent(v fsm.View, r *http.Request, s *fsm.Spec) []api.Problem {
	if s.Priority != fsm.Urgent || handler.MayPassOthers(v, handler.CallerOf(r)) {
		return nil
	}
	s.Priority = fsm.High
	return []api.Problem{api.NewProblem("priority", message.New("api.urgent_lowered"), message.New("api.urgent_rule"))}
}

// warnOverLimit warns in a preview if the submission would currently be rejected.
func warnOverLimit(v fsm.View, r *http.Request, s *fsm.Spec, count int) []api.Problem {
	if over := v.OverLimit(handler.CallerOf(r).User, s, count); !over.IsZero() {
		return []api.Problem{api.NewProblem("", message.New("api.would_be_refused", "reason", over))}
	}
	return nil
}

// largestNamed is the number of largest runs listed to a user who exceeds the disk limit.
const largestNamed = 3

// diskAllows rejects a submission if the user or the project exceeds its disk limit. Running
// experiments continue.
func diskAllows(v fsm.View, user, project string) error {
	for _, of := range []fsm.Subject{{User: user}, {Project: project}} {
		limit := v.LimitsOf(of).Disk
		if limit.Most == fsm.Unlimited {
			continue
		}
		used := v.DiskOf(of.User, of.Project)
		if limit.Allows(int64(used)) {
			continue
		}
		var runs []*fsm.Experiment
		for e := range v.Experiments() {
			if e.DiskBytes > 0 && e.HasFiles() && (e.User == of.User || e.Project == of.Project) {
				runs = append(runs, e)
			}
		}
		slices.SortFunc(runs, func(a, b *fsm.Experiment) int {
			return cmp.Or(cmp.Compare(b.DiskBytes, a.DiskBytes), cmp.Compare(a.ID, b.ID))
		})
		var largest, ids []string
		for _, e := range runs[:min(len(runs), largestNamed)] {
			largest, ids = append(largest, fmt.Sprintf("%d (%s)", e.ID, present.SizeWords(e.DiskBytes))), append(ids, strconv.FormatUint(e.ID, 10))
		}
		hint := message.New("api.delete_largest", "runs", largest, "ids", strings.Join(ids, " "))
		if len(ids) == 0 {
			hint = message.New("api.disk_of_running") // no finished run uses disk space
		}
		return api.NewError(http.StatusForbidden, message.New("api.disk_limit", "used", present.SizeWords(used), "limit", present.SizeWords(uint64(limit.Most)), "whose", limit.Of.Whose()), hint)
	}
	return nil
}
