package finddata

import (
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// weightsDir is where a run has the caches that it did not request. The libraries find them through
// their variables, not by this path.
const weightsDir = ".cvlab-weights"

// signsOf returns text by which code shows that it loads weights from a library's cache.
func signsOf(library string) []string {
	if library == fsm.HubTorch {
		return []string{"torch.hub", "from torch import hub", "load_state_dict_from_url", "model_zoo", "pretrained=True", "_Weights", `weights="`, "weights='"}
	}
	return []string{"from_pretrained", "huggingface_hub", "transformers", "diffusers", "timm", "open_clip", "load_dataset"}
}

// weights adds the registered parts of the submitter's caches of pretrained weights that the code
// may load.
func (f *finder) weights() {
	getenv := func(name string) string {
		if value, ok := f.Spec.Env[name]; ok {
			return value
		}
		return f.Getenv(name)
	}
	for i, d := range f.registered {
		requested := func(in fsm.Input) bool { return in.Dataset.Name == d.Name }
		if d.Hub == "" || slices.ContainsFunc(f.inputs, requested) {
			continue
		}
		inCache := slices.ContainsFunc(spellings(localdata.CacheOf(d.Hub, getenv)), func(cache string) bool {
			return slices.ContainsFunc(d.Dirs, func(dir string) bool { return subpath.Within(dir, cache) || path.Dir(cache) == dir })
		})
		signs := signsOf(d.Hub)
		if id := localdata.RepoID(path.Base(d.Path)); id != "" {
			signs = []string{path.Base(id)} // timm omits the organization
		}
		if inCache && mentionsAny(f.allSources(), signs) {
			f.provide(&f.registered[i], "", path.Join(weightsDir, d.Name))
		}
	}
}

// LoadsWeights reports whether the text of a submission itself may load pretrained weights.
func LoadsWeights(s *fsm.Spec) bool {
	return mentionsAny(commandSources(s), slices.Concat(signsOf(fsm.HubHuggingFace), signsOf(fsm.HubTorch)))
}

func mentionsAny(sources []ship.Source, signs []string) bool {
	return slices.ContainsFunc(sources, func(s ship.Source) bool {
		return slices.ContainsFunc(signs, func(sign string) bool { return strings.Contains(s.Text, sign) })
	})
}
