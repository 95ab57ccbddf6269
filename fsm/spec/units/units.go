// Package units reads and writes sizes and durations in the syntax of configs and flags.
package units

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
)

const (
	// MaxDuration is the greatest duration that ParseDuration accepts.
	MaxDuration = 365 * 24 * time.Hour
	maxMemory   = 1 << 50 // 1 PiB on one GPU is a typing error
	maxDays     = int(MaxDuration / (24 * time.Hour))
)

// ErrNotPositive is the error for a well-formed size or duration that is zero after rounding.
var ErrNotPositive = message.Err("config.not_positive")

var (
	sizeText = lazyregexp.New(`^(?i)([0-9]{1,15}(?:\.[0-9]{1,9})?)\s*([KMGT]i?B?|B)$`)
	// PlainNumber matches a number without a unit.
	PlainNumber = lazyregexp.New(`^[0-9]{1,12}(?:\.[0-9]{1,9})?$`)
	clockText   = lazyregexp.New(`^(?:([0-9]{1,4})-)?([0-9]{1,4}):([0-5][0-9]):([0-5][0-9])$`)
	unitText    = lazyregexp.New(`^([0-9]{1,9}(?:\.[0-9]{1,6})?)\s*([a-z]+|[가-힣]+)[\s,]*`)
)

// timeUnits are the units of durations in the order in which they may follow each other, in
// seconds, with all their spellings.
func timeUnits() []timeUnit {
	return []timeUnit{
		{7 * 24 * 3600, "w week weeks 주"}, {24 * 3600, "d day days 일"}, {3600, "h hr hrs hour hours 시간"},
		{60, "m min mins minute minutes 분"}, {1, "s sec secs second seconds 초"},
	}
}

type timeUnit struct {
	seconds float64
	names   string
}

// ParseGPUMemory reads a size in bytes such as 20GiB, 20GB, 500MiB or 1.5TiB; iB counts by 1024, B
// by 1000, and a bare G is a GiB, as GPU memory is counted. A number without a unit is refused:
// nobody means 20 bytes.
func ParseGPUMemory(s string) (uint64, error) {
	n, ok := SizeOf(s)
	switch {
	case !ok:
		return 0, message.Err("config.not_size", "value", usertext.Quote(s))
	case n < 1:
		return 0, ErrNotPositive
	case n > maxMemory:
		return 0, message.Err("config.gpu_memory_too_large", "value", usertext.Quote(s))
	}
	return uint64(n), nil
}

// SizeOf returns the bytes of a size with a unit, whatever its magnitude.
func SizeOf(s string) (float64, bool) {
	m := sizeText().FindStringSubmatch(strings.TrimSpace(s))
	if m == nil {
		return 0, false
	}
	n, _ := strconv.ParseFloat(m[1], 64) // the pattern has only numbers that parse
	unit := strings.ToUpper(m[2])
	base := 1024.0
	if len(unit) == 2 && unit[1] == 'B' {
		base = 1000
	}
	return n * math.Pow(base, float64(1+strings.IndexByte("KMGT", unit[0]))), true
}

// FormatSize writes a size as ParseGPUMemory reads it, "" for none.
func FormatSize(n uint64) string {
	if n == 0 {
		return ""
	}
	unit := 0
	for n%1024 == 0 && unit < 4 {
		n /= 1024
		unit++
	}
	return strconv.FormatUint(n, 10) + []string{"B", "KiB", "MiB", "GiB", "TiB"}[unit]
}

// FormatDuration writes a duration as ParseDuration reads it, "" for none: 12h, not 12h0m0s.
func FormatDuration(d time.Duration) string {
	if d == 0 {
		return ""
	}
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// ParseSize reads a size in bytes as configs have it, for flags.
func ParseSize(s string) (int64, error) {
	n, ok := SizeOf(s)
	if !ok || n < 1 || n >= math.MaxInt64 {
		return 0, message.Err("config.not_size", "value", usertext.Quote(s))
	}
	return int64(n), nil
}

// ParseDuration reads 12h, 90 min, 1d12h, 1h30m20s, 12:00:00, 1-12:00:00, or a number of seconds.
func ParseDuration(s string) (time.Duration, error) {
	seconds, ok := secondsOf(strings.ToLower(strings.TrimSpace(s)))
	if !ok {
		return 0, message.Err("config.not_duration", "value", usertext.Quote(s))
	}
	switch {
	case seconds > MaxDuration.Seconds():
		return 0, message.Err("config.duration_too_long", "value", usertext.Quote(s), "max_days", maxDays)
	case seconds < 0.001:
		return 0, ErrNotPositive
	}
	return time.Duration(math.Round(seconds*1000)) * time.Millisecond, nil
}

func secondsOf(s string) (float64, bool) {
	if PlainNumber().MatchString(s) {
		n, err := strconv.ParseFloat(s, 64)
		return n, err == nil
	}
	sum := 0.0
	if m := clockText().FindStringSubmatch(s); m != nil {
		for i, unit := range []float64{24 * 3600, 3600, 60, 1} {
			n, _ := strconv.ParseFloat(m[i+1], 64) // digits, or nothing
			sum += n * unit
		}
		return sum, true
	}
	for _, unit := range timeUnits() {
		if m := unitText().FindStringSubmatch(s); m != nil && slices.Contains(strings.Fields(unit.names), m[2]) {
			n, _ := strconv.ParseFloat(m[1], 64) // the pattern has only numbers that parse
			sum += n * unit.seconds
			if s = s[len(m[0]):]; s == "" {
				return sum, true
			}
		}
	}
	return 0, false
}
