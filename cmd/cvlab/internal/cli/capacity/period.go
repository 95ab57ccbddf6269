package capacity

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
)

const timeExamples = `now, 14:00, "tomorrow 9:00", "2026-12-27 09:00", 2026-12-27T09:00:00+09:00, +2h, 90s or 3d`

// readPeriod parses --from and --to in the time zone of now. A start of "now" is returned as nil,
// which defers to the cluster's clock.
func readPeriod(from, to string, now time.Time) (*time.Time, time.Time, error) {
	// At 14:00:30, 14:00 still means today.
	start, ok := readTime(cmp.Or(from, "now"), now, now.Add(-time.Minute))
	if !ok {
		return nil, time.Time{}, exitcode.Usagef("Invalid time %q for --from. Examples: %s", from, timeExamples)
	}
	end, ok := readTime(to, now, start.In(now.Location()))
	if !ok {
		return nil, time.Time{}, exitcode.Usagef("Invalid time %q for --to. Examples: %s", to, timeExamples)
	}
	if _, relative := readDelay(from); !relative {
		if length, is := readDelay(to); is {
			end = start.Add(length)
		}
	}
	if start.Equal(now) {
		return nil, end, nil
	}
	return &start, end, nil
}

// readDelay parses a delay such as +2h, 90s or 1d12h.
func readDelay(text string) (time.Duration, bool) {
	text = strings.TrimPrefix(strings.TrimSpace(text), "+")
	var days uint64
	if count, rest, has := strings.Cut(text, "d"); has {
		var err error
		if days, err = strconv.ParseUint(count, 10, 16); err != nil {
			return 0, false
		}
		text = cmp.Or(rest, "0")
	}
	d, err := time.ParseDuration(text)
	return d + time.Duration(days)*24*time.Hour, err == nil && d >= 0
}

// readTime parses a time. A bare time of day means its first occurrence later than after.
func readTime(text string, now, after time.Time) (time.Time, bool) {
	if d, is := readDelay(text); is {
		return now.Add(d), true
	}
	text = strings.ToUpper(strings.Join(strings.Fields(text), " "))
	if text == "NOW" {
		return now, true
	}
	for days := range 2 {
		if at, is := readDate(after.AddDate(0, 0, days).Format(time.DateOnly)+" "+text, now.Location()); is && at.After(after) {
			return at, true
		}
	}
	days := strings.NewReplacer("TODAY", now.Format(time.DateOnly), "TOMORROW", now.AddDate(0, 0, 1).Format(time.DateOnly))
	return readDate(days.Replace(text), now.Location())
}

func readDate(text string, zone *time.Location) (time.Time, bool) {
	for _, layout := range []string{"", "T15:04", "T15:04:05", "T15:04Z07:00", "T15:04:05Z07:00"} {
		if at, err := time.ParseInLocation(time.DateOnly+layout, strings.Replace(text, " ", "T", 1), zone); err == nil {
			return at, true
		}
	}
	return time.Time{}, false
}
