package display

import (
	"fmt"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// InputList passes each input of a submission to line, with the way in which it reaches a run.
func InputList(line func(way, text string), list []api.ListedInput) {
	for _, in := range list {
		switch {
		case in.Dataset != nil:
			line(string(in.Way), "dataset "+Input(*in.Dataset))
		case in.Way == api.WayLeft:
			line("left behind", in.Sentence)
		default:
			line(string(in.Way), in.Sentence)
		}
	}
}

// Input describes a dataset or an environment snapshot of a run.
func Input(in api.Input) string {
	if in.Kind != string(fsm.TreeDataset) {
		return fmt.Sprintf("%s, snapshot %.12s", in.Path, in.Tree)
	}
	text := fmt.Sprintf("%s, version %d", in.Dataset, in.Version)
	if in.Subdirectory != "" {
		text += ", with its " + in.Subdirectory + " at " + in.Path
	} else {
		text += ", at " + in.Path
	}
	switch {
	case in.Subdirectory != "":
	case in.Hub == fsm.HubHuggingFace:
		text += " and in the Hugging Face cache"
	case in.Hub == fsm.HubTorch:
		text += " and in the torch hub cache"
	}
	if in.Latest {
		text += " (or a new version, if you have edited it)"
	}
	return text
}
