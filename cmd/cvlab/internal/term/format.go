package term

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/lib/bytesize"
)

// Ago formats t relative to now, such as "5s ago".
func Ago(t, now time.Time) string {
	d := now.Sub(t)
	switch {
	case t.IsZero():
		return "-"
	case d < time.Second:
		return "now"
	}
	return Duration(d) + " ago"
}

// Duration formats a duration in its two largest units.
func Duration(d time.Duration) string {
	d = d.Round(time.Second)
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
	case d < 24*time.Hour:
		return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%dd%02dh", int(d.Hours())/24, int(d.Hours())%24)
}

var sizeUnits = []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB"}

// Size formats a byte count in binary units.
func Size(n uint64) string { return bytesize.Fixed(n) }

// Count formats n with the singular or plural of thing.
func Count(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

// ID formats an ID in decimal.
func ID(id uint64) string { return strconv.FormatUint(id, 10) }

// Bar renders a percentage as a bar ten characters wide.
func Bar(percent float64) string {
	full := min(max(int(percent/10+0.5), 0), 10)
	return strings.Repeat("█", full) + strings.Repeat("░", 10-full)
}
