package browser

import (
	"testing"

	"github.com/deveronica/cvlab/fsm/spec"
)

// One click adds the lines that the kit requires to a config and preserves the user's own lines.
func TestMissingLinesAreOneClickAway(t *testing.T) {
	l := furnished(t)
	l.kit.Store(&spec.Inventory{
		Agents:     map[string]spec.Agent{"supervised": {Needs: []string{"metric", "model"}}},
		Components: map[string][]string{"metric": {"accuracy"}, "model": {"resnet18"}},
	})
	x := l.open("/execute")
	x.see(".cm-content")
	x.click(".cm-content")
	x.write("# mine\nmodel: resnet18\nepochs: 2\n")
	x.read("This config will fail to start", ".plan")
	x.picture("fill")
	x.click("#execute-fill button", "Fix")
	x.read("agent: supervised", ".cm-content")
	x.read("metric: accuracy", ".cm-content")
	x.read("# mine", ".cm-content")
	x.until(`!document.querySelector("#execute-fill")`)
}
