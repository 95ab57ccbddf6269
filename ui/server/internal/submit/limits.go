package submit

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// lowerPriority lowers a submission's priority to the highest that the caller may use, and returns
// a warning if it did.
func lowerPriority(v fsm.View, r *http.Request, s *fsm.Spec) []api.Problem {
	switch who := handler.CallerOf(r); {
	case s.Priority >= fsm.High && !handler.MayUseHigh(v, who):
		s.Priority = fsm.Normal
		return []api.Problem{api.NewProblem("priority", message.New("api.high_lowered"), message.New("api.high_rule"))}
	case s.Priority == fsm.Urgent && !handler.MayPassOthers(v, who):
		s.Priority = fsm.High
		return []api.Problem{api.NewProblem("priority", message.New("api.urgent_lowered"), message.New("api.urgent_rule"))}
	}
	return nil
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
// experiments continue. Environment snapshots are automatic, so they never cause a rejection.
func diskAllows(v fsm.View, user, project string) error {
	for _, of := range []fsm.Subject{{User: user}, {Project: project}} {
		limit := v.LimitsOf(of).Disk
		if limit.Most == fsm.Unlimited {
			continue
		}
		disk := v.Disks()[of]
		used := disk.Total() - disk.Environments
		if limit.Allows(int64(used)) {
			continue
		}
		over := message.New("api.disk_limit", "used", bytesize.Short(used), "limit", bytesize.Short(uint64(limit.Most)), "whose", limit.Of.Whose())
		if used > disk.Runs {
			over = over.Recode("state.disk_limit_shipped", "used", "limit", "whose")
		}
		return api.NewError(http.StatusForbidden, over, diskHint(v, of, disk))
	}
	return nil
}

// diskHint says what to delete.
func diskHint(v fsm.View, of fsm.Subject, disk fsm.Disk) message.Message {
	if disk.Datasets > disk.Runs+disk.Code {
		return message.New("state.disk_of_datasets", "size", bytesize.Short(disk.Datasets))
	}
	type run struct{ id, bytes uint64 }
	var runs []run
	for e := range v.Experiments() {
		if !e.HasFiles() || (e.User != of.User && e.Project != of.Project) {
			continue
		}
		if bytes := e.DiskBytes + v.Spec(e).CodeBytes; bytes > 0 {
			runs = append(runs, run{e.ID, bytes})
		}
	}
	if len(runs) == 0 {
		return message.New("api.disk_of_running")
	}
	slices.SortFunc(runs, func(a, b run) int { return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.id, b.id)) })
	var largest, ids []string
	for _, x := range runs[:min(len(runs), largestNamed)] {
		largest, ids = append(largest, fmt.Sprintf("%d (%s)", x.id, bytesize.Short(x.bytes))), append(ids, strconv.FormatUint(x.id, 10))
	}
	return message.New("api.delete_largest", "runs", largest, "ids", strings.Join(ids, " "))
}
