package present

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/channel"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// Config returns the config that one experiment of a spec receives.
func Config(sp *fsm.Spec, ordinal int, cpu bool) (string, error) {
	text, err := spec.Render(sp, ordinal, spec.Handed{CPU: cpu})
	if err != nil {
		return "", fmt.Errorf("render config: %w", err)
	}
	return text, nil
}

// withoutAddresses returns a spec without the secrets in its notification addresses, so that all
// users may read it.
func withoutAddresses(s *fsm.Spec) *fsm.Spec {
	if len(s.Notify) == 0 {
		return s
	}
	shown := *s
	shown.Notify = make([]string, len(s.Notify))
	for i, address := range s.Notify {
		shown.Notify[i] = channel.Short(address)
	}
	return &shown
}

// Spec converts an experiment's spec to its API form.
func Spec(s *fsm.Spec) api.Spec {
	where := s.Where
	if where == nil {
		where = map[string]string{}
	}
	x := api.Spec{
		Options: spec.Asked(withoutAddresses(s)), Command: api.NonNil(s.Command), Shell: s.Shell, GPUs: s.Device.Count, Nodes: max(1, s.Device.Nodes), GPUMemory: s.Device.Memory,
		Where: where, After: api.NonNil(s.After), AfterAny: s.AfterAny, AfterFailure: s.AfterFailure, Files: spec.FilesOf(s), TimeLimit: time.Duration(s.TimeLimit).Seconds(), Retries: s.Retries,
		MaxParallel: s.MaxParallel, Env: api.NonNil(slices.Sorted(maps.Keys(s.Env))), Launcher: s.Launcher,
		OnContactLoss: s.OnContactLoss, Epochs: s.Epochs, Code: s.Code, Environment: s.Environment, Image: s.Image,
		ChosenFiles: ChosenFiles(s), Inputs: Inputs(s), LocalData: s.LocalData, InputList: inputList(s),
	}
	x.Device = x.Codes.Say("device", deviceMessage(s.Device))
	return x
}

// newerDatasets returns the datasets that could replace an older version, or local data, of e.
func (s *Presenter) newerDatasets(e *fsm.Experiment) (names []string) {
	asked := s.View.Spec(e)
	for _, in := range asked.Inputs {
		if d, _ := s.View.FindDataset(e.User, in.Dataset.String()); d != nil && d.Current().Tree != in.Tree {
			names = append(names, d.String())
		}
	}
	for _, dir := range asked.LocalData {
		if d := s.View.DatasetAt(e.User, dir); d != nil && d.Owner == e.User && asked.Places[dir] != "" {
			names = append(names, d.String())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// deviceMessage describes the devices that an experiment requests, such as "2 GPUs on gpu1 [0, 1]".
func deviceMessage(d fsm.Device) message.Message {
	if d.Nodes > 1 {
		return gangMessage(d)
	}
	m := message.Plain(string(d.Kind))
	if d.Kind == fsm.DeviceGPU {
		m = message.New("api.device_gpus", "gpus", d.Count)
	}
	switch {
	case d.Node != "" && len(d.Indexes) > 0:
		indexes := strings.Trim(strings.ReplaceAll(fmt.Sprint(d.Indexes), " ", ", "), "[]")
		return message.New("api.device_indexes", "device", m, "node", d.Node, "indexes", indexes)
	case d.Node != "":
		return message.New("api.device_on_node", "device", m, "node", d.Node)
	}
	return m
}
