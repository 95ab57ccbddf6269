package experiments

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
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
	for _, text := range *cmp.Or(o.Datasets, &[]string{}) {
		in, err := spec.ParseDataset(text)
		if !strings.Contains(text, "=") {
			in.Path = ""
		}
		isRelative := in.Path != "" && in.Path[0] != '/'
		if err != nil || in.Sub != "" || isRelative || len(c.Datasets) == fsm.MaxInputs {
			return api.NewError(http.StatusUnprocessableEntity, message.New("data.choice_invalid"))
		}
		c.Datasets = append(c.Datasets, fsm.DatasetChoice{Dataset: in.Dataset, Version: in.Version, Replaces: in.Path})
	}
	o.OnResume = ""
	o.Datasets = nil
	if o == (api.RetryOptions{}) {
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
