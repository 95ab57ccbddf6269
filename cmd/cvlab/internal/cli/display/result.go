package display

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/ui/api"
)

// BestRun names the best of several runs: "7", or "7, failed".
func BestRun(id uint64, failed bool) string {
	if failed {
		return fmt.Sprintf("%d, failed", id)
	}
	return strconv.FormatUint(id, 10)
}

// Result summarizes a run's result: "best val_acc 0.81 at epoch 7, step 2100". r may be nil.
func Result(r *api.Result) string {
	switch {
	case r == nil:
		return ""
	case r.Diverged:
		return "diverged, so it is not ranked"
	}
	text := "best " + r.Ranking.Metric + " " + Number(r.Value)
	if at := r.Where(); at != "" {
		text += " at " + at
	}
	if r.Failed {
		text += ", before it failed"
	}
	return text
}

// ResultValues lists the metrics of a result row other than the goal. r may be nil.
func ResultValues(r *api.Result) string {
	if r == nil {
		return ""
	}
	var list []string
	for _, name := range slices.Sorted(maps.Keys(r.Values)) {
		if name != r.Ranking.Metric {
			list = append(list, name+" "+RowValue(r, name))
		}
	}
	return strings.Join(list, ", ")
}

// RowValue formats one value of a result row, and marks a test result of the whole run as final.
func RowValue(r *api.Result, name string) string {
	v, known := r.Values[name]
	switch {
	case !known:
		return "-"
	case slices.Contains(r.Final, name):
		return Number(v) + " (final)"
	}
	return Number(v)
}
