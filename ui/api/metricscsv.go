package api

import (
	"cmp"
	"encoding/csv"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
)

// WriteCSV writes a column for each series, a row for each step that any of them has, and further
// rows for repeated steps.
func (m Metrics) WriteCSV(w io.Writer) error {
	exact := func(n Number) string {
		if math.IsNaN(float64(n)) {
			return ""
		}
		return strconv.FormatFloat(float64(n), 'g', -1, 64)
	}
	row := []string{"step"}
	left := make([][]int, len(m.Series)) // indexes of the values to write, by step
	for i, s := range m.Series {
		row = append(row, SpreadsheetText(s.Key))
		for j := range s.Steps {
			left[i] = append(left[i], j)
		}
		slices.SortStableFunc(left[i], func(a, b int) int { return cmp.Compare(s.Steps[a], s.Steps[b]) })
	}
	out := csv.NewWriter(w)
	_ = out.Write(row) // Error reports it
	for slices.ContainsFunc(left, func(list []int) bool { return len(list) > 0 }) {
		step := Number(math.Inf(1))
		for i, list := range left {
			if len(list) > 0 {
				step = min(step, m.Series[i].Steps[list[0]])
			}
		}
		clear(row)
		row[0] = exact(step)
		for i, list := range left {
			if len(list) > 0 && cmp.Compare(m.Series[i].Steps[list[0]], step) == 0 {
				row[i+1] = cmp.Or(exact(m.Series[i].Values[list[0]]), "nan")
				left[i] = list[1:]
			}
		}
		_ = out.Write(row)
	}
	out.Flush()
	return out.Error()
}

// SpreadsheetText prevents a spreadsheet from interpreting a user's text as a formula, like csv in
// ui/src/charts/save.ts.
func SpreadsheetText(s string) string {
	if s != "" && strings.ContainsRune("=+-@\t\r", rune(s[0])) {
		return "'" + s
	}
	return s
}
