package present

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// period is the interval that a user-written time denotes: a full day for a date, and a minute, a
// second or an instant for a time of day.
type period struct{ from, to time.Time }

// clock holds the current time of a request and the time zone for its dates.
type clock struct {
	now  time.Time
	zone *time.Location
}

// zoneOf parses a time zone: a name such as Asia/Seoul, or a UTC offset such as +09:00. An empty
// string means UTC.
func zoneOf(text string) (*time.Location, error) {
	// An unescaped + arrives as a space.
	if at, err := time.Parse("-07:00", strings.Replace(text, " ", "+", 1)); err == nil {
		_, ahead := at.Zone()
		return time.FixedZone(text, ahead), nil
	}
	zone, err := time.LoadLocation(text)
	if err != nil || text == "Local" {
		return nil, api.NewError(http.StatusBadRequest, message.New("api.zone_unknown", "zone", message.Clip(text, 50)), message.New("api.zones"))
	}
	return zone, nil
}

// ago matches a relative time in the past, such as -7d.
var ago = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^-(\d{1,5})([mhdw])$`) })

// written matches a date with an optional time of day and zone.
var written = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\d{4}-\d\d-\d\d)(?:[t ](\d\d:\d\d)(:\d\d)?(\.\d{1,9})?(z|[-+ ]\d\d:\d\d)?)?$`)
})

// period parses a user-written time. It returns false if the text is not a time.
func (c clock) period(text string) (period, bool) {
	text = strings.ToLower(text)
	if m := ago().FindStringSubmatch(text); m != nil {
		n, _ := strconv.Atoi(m[1]) // at most five digits
		unit := map[string]time.Duration{"m": time.Minute, "h": time.Hour, "d": 24 * time.Hour, "w": 7 * 24 * time.Hour}[m[2]]
		at := c.now.Add(-time.Duration(n) * unit)
		return period{at, at.Add(1)}, true
	}
	today := c.now.In(c.zone).Format(time.DateOnly)
	switch text {
	case "now":
		return period{c.now, c.now.Add(1)}, true
	case "today":
		text = today
	case "yesterday":
		day, _ := time.Parse(time.DateOnly, today) // today was formatted with this layout
		text = day.AddDate(0, 0, -1).Format(time.DateOnly)
	}
	m := written().FindStringSubmatch(text)
	if m == nil {
		return period{}, false
	}
	day := m[1]
	clock := m[2]
	seconds := m[3]
	fraction := m[4]
	zone := m[5]
	layout := time.DateOnly
	value := day
	in := c.zone
	if clock != "" {
		layout += "T15:04"
		value = value + "T" + clock
	}
	if seconds != "" {
		layout += ":05"
		value = value + seconds + fraction
	}
	if zone != "" {
		layout += "Z07:00"
		value += strings.Replace(strings.ToUpper(zone), " ", "+", 1)
	}
	from, err := time.ParseInLocation(layout, value, in)
	switch {
	case err != nil || (fraction != "" && seconds == ""):
		return period{}, false
	case clock == "":
		return period{from, from.AddDate(0, 0, 1)}, true
	case seconds == "":
		return period{from, from.Add(time.Minute)}, true
	case fraction == "":
		return period{from, from.Add(time.Second)}, true
	}
	return period{from, from.Add(1)}, true
}

// holds compares a time with a period. ">" includes the period itself, because users who search for
// ended>2026-12-19 expect to see that day.
func (p *period) holds(sign string, at time.Time) bool {
	began := !at.Before(p.from)
	over := !at.Before(p.to)
	switch sign {
	case "<":
		return !began
	case "<=":
		return !over
	case ">", ">=":
		return began
	case "!=":
		return !began || over
	}
	return began && !over
}

// timeOf returns the experiment's time that a search field names. It returns false for other
// fields.
func timeOf(e *fsm.Experiment, field string) (time.Time, bool) {
	switch field {
	case "created":
		return e.CreatedAt, true
	case "started":
		return e.StartedAt, true
	case "ended":
		return e.EndedAt, true
	}
	return time.Time{}, false
}

// moment parses the start or end of a time range. It returns nil for an empty string. A date means
// the start of that day. An offset may lack its minus sign, which a search requires because
// ended>7d could be read either way.
func (c clock) moment(name, text string) (*time.Time, error) {
	if text == "" {
		return nil, nil
	}
	p, is := c.period(text)
	if !is {
		p, is = c.period("-" + text)
	}
	if !is {
		return nil, notTime(name, text)
	}
	return &p.from, nil
}

func notTime(field, text string) error {
	return api.NewError(http.StatusBadRequest, message.New("api.time_unknown", "field", field, "time", message.Clip(text, 50)), message.New("api.times"))
}

// during reports whether an experiment is in the query's time range, based on its end time, or on
// the current time if it has not ended. Each experiment therefore falls in only one of a series of
// consecutive ranges.
func (q *Query) during(e *fsm.Experiment) bool {
	at := e.EndedAt
	if at.IsZero() {
		at = q.clock.now
	}
	return (q.since == nil || !at.Before(*q.since)) && (q.until == nil || at.Before(*q.until))
}
