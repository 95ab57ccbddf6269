package display

import (
	"fmt"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Input describes a dataset or an environment snapshot of a run.
func Input(in api.Input) string {
	if in.Kind != string(fsm.TreeDataset) {
		return fmt.Sprintf("%s, snapshot %.12s", in.Path, in.Tree)
	}
	text := fmt.Sprintf("%s, version %d", in.Dataset, in.Version)
	if in.Subdirectory != "" {
		return text + ", with its " + in.Subdirectory + " at " + in.Path
	}
	text += ", at " + in.Path
	switch in.Hub {
	case fsm.HubHuggingFace:
		text += " and in the Hugging Face cache"
	case fsm.HubTorch:
		text += " and in the torch hub cache"
	}
	return text
}
