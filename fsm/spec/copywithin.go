package spec

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
	"github.com/deveronica/cvlab/fsm/spec/units"
)

// maxCopyDays limits copy_within. A longer bound is a mistake in the unit, and protects nothing.
const maxCopyDays = 7

func readCopyWithin(b *block, v *yamldoc.Value) error {
	if !v.IsScalar() {
		return message.Err("config.not_duration", "value", quoted(v))
	}
	d, err := units.ParseDuration(v.Text)
	switch {
	case strings.HasPrefix(v.Text, "-") || d > maxCopyDays*24*time.Hour:
		return message.Err("config.copy_within_out_of_range", "value", quoted(v), "max_days", maxCopyDays)
	case err != nil && !errors.Is(err, units.ErrNotPositive):
		return err
	}
	b.spec.CopyWithin = new(fsm.Duration(d))
	return nil
}

func askedCopyWithin(s *fsm.Spec) any {
	if s.CopyWithin == nil {
		return ""
	}
	return copyBoundText(s.CopyBound())
}

// copyBoundText formats a bound as readCopyWithin reads it. Fractions are written as seconds,
// because configs have no smaller unit.
func copyBoundText(d time.Duration) string {
	if d%time.Second != 0 {
		return strconv.FormatFloat(d.Seconds(), 'f', -1, 64)
	}
	return cmp.Or(units.FormatDuration(d), "0")
}
