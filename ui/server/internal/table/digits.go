package table

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// notation formats all numbers of one column.
type notation struct {
	scale  float64
	format byte // 'f' or 'e'
	digits int
}

func (n notation) text(v float64) string {
	text := strconv.FormatFloat(v*n.scale, n.format, n.digits, 64)
	if strings.Trim(text, "-0.") == "" {
		return strings.TrimPrefix(text, "-")
	}
	return text
}

// display sets the Text and Best of a column's cells, and returns the column with its Title.
func (b *builder) display(c api.TableColumn, cells []api.TableCell) api.TableColumn {
	var means []float64 // best first
	deviation := 0.0    // the largest
	for _, cell := range cells {
		if cell.N > 0 {
			means = append(means, float64(cell.Mean))
		}
		if cell.N > 1 {
			deviation = max(deviation, float64(cell.Deviation))
		}
	}
	slices.Sort(means)
	scale := 1.0
	c.Title = c.Name
	if b.Percent && c.Goal == string(fsm.Max) && len(means) > 0 && means[0] >= 0 && means[len(means)-1] <= 1 {
		scale = 100
		c.Title += " (%)"
	}
	switch fsm.Goal(c.Goal) {
	case fsm.Max:
		slices.Reverse(means)
		c.Title += " ↑"
	case fsm.Min:
		c.Title += " ↓"
	}
	n := notationFor(means, deviation, scale)
	if b.Digits != nil {
		n.format = 'f'
		n.digits = *b.Digits
	}
	hasBest := c.Goal != "" && len(means) > 1 && !b.hasNumberedRows()
	for i := range cells {
		cell := &cells[i]
		cell.Text = Missing
		if cell.N == 0 {
			continue
		}
		cell.Text = n.text(float64(cell.Mean))
		// Readers would take a bold number beside an equal plain one for a mistake.
		cell.Best = hasBest && cell.Text == n.text(means[0])
		if cell.N > 1 {
			cell.Text += " ± " + n.text(float64(cell.Deviation))
		}
	}
	return c
}

// notationFor returns a notation that gives every mean three significant digits. It adds up to two
// digits if the first two means would look equal, or all deviations would look like zero.
func notationFor(means []float64, deviation, scale float64) notation {
	smallest := math.Inf(1)
	largest := 0.0
	for _, v := range means {
		if size := math.Abs(v * scale); size > 0 {
			smallest = min(smallest, size)
			largest = max(largest, size)
		}
	}
	n := notation{scale: scale, format: 'f', digits: 2}
	switch {
	case largest == 0:
	case smallest < 1e-4 || largest >= 1e9:
		n.format = 'e'
	case smallest >= 1000:
		n.digits = 0
	case smallest < 1:
		n.digits = 2 - int(math.Floor(math.Log10(smallest)))
	}
	// Differences below this are rounding errors of the sums.
	noise := 1e-12 * largest / scale
	for range 2 {
		tied := len(means) > 1 && math.Abs(means[0]-means[1]) > noise && n.text(means[0]) == n.text(means[1])
		if tied || (deviation > noise && n.text(deviation) == n.text(0)) {
			n.digits++
		}
	}
	return n
}
