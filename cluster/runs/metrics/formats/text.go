package formats

import "slices"

// Text converts a file to valid UTF-8 with \n after each line.
func Text(data []byte) []byte {
	out := make([]byte, 0, len(data)+1)
	add := func(line []byte) { out = append(append(out, Legible(line)...), '\n') }
	var t textLines
	t.feed(data, add)
	t.flush(add)
	return out
}

// Number parses a cell in the number formats of programs and spreadsheets. If decimalComma is set,
// a comma is always the decimal separator.
func Number(cell string, decimalComma bool) (float64, bool) {
	return ParseValue([]byte(cell), decimalComma)
}

// IsStep reports whether a column of this name counts steps or epochs.
func IsStep(column string) bool { return slices.Contains(CountNames(), PlainName(column)) }
