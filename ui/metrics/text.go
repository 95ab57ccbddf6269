package metrics

import "slices"

// Text gives a file as UTF-8 with \n after each line, in whichever encoding and with whichever line ends it was saved.
func Text(data []byte) []byte {
	out := make([]byte, 0, len(data)+1)
	add := func(line []byte) { out = append(append(out, legible(line)...), '\n') }
	var t textLines
	t.feed(data, add)
	t.flush(add)
	return out
}

// Number reads a cell as programs and spreadsheets write numbers. With decimalComma a comma can only be the decimal sign.
func Number(cell string, decimalComma bool) (float64, bool) { return value([]byte(cell), decimalComma) }

// IsStep says whether a column of this name counts steps or epochs.
func IsStep(column string) bool { return slices.Contains(countNames(), plainName(column)) }
