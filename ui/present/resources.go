package present

import (
	"math"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// resourcesOf returns the recorded usage of an ended attempt on one machine, or nil.
func resourcesOf(a *fsm.Attempt) *api.Resources {
	u := a.Usage
	if u == nil {
		return nil
	}
	return WithMean(api.Resources{
		CPUSeconds: u.CPUTime.Seconds(), PeakCPUs: float64(u.PeakMilliCPUs) / 1000, CPUShare: float64(u.ShareMilliCPUs) / 1000,
		PeakMemory: u.PeakMemory, PeakShm: u.PeakShm, MemoryShare: u.ShareMemory, ReadBytes: u.ReadBytes, WrittenBytes: u.WrittenBytes,
	}, a.EndedAt.Sub(a.StartedAt))
}

// WithMean returns r with the mean CPU use of an attempt that has run for the given time.
func WithMean(r api.Resources, ran time.Duration) *api.Resources {
	// The start is known only roughly, which would inflate the mean of a very short run.
	r.MeanCPUs = math.Round(1000*r.CPUSeconds/max(ran.Seconds(), 1)) / 1000
	r.PeakCPUs = max(r.PeakCPUs, r.MeanCPUs) // a short run may end between two samples
	return &r
}
