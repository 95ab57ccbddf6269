package display

import (
	"math"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// Ranges formats numbers as ranges, such as "3-5, 8".
func Ranges(list []uint64) string {
	if len(list) == 0 {
		return "nothing"
	}
	var words []string
	for i := 0; i < len(list); {
		j := i
		for j+1 < len(list) && list[j+1] == list[j]+1 {
			j++
		}
		w := term.ID(list[i])
		if j > i {
			w += "-" + term.ID(list[j])
		}
		words = append(words, w)
		i = j + 1
	}
	return strings.Join(words, ", ")
}

// IDs formats experiment IDs as a comma-separated list.
func IDs(ids []uint64) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = term.ID(id)
	}
	return strings.Join(words, ", ")
}

// Number formats a value for display.
func Number(n api.Number) string {
	if math.IsNaN(float64(n)) {
		return "-"
	}
	return strconv.FormatFloat(float64(n), 'g', 5, 64)
}

// Step formats a step without an exponent, and with at most two decimals.
func Step(n api.Number) string {
	if math.IsNaN(float64(n)) {
		return "-"
	}
	return strconv.FormatFloat(math.Round(float64(n)*100)/100, 'f', -1, 64)
}

// Sparkline renders values as a line of block characters.
func Sparkline(values []api.Number) string {
	low, high := math.Inf(1), math.Inf(-1)
	for _, v := range values {
		if f := float64(v); !math.IsNaN(f) {
			low = min(low, f)
			high = max(high, f)
		}
	}
	var b strings.Builder
	for _, v := range values {
		f := float64(v)
		switch {
		case math.IsNaN(f):
			b.WriteByte(' ')
		case high == low:
			b.WriteRune('▄')
		default:
			b.WriteRune([]rune("▁▂▃▄▅▆▇█")[min(7, int(8*(f-low)/(high-low)))])
		}
	}
	return b.String()
}

// Hours formats seconds as hours with one decimal.
func Hours(seconds api.Number) string { return strconv.FormatFloat(float64(seconds)/3600, 'f', 1, 64) }
