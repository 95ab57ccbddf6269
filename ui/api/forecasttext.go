package api

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Only the client knows the user's time zone, so it formats all texts that contain a time of day.
// This file does so for the command line and assistants, in the time zone of now;
// ui/src/parts/forecast.tsx does so for the web UI.

// nearTime is the distance from now within which a time is formatted with seconds.
const nearTime = 10 * time.Minute

// ClockText formats a time. It includes the day unless that is today, and the seconds if the time
// is near.
func ClockText(at, now time.Time) string { return clockText(at, now, isNear(at, now)) }

func isNear(at, now time.Time) bool { return at.Sub(now).Abs() < nearTime }

func clockText(at, now time.Time, seconds bool) string {
	at = at.In(now.Location())
	layout := "15:04"
	if seconds {
		layout = time.TimeOnly
	}
	switch day := at.Format(time.DateOnly); {
	case day == now.Format(time.DateOnly):
		return at.Format(layout)
	case day == now.AddDate(0, 0, 1).Format(time.DateOnly):
		return "tomorrow " + at.Format(layout)
	case at.Year() == now.Year():
		return at.Format("Mon Jan 2 " + layout)
	}
	return at.Format(time.DateOnly + " " + layout)
}

// Text formats an estimate as "about 14:20 (13:50–15:30)".
func (e *Estimate) Text(now time.Time) string {
	at := e.At
	if at.IsZero() { // from an older node
		at = now.Add(time.Duration(e.Seconds * float64(time.Second)))
	}
	about := "about " + ClockText(at, now)
	if e.Earliest == nil {
		return about
	}
	earliest := clockText(*e.Earliest, now, isNear(at, now))
	if e.Latest == nil {
		return fmt.Sprintf("%s (%s or later)", about, earliest)
	}
	if latest := clockText(*e.Latest, now, isNear(at, now)); latest != earliest {
		return fmt.Sprintf("%s (%s–%s)", about, earliest, latest)
	}
	return about
}

// Headline returns the first line of an explanation, such as "All 16 GPUs busy · 2nd in line ·
// about 14:20 (13:50–15:30)".
func (x *Explanation) Headline(now time.Time) string {
	parts := []string{x.Sentence}
	if x.Summary != "" {
		parts[0] = strings.ToUpper(x.Summary[:1]) + x.Summary[1:]
	}
	if x.Line > 0 {
		parts = append(parts, ordinal(x.Line)+" in line")
	}
	switch {
	case x.Estimate != nil:
		parts = append(parts, x.Estimate.Text(now))
	case x.Line > 0:
		parts = append(parts, "start time unknown")
	}
	return strings.Join(parts, " · ")
}

func ordinal(n int) string {
	if last := n % 10; last >= 1 && last <= 3 && n/10%10 != 1 {
		return strconv.Itoa(n) + []string{"st", "nd", "rd"}[last-1]
	}
	return strconv.Itoa(n) + "th"
}

// Text describes for whom a GPU is reserved and until when.
func (k *Kept) Text(now time.Time) string {
	if k.Reservation == 0 {
		until := "it starts"
		if k.Until != nil {
			until = "about " + ClockText(*k.Until, now)
		}
		return fmt.Sprintf("reserved for experiment %d of %s until %s", k.Experiment, k.User, until)
	}
	text := "reserved for " + cmp.Or(k.User, "maintenance")
	if k.From != nil && k.From.After(now) {
		text += " from " + ClockText(*k.From, now)
	}
	if k.Until != nil {
		text += " until " + ClockText(*k.Until, now)
	}
	return fmt.Sprintf("%s (reservation %d)", text, k.Reservation)
}
