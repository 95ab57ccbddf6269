package present

import (
	"cmp"
	"path"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
)

// Inputs returns the registered datasets and the environment snapshots of a spec.
func Inputs(s *fsm.Spec) []api.Input {
	var all []api.Input
	for _, in := range s.Inputs {
		if in.IsCopy() {
			continue
		}
		all = append(all, api.Input{
			Kind: string(in.Kind), Dataset: spec.DatasetRef(in), Version: in.Version, Latest: in.Latest, Subdirectory: in.Sub, Path: in.Path, Tree: in.Tree, Hub: in.Hub,
		})
	}
	return all
}

// inputList returns what is shipped with a spec, what is provided as data, and what is left behind.
func inputList(s *fsm.Spec) (list []api.ListedInput) {
	add := func(way api.InputWay, kind api.InputKind, name string, m message.Message) {
		in := api.ListedInput{Way: way, Kind: kind, Name: name}
		in.Sentence = in.Codes.Say("sentence", m)
		list = append(list, in)
	}
	terminal := cmp.Or(s.Terminal, &fsm.Terminal{})
	if s.Code != "" {
		add(api.WayShipped, api.InputCode, s.Code, message.New("inputs.code", "digest", s.Code[:min(12, len(s.Code))]))
	}
	for _, name := range terminal.Variables {
		add(api.WayShipped, api.InputVariable, name, message.New("inputs.variable", "name", name))
	}
	for _, name := range terminal.Shipped {
		add(api.WayShipped, api.InputPath, name, message.Plain(name))
	}
	for _, in := range Inputs(s) {
		if in.Kind == string(fsm.TreeDataset) {
			add(api.WayData, api.InputDataset, in.Dataset, message.New("inputs.dataset", "dataset", in.Dataset, "version", in.Version, "path", in.Path))
			list[len(list)-1].Dataset = &in
		}
	}
	for _, d := range terminal.Directories {
		m := message.New("inputs.directory", "path", d.Path)
		if len(d.Only) > 0 {
			m = message.New("inputs.directory_part", "path", d.Path, "entries", strings.Join(d.Only, ", "))
		}
		add(api.WayData, api.InputPath, d.Path, m)
	}
	for _, dir := range s.LocalData {
		add(api.WayData, api.InputPath, dir, message.New("inputs.local", "path", dir))
	}
	for _, left := range terminal.Left {
		kind, why := WhyLeft(left)
		add(api.WayLeft, kind, left.Name, why)
	}
	return list
}

// WhyLeft returns the reason and the remedy for an input that does not follow a run.
func WhyLeft(left fsm.LeftBehind) (api.InputKind, message.Message) {
	switch {
	case left.Cause == fsm.LeftSecret:
		return api.InputVariable, message.New("inputs.left_secret", "name", left.Name)
	case left.Cause == fsm.LeftValue:
		return api.InputVariable, message.New("inputs.left_value", "name", left.Name)
	case path.IsAbs(left.Name): // --with ships only files of the project
		return api.InputPath, message.New("inputs.left_outside", "path", left.Name)
	case left.Cause == fsm.LeftCredential:
		return api.InputPath, message.New("inputs.left_credential", "path", left.Name, "quoted", cmdline.ShellWord(left.Name))
	}
	return api.InputPath, message.New("inputs.left_output", "path", left.Name, "quoted", cmdline.ShellWord(left.Name))
}
