package spec_test

import (
	"testing"

	"github.com/deveronica/cvlab/fsm/spec"
)

func TestAGridThatIsUsedAgainWritesTheSameConfigs(t *testing.T) {
	var grid spec.Grid
	for _, config := range []string{
		"lr: [0.1, 0.2] # rate\nmodel:\n  depth: [1, 2, 3]\ndevice: 0\ncvlab:\n  command: [train]\n",
		"base: &b {lr: [1, 2]}\nagent: x\nother: {shape: [[1, 2], [3]]}\ncvlab:\n  command: [train]\n",
		"lr: 1\n",
	} {
		made, err := spec.Make(spec.Request{Config: config}, nil)
		if err != nil {
			t.Fatal(err)
		}
		for i := range 2 * made.Count {
			handed := spec.Handed{CPU: i%3 == 0}
			want, err := spec.Render(&made.Spec, i%made.Count, handed)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := grid.Render(&made.Spec, i%made.Count, handed); got != want || err != nil {
				t.Errorf("experiment %d: got %q, %v; want %q", i%made.Count, got, err, want)
			}
		}
	}
}
