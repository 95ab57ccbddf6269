//go:build full

package browser

import (
	"testing"

	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
)

// The plan lists the lines that will be added to a config, and one click puts them in the editor.
func TestMissingLinesAreOneClickAway(t *testing.T) {
	l := furnished(t)
	l.kit.Store(&kitinfo.Inventory{
		Agents:     map[string]kitinfo.Agent{"supervised": {Needs: []string{"metric", "model"}}},
		Components: map[string][]string{"metric": {"accuracy"}, "model": {"resnet18"}},
	})
	x := l.open("/execute")
	x.clearConfig()
	x.write("# mine\nmodel: resnet50\nepochs: 2\n")
	x.read("metric: accuracy", "#execute-filled")
	x.read("resnet50 (torchvision.models)", "#execute-supplied")
	x.picture("fill")
	x.click("#execute-filled button", "Add to editor")
	x.read("agent: supervised", ".cm-content")
	x.read("metric: accuracy", ".cm-content")
	x.read("# mine", ".cm-content")
	x.until(`!document.querySelector("#execute-filled")`)
}

func TestHydraMultirunBecomesASweep(t *testing.T) {
	x := furnished(t).open("/execute")
	x.clearConfig()
	x.write("cvlab: {command: 'python train.py -m lr=0.1,0.2,0.3'}\n")
	x.click("#execute-hydra button", "Run as a sweep")
	x.read("3 runs", ".plan")
	x.read("python train.py lr=0.1", ".plan-command")
}
