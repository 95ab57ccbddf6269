package api

import (
	"math"
	"strconv"
	"strings"
)

// Where locates the result row in English, such as "epoch 7, step 2100". It omits what is unknown,
// and a step that is only a position in epochs, as in a log that counts no steps.
func (r *Result) Where() string {
	format := func(v float64) string { return strconv.FormatFloat(math.Round(v*100)/100, 'f', -1, 64) }
	epoch, step := float64(r.Epoch), float64(r.Step)
	var at []string
	if !math.IsNaN(epoch) {
		at = append(at, "epoch "+format(epoch))
	}
	inEpochs := math.Abs(step-epoch) <= 1 // the end of epoch 0 is at 1
	if !math.IsNaN(step) && !inEpochs {
		at = append(at, "step "+format(step))
	}
	return strings.Join(at, ", ")
}
