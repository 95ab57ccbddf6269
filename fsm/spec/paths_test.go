package spec

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

func TestPathsOf(t *testing.T) {
	s := &fsm.Spec{
		Command: []string{"python", "train.py", "/mnt/a/", "--out", "/mnt/out", "--glob=/mnt/b/x*/y", "https://example.org/c", "/mnt/my data", "a/b"},
		Script:  "#!/bin/sh\n# /mnt/comment\nmkdir -p /mnt/made\nls $HOME/d > /mnt/list\n",
		Config:  "data: {root: /mnt/e}\nckpt_dir: /mnt/ckpt\ncvlab: {datasets: [pets=/mnt/pets], environment: /opt/env}\n",
		Env:     map[string]string{"IMAGES": "/mnt/f:/mnt/g", "PYTHONPATH": "/mnt/code", "TMPDIR": "/mnt/tmp"},
	}
	var read, written []string
	for _, m := range PathsOf(s) {
		if m.Output() {
			written = append(written, m.Path)
		} else {
			read = append(read, m.Path)
		}
	}
	if diff := cmp.Diff([]string{"/mnt/a", "/mnt/b", "/mnt/my", "/mnt/my data", "~/d", "~/d > /mnt/list", "/mnt/e", "/mnt/f", "/mnt/f:/mnt/g", "/mnt/g"}, read); diff != "" {
		t.Errorf("inputs (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"/mnt/out", "/mnt/made", "/mnt/list", "/mnt/ckpt", "/mnt/tmp"}, written); diff != "" {
		t.Errorf("outputs (-want +got):\n%s", diff)
	}
}

func TestOutputs(t *testing.T) {
	s := &fsm.Spec{Command: strings.Fields("train --data /data/x --output-dir /exp/a --pretrained /w.pt log_dir=/exp/b --out rel --outf /dev/null")}
	if got := Outputs(s); !slices.Equal(got, []string{"/exp/a", "/exp/b"}) {
		t.Errorf("got %q", got)
	}
	s.Command = []string{"sh", "-c", "train --out /exp/a --lr 1", "--log-dir", "/exp/my logs"}
	if got := Outputs(s); !slices.Equal(got, []string{"/exp/a", "/exp/my logs"}) {
		t.Errorf("got %q", got)
	}
}
