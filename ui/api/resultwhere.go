package api

import (
	"math"
	"strconv"
	"strings"
)

// Where locates the result row in English, such as "epoch 7, step 2100". It omits what is unknown,
// and a step that only repeats the epoch.
func (r *Result) Where() string {
	var at []string
	if !math.IsNaN(float64(r.Epoch)) {
		at = append(at, "epoch "+strconv.FormatFloat(math.Round(float64(r.Epoch)*100)/100, 'f', -1, 64))
	}
	if !math.IsNaN(float64(r.Step)) && r.Step != r.Epoch {
		at = append(at, "step "+strconv.FormatFloat(math.Round(float64(r.Step)*100)/100, 'f', -1, 64))
	}
	return strings.Join(at, ", ")
}
