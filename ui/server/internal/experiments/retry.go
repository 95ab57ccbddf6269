package experiments

import (
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// addRetryOptions checks the options that a retry changes, and adds them to c.
func addRetryOptions(v fsm.View, c *fsm.Retry, o api.RetryOptions) (err error) {
	if o.OnResume != "" {
		if c.OnResume, err = handler.ParseOnResume(o.OnResume); err != nil {
			return err
		}
	}
	if o.OnResume = ""; o == (api.RetryOptions{}) {
		return nil
	}
	q := spec.Request{Device: o.Device, GPUs: o.GPUs, GPUMemory: o.GPUMemory, CPUs: o.CPUs, Memory: o.Memory, Nodes: o.Nodes}
	if o.Where != nil {
		q.Where = *o.Where
	}
	c.Needs = map[uint64]fsm.Needs{}
	for _, id := range c.Experiments {
		if e := v.Experiment(id); e != nil {
			if c.Needs[id], err = spec.Resize(v.Spec(e), q); err != nil {
				return handler.SpecProblem(http.StatusUnprocessableEntity, err)
			}
		}
	}
	return nil
}
