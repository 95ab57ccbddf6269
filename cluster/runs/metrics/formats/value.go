package formats

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	wide "golang.org/x/text/width"
)

// ParseValue parses a number as programs write it: any spelling of nan and inf, True, tensor(0.9),
// 0,9, 82.5%. If comma is set, a comma is always the decimal separator. Otherwise 1,234 is
// ambiguous and is rejected.
func ParseValue(cell []byte, comma bool) (float64, bool) {
	text := bytes.TrimSpace(cell)
	if len(text) == 0 {
		return 0, false
	}
	if c := text[0]; (c >= '0' && c <= '9') || c == '-' || c == '.' { // the common case
		if v, ok := plainNumber(text); ok {
			return v, true
		}
	}
	if bytes.ContainsAny(text, "\u2212０１２３４５６７８９") { // a typographic minus or full-width digits
		text = bytes.ReplaceAll(wide.Narrow.Bytes(text), []byte("\u2212"), []byte("-"))
	}
	text = bytes.TrimRight(bytes.Trim(text, " \u00a0\"'"), " \u00a0%")
	if v, ok := wordNumber(text); ok {
		return v, true
	}
	text = unwrapped(text)
	if v, ok := wordNumber(text); ok {
		return v, true
	}
	if i := bytes.IndexByte(text, ','); i >= 0 {
		if !comma && len(text)-i == 4 && i < 4 && text[0] != '0' {
			return 0, false
		}
		text = pointed(text)
	}
	return plainNumber(text)
}

// wordNumber parses the words that programs write in place of numbers.
func wordNumber(text []byte) (float64, bool) {
	switch strings.ToLower(string(text)) {
	case "true":
		return 1, true
	case "false":
		return 0, true
	case "nan", "+nan", "-nan", "-nan(ind)", "nan(ind)", "1.#qnan", "-1.#ind", "1.#ind", "#num!":
		return math.NaN(), true
	case "1.#inf", "∞":
		return math.Inf(1), true
	case "-1.#inf", "-∞":
		return math.Inf(-1), true
	}
	return 0, false
}

// unwrapped extracts the number from tensor(0.9, device='cuda:0'), np.float64(0.9) and [0.9].
func unwrapped(text []byte) []byte {
	open := bytes.IndexByte(text, '(')
	isCall := open > 0 && text[len(text)-1] == ')'
	if isCall && (!bytes.ContainsAny(text[:open], "0123456789 ") || bytes.HasPrefix(text, []byte("np.float"))) {
		text = text[open+1 : len(text)-1]
		if end := bytes.IndexByte(text, ']'); end >= 0 {
			text = text[:end+1]
		} else if end := bytes.IndexByte(text, ','); end >= 0 {
			text = text[:end]
		}
	}
	if len(text) > 1 && text[0] == '[' && text[len(text)-1] == ']' {
		text = text[1 : len(text)-1]
	}
	return bytes.TrimSpace(text)
}

func plainNumber(text []byte) (float64, bool) {
	if len(text) > 64 || bytes.ContainsAny(text, "_xXpP") {
		return 0, false
	}
	v, err := strconv.ParseFloat(string(text), 64)
	if err != nil && !math.IsInf(v, 0) {
		return 0, false
	}
	if len(text) >= floatNoise {
		v = Tidy(v)
	}
	return v, true
}

// pointed converts 1.234,5 and 1,234.5 to 1234.5. The last separator is the decimal one.
func pointed(text []byte) []byte {
	comma, point := bytes.LastIndexByte(text, ','), bytes.LastIndexByte(text, '.')
	thousands := []byte(".")
	if comma < point || bytes.Count(text, []byte(",")) > 1 {
		thousands = []byte(",")
	}
	return bytes.ReplaceAll(bytes.ReplaceAll(text, thousands, nil), []byte(","), []byte("."))
}

// floatNoise is the minimum length of a number that may be a float32 printed with float64
// precision.
const floatNoise = 16

// Tidy returns 0.1 for 0.10000000149011612, which is how Python prints that float32.
func Tidy(v float64) float64 {
	if float64(float32(v)) != v || v == math.Trunc(v) {
		return v
	}
	short, err := strconv.ParseFloat(strconv.FormatFloat(v, 'g', -1, 32), 64)
	if err != nil {
		return v
	}
	return short
}

// stepOf parses a step cell, including forms such as 3/10, Epoch 3 and [3/10].
func stepOf(cell []byte, comma bool) (float64, bool) {
	if v, ok := ParseValue(cell, comma); ok {
		return v, !math.IsNaN(v) && !math.IsInf(v, 0)
	}
	digit := func(c byte) bool { return c >= '0' && c <= '9' }
	from := slices.IndexFunc(cell, digit)
	if from < 0 {
		return 0, false
	}
	to := from
	for to < len(cell) && digit(cell[to]) {
		to++
	}
	rest := bytes.TrimSpace(cell[to:])
	if i := slices.IndexFunc(rest, digit); i >= 0 && !bytes.HasPrefix(rest, []byte("/")) && !bytes.HasPrefix(rest, []byte("of ")) {
		return 0, false // as in "3 things of 5 kinds"
	}
	v, err := strconv.ParseFloat(string(cell[from:to]), 64)
	return v, err == nil
}

// firstDate is the smallest value treated as a Unix time in seconds. With smaller values, a column
// named "time" holds durations.
const firstDate = 1e9

// dateOf converts a Unix time in seconds or milliseconds to seconds.
func dateOf(v float64) float64 {
	switch {
	case v > 1e11: // as seconds, this would be after the year 5138
		return v / 1000
	case v < firstDate:
		return NoTime()
	}
	return v
}

// wallTime parses a Unix time in seconds or milliseconds, or a formatted time.
func wallTime(cell []byte) float64 {
	if v, ok := ParseValue(cell, false); ok {
		return dateOf(v)
	}
	text := strings.TrimSpace(string(cell))
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02 15:04:05.999999999Z07:00", "2006-01-02 15:04:05.999999999", "2006-01-02T15:04:05.999999999", "2006/01/02 15:04:05.999999999"} {
		if t, err := time.Parse(layout, text); err == nil {
			return float64(t.UnixNano()) / 1e9
		}
	}
	return NoTime()
}

// CountNames returns the names of step columns in order of preference, in lowercase with _ for
// spaces.
func CountNames() []string {
	return []string{
		"_step", "step", "global_step", "trainer/global_step", "steps", "iteration", "iter", "num_updates", "train_num_updates", "valid_num_updates",
		"epoch", "스텝", "에폭", "에포크", "train/global_step", "train/epoch", "training_iteration", "time/total_timesteps", "total_timesteps",
	}
}

// IsEpoch reports whether a name, in the form of plainName, counts epochs.
func IsEpoch(name string) bool {
	return name == "epoch" || name == "train/epoch" || name == "에폭" || name == "에포크"
}

// wallNames returns the names of timestamp columns.
func wallNames() []string {
	return []string{"wall_time", "_timestamp", "timestamp", "time", "datetime", "date", "ts"}
}

func PlainName(name string) string {
	return strings.ToLower(strings.ReplaceAll(strings.TrimSpace(name), " ", "_"))
}

// IsCount reports whether a column only duplicates the step column. Epochs are retained, because
// charts can use them as the x-axis.
func IsCount(name string) bool {
	return slices.Contains([]string{"step", "_step", "global_step", "trainer/global_step", "iteration", "iter"}, name)
}
