package api

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// Only the client knows the user's time zone, so it formats all texts that contain a time of day.
// This file does so for the command line and assistants, in the time zone of now;
// ui/src/parts/forecast.tsx does so for the web UI.

// ClockText formats a time to the minute. It includes the day unless that is today.
func ClockText(at, now time.Time) string {
	at = at.In(now.Location())
	const layout = "15:04"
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

// ForecastText formats an expected time as "at ~14:20", or as "any moment" once it has passed.
func ForecastText(at, now time.Time) string {
	if !at.After(now) {
		return anyMoment
	}
	return "at ~" + ClockText(at, now)
}

// DeadlineText formats a latest time. It rounds up, so that the text is never in the past or
// earlier than the deadline.
func DeadlineText(at, now time.Time) string {
	return ClockText(notBefore(at, now).Add(time.Minute-1), now)
}

const anyMoment = "any moment"

func notBefore(at, now time.Time) time.Time {
	if at.Before(now) {
		return now
	}
	return at
}

// Known reports whether the estimate has a time. A nil Estimate has none.
func (e *Estimate) Known() bool { return e != nil && !e.Overrun }

// unknownText formats an estimate that has no time.
func (e *Estimate) unknownText() string {
	if e == nil {
		return "unknown"
	}
	return "unknown (overrun)"
}

// Text formats an estimate as "about 14:20 (13:50–15:30)". It accepts a nil Estimate.
func (e *Estimate) Text(now time.Time) string {
	if !e.Known() {
		return e.unknownText()
	}
	at := e.At
	if !at.After(now) {
		if e.Latest != nil && e.Latest.Sub(now) >= time.Minute {
			return fmt.Sprintf("%s (by %s)", anyMoment, DeadlineText(*e.Latest, now))
		}
		return anyMoment
	}
	about := "about " + ClockText(at, now)
	if e.Earliest == nil {
		return about
	}
	earliest := notBefore(*e.Earliest, now)
	switch {
	case e.Latest == nil:
		return fmt.Sprintf("%s (%s or later)", about, ClockText(earliest, now))
	case e.Latest.Sub(earliest) >= time.Minute:
		return fmt.Sprintf("%s (%s–%s)", about, ClockText(earliest, now), DeadlineText(*e.Latest, now))
	}
	return about
}

// ShortText formats an estimate without its range, as ForecastText does. It accepts a nil Estimate.
func (e *Estimate) ShortText(now time.Time) string {
	if !e.Known() {
		return e.unknownText()
	}
	return ForecastText(e.At, now)
}

// LeftText formats the time until an estimate as "<1m", "19m", "1h32m" or "2d03h". It accepts a nil
// Estimate.
func (e *Estimate) LeftText(now time.Time) string {
	if !e.Known() {
		return e.unknownText()
	}
	left := e.At.Sub(now)
	switch minutes := int(left.Round(time.Minute).Minutes()); {
	case left < time.Minute:
		return "<1m"
	case minutes < 60:
		return fmt.Sprintf("%dm", minutes)
	case minutes < 24*60:
		return fmt.Sprintf("%dh%02dm", minutes/60, minutes%60)
	default:
		return fmt.Sprintf("%dd%02dh", minutes/(24*60), minutes/60%24)
	}
}

// ExpectedText describes the next expected change of an experiment, such as "19m left" or
// "continues at ~14:20". It is empty unless the experiment is running or pending.
func (e *Experiment) ExpectedText(now time.Time) string {
	switch {
	case e.Status == fsm.Running && e.ExpectedEnd.Known():
		return e.ExpectedEnd.LeftText(now) + " left"
	case e.Status == fsm.Running && e.ExpectedEnd != nil:
		return "overrun"
	case e.Status == fsm.Running:
		return "end unknown"
	case e.Status != fsm.Pending:
		return ""
	case !e.ExpectedStart.Known():
		return "start unknown"
	case e.Paused != nil:
		return "continues " + e.ExpectedStart.ShortText(now)
	}
	return "starts " + e.ExpectedStart.ShortText(now)
}

// Text formats the availability as "1 GPU now, 2 at 07:10, 4 at 07:25". It is empty if no time is
// known.
func (a Availability) Text(now time.Time) string {
	var parts []string
	last := ""
	for _, free := range a.Free {
		when := "now"
		if free.From != nil {
			when = strings.Replace(free.From.ShortText(now), "~", "", 1)
		}
		if when == last { // the larger number is available in the same minute
			parts = parts[:len(parts)-1]
		}
		amount := strconv.Itoa(free.GPUs)
		switch {
		case len(parts) > 0:
		case free.GPUs == 1:
			amount += " GPU"
		default:
			amount += " GPUs"
		}
		parts = append(parts, amount+" "+when)
		last = when
	}
	return strings.Join(parts, ", ")
}

// StartText describes when the first experiment that has to wait would start.
func (f *Fits) StartText(now time.Time) string {
	if f.Now > 0 {
		return "Expected start of the next one: " + f.ExpectedStart.Text(now)
	}
	return "Expected start: " + f.ExpectedStart.Text(now)
}

// Headline returns the first line of an explanation, such as "All 16 GPUs busy · 2nd in line ·
// about 14:20 (13:50–15:30)".
func (x *Explanation) Headline(now time.Time) string {
	parts := []string{x.Sentence}
	prefix := ""
	switch {
	case x.Paused != nil:
		parts[0] = x.Paused.Reason
		prefix = "continues "
	case x.Summary != "":
		parts[0] = strings.ToUpper(x.Summary[:1]) + x.Summary[1:]
	}
	if x.Line > 0 {
		parts = append(parts, LineText(x.Line))
	}
	switch {
	case x.Estimate != nil:
		parts = append(parts, prefix+x.Estimate.Text(now))
	case x.Line > 0 || x.Paused != nil:
		parts = append(parts, "start time unknown")
	}
	return strings.Join(parts, " · ")
}

// Subtitle returns Sentence if Headline omits it, and otherwise "".
func (x *Explanation) Subtitle() string {
	if x.Summary != "" || x.Paused != nil {
		return x.Sentence
	}
	return ""
}

// LineText formats a position in the queue as "2nd in line".
func LineText(position int) string { return ordinal(position) + " in line" }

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
		if k.Until != nil && k.Until.After(now) {
			until = "about " + ClockText(*k.Until, now)
		}
		return fmt.Sprintf("reserved for run %d of %s until %s", k.Experiment, k.User, until)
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
