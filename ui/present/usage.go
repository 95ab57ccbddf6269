package present

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// UsageQuery specifies the days and the grouping of a usage request.
type UsageQuery struct {
	from, until fsm.Day
	// perUser and perProject specify how rows are grouped, in addition to by month.
	perUser, perProject, perDay bool
}

// monthLayout is the time layout of a month.
const monthLayout = "2006-01"

// ParseUsageQuery parses month=2026-12, by=user or by=project, daily=true, and since= and until=,
// which take a day, a month, or a value such as 30d for 30 days ago.
func ParseUsageQuery(v url.Values, now time.Time) (UsageQuery, error) {
	q := UsageQuery{until: fsm.DayOf(now), perUser: true, perProject: true}
	q.perDay, _ = strconv.ParseBool(v.Get("daily")) // the router rejects invalid values
	switch by := v.Get("by"); by {
	case "":
	case "user":
		q.perProject = false
	case "project":
		q.perUser = false
	default:
		return q, api.NewError(http.StatusBadRequest, message.New("api.usage_by", "by", message.Clip(by, 50)))
	}
	for _, f := range []struct {
		name        string
		first, last *fsm.Day
	}{{"month", &q.from, &q.until}, {"since", &q.from, nil}, {"until", nil, &q.until}} {
		text := v.Get(f.name)
		if text == "" {
			continue
		}
		first, last, good := daysOf(text, now)
		if !good || (f.name == "month" && !strings.Contains(text, "-")) {
			return q, api.NewError(http.StatusBadRequest, message.New("api.usage_day", "field", f.name, "text", message.Clip(text, 50)))
		}
		if f.first != nil {
			*f.first = first
		}
		if f.last != nil {
			*f.last = last
		}
	}
	return q, nil
}

// daysOf returns the first and last day of a month, a single day, or a day specified as a number of
// days ago.
func daysOf(text string, now time.Time) (first, last fsm.Day, good bool) {
	if at, err := time.Parse(monthLayout, text); err == nil {
		return fsm.DayOf(at), fsm.DayOf(at.AddDate(0, 1, 0)) - 1, true
	}
	if at, err := time.Parse(time.DateOnly, text); err == nil {
		return fsm.DayOf(at), fsm.DayOf(at), true
	}
	days, is := strings.CutSuffix(text, "d")
	if n, err := strconv.ParseUint(days, 10, 16); is && err == nil {
		return fsm.DayOf(now) - fsm.Day(n), fsm.DayOf(now) - fsm.Day(n), true
	}
	return 0, 0, false
}

// Usage aggregates the usage of users and projects.
func Usage(v fsm.View, q UsageQuery, now time.Time) api.UsageAnswer {
	type key struct{ month, day, user, project string }
	periods := map[fsm.Day]key{}
	sums := map[key]fsm.Used{}
	total := fsm.Used{}
	rowOf := func(k fsm.UsageKey) key {
		of, known := periods[k.Day]
		if !known {
			of.month = k.Day.Begin().Format(monthLayout)
			if q.perDay {
				of.day = k.Day.Begin().Format(time.DateOnly)
			}
			periods[k.Day] = of
		}
		if q.perUser {
			of.user = k.User
		}
		if q.perProject {
			of.project = k.Project
		}
		return of
	}
	v.Usage(q.from, now, func(k fsm.UsageKey, u fsm.Used) {
		if k.Day > q.until {
			return
		}
		of := rowOf(k)
		sum := sums[of]
		sum.Add(u)
		sums[of] = sum
		total.Add(u)
	})
	disk := map[key]uint64{}
	v.DiskUsage(func(k fsm.UsageKey, bytes uint64) {
		if k.Day < q.from || k.Day > q.until {
			return
		}
		of := rowOf(k)
		disk[of] += bytes
		if _, has := sums[of]; !has { // imported runs have files but no other usage
			sums[of] = fsm.Used{}
		}
	})
	out := api.UsageAnswer{Until: q.until.Begin().Format(time.DateOnly), Rows: make([]api.UsageRow, 0, len(sums)), Total: UsageSum(total)}
	if q.from > 0 {
		out.From = q.from.Begin().Format(time.DateOnly)
	}
	keys := slices.SortedFunc(maps.Keys(sums), func(a, b key) int {
		return cmp.Or(strings.Compare(b.month, a.month), strings.Compare(b.day, a.day), cmp.Compare(sums[b].GPUTime, sums[a].GPUTime), strings.Compare(a.user, b.user), strings.Compare(a.project, b.project))
	})
	for _, k := range keys {
		row := api.UsageRow{Month: k.month, Day: k.day, User: k.user, Project: k.project, UsageSum: UsageSum(sums[k])}
		row.DiskBytes = disk[k]
		out.Total.DiskBytes += disk[k]
		out.Rows = append(out.Rows, row)
	}
	return out
}

// UsageSum converts usage to its API form.
func UsageSum(u fsm.Used) api.UsageSum {
	s := api.UsageSum{
		Runs: u.Runs, Starts: u.Starts, WaitedSeconds: seconds(u.Waited), GPUSeconds: seconds(u.GPUTime), MeasuredGPUSeconds: seconds(u.Measured),
		OutsideGPUSeconds: seconds(u.Outside), IdleGPUSeconds: idle(u), Ended: u.Ended,
	}
	if s.Ended == nil {
		s.Ended = map[fsm.Class]int{}
	}
	return s
}

// used returns an experiment's usage up to now. All calls for one response use the same current
// time.
func (s *Presenter) used(e *fsm.Experiment) (gpus api.Number, idleGPUs *api.Number, waited api.Number) {
	if s.until.IsZero() {
		s.until = time.Now()
		if s.View.Time().After(s.until) { // this machine's clock is behind
			s.until = s.View.Time()
		}
	}
	u := s.View.UsedBy(e, s.until)
	return seconds(u.GPUTime), idle(u), seconds(u.Waited)
}

func seconds(m fsm.Millis) api.Number { return api.Number(m.Seconds()) }

// idle returns the GPU idle time, or nil if it was not measured.
func idle(u fsm.Used) *api.Number {
	if u.Measured == 0 {
		return nil
	}
	s := seconds(u.Idle)
	return &s
}
