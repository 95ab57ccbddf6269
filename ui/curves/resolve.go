package curves

import (
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
)

// Resolve returns the key of the series that a name refers to, or "".
func Resolve(name string, all []api.MetricSeries) string { return metricname.Match(name, Keys(all)) }
