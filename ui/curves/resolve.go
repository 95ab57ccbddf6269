package curves

import (
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Resolve returns the key of the series that a name refers to, as fsm.Results.Find does, or "".
func Resolve(name string, all []api.MetricSeries) string {
	r := fsm.Results{Metrics: make([]fsm.Metric, len(all))}
	for i := range all {
		r.Metrics[i] = fsm.Metric{Name: all[i].Key, Former: all[i].Former}
	}
	if m := r.Find(name); m != nil {
		return m.Name
	}
	// Release c9d313b wrote FILE:NAME if several files had a name.
	var inFile []string
	file, own, _ := strings.Cut(name, ":")
	for i := range all {
		if s := &all[i]; s.File == file && strings.HasSuffix("/"+s.Key, "/"+own) {
			inFile = append(inFile, s.Key)
		}
	}
	if len(inFile) != 1 {
		return ""
	}
	return inFile[0]
}
