package capacity

import (
	"cmp"
	"testing"
	"time"

	"github.com/deveronica/cvlab/ui/api"
)

func TestReadPeriod(t *testing.T) {
	now := time.Date(2026, 12, 25, 12, 0, 0, 0, time.FixedZone("", 9*3600))
	for _, c := range [][3]string{
		{"", "120s", "12:00 12:02"},
		{"22:00", "6:00", "22:00 tomorrow 06:00"},
		{"tomorrow 9:00", "+2h", "tomorrow 09:00 tomorrow 11:00"},
		{"+1h", "1d3h", "13:00 tomorrow 15:00"},
		{"2026-12-27 09:00", "2027-01-02T00:00:00Z", "Sun Dec 27 09:00 2027-01-02 09:00"},
	} {
		from, to, err := readPeriod(c[0], c[1], now)
		if got := api.ClockText(*cmp.Or(from, &now), now) + " " + api.ClockText(to, now); err != nil || got != c[2] {
			t.Errorf("%q: got %q, %v", c, got, err)
		}
	}
}
