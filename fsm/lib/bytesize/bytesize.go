// Package bytesize formats numbers of bytes in binary units. Each format appears in piped output or
// in stored messages, so none can replace another.
package bytesize

import (
	"strconv"
	"strings"
)

const (
	mib = 1 << 20
	gib = 1 << 30
)

// Fixed always shows a decimal from 1 KiB on, as in "24.0 GiB". A negative size counts as 0.
func Fixed[N int64 | uint64](n N) string { return scale(float64(n), 1024) }

// Short is like Fixed, but omits ".0" and changes to the next unit at 1000, as in "24 GiB".
func Short[N int64 | uint64](n N) string { return trim(scale(float64(n), 1000)) }

// GiB uses GiB, so that sizes are easy to compare, unless the size would then look like 0.
func GiB(n uint64) string {
	if n > 0 && n < gib/10 {
		return Memory(max(mib, n/mib*mib))
	}
	return trim(format(float64(n)/gib, 1, "GiB"))
}

// Memory uses whole MiB below 1 GiB, and tenths of a GiB from there.
func Memory(n uint64) string {
	if n < gib {
		return format(float64(n)/mib, 0, "MiB")
	}
	return GiB(n)
}

// MemoryBound is like Memory, but rounds down or up instead of to the nearest value.
func MemoryBound(n uint64, up bool) string {
	steps := n * 10
	step := uint64(gib)
	perUnit := 10.0
	unit := "GiB"
	if n < gib {
		steps = n
		step = mib
		perUnit = 1
		unit = "MiB"
	}
	if up {
		steps += step - 1
	}
	return format(float64(steps/step)/perUnit, -1, unit)
}

// scale formats a size in the first unit in which it is less than limit.
func scale(size, limit float64) string {
	if size < 1024 {
		return format(max(size, 0), 0, "B")
	}
	prefixes := "KMGTP"
	for size /= 1024; size >= limit && len(prefixes) > 1; size /= 1024 {
		prefixes = prefixes[1:]
	}
	return format(size, 1, prefixes[:1]+"iB")
}

func format(size float64, decimals int, unit string) string {
	return strconv.FormatFloat(size, 'f', decimals, 64) + " " + unit
}

func trim(text string) string { return strings.Replace(text, ".0 ", " ", 1) }
