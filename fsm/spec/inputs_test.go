package spec

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func TestParseDataset(t *testing.T) {
	for text, want := range map[string]string{
		"pets":                       "pets=data/pets",
		" pets@v2 = ./x/ ":           "pets@2=x",
		"ana@example.org/pets@3":     "ana@example.org/pets@3=data/pets",
		"coco:train/2017/=/mnt/a=b":  "coco:train/2017=/mnt/a=b",
		"\u1100\u1161=../data sets/": "가=../data sets",
		"":                           "input.not_dataset",
		"a b":                        "input.not_dataset",
		"pets/":                      "input.not_dataset",
		"/mnt/pets":                  "input.directory_for_name",
		"/pets":                      "input.directory_for_name",
		"./pets":                     "input.directory_for_name",
		"pets@0":                     "input.not_version",
		"pets@latest":                "input.not_version",
		"pets:../other":              "input.not_subdirectory",
		"pets=":                      "input.not_path",
		"pets=..":                    "input.not_path",
		"pets=/":                     "input.not_path",
		"pets=/proc/x":               "input.not_path",
		"pets=~/x":                   "input.not_path",
	} {
		in, err := ParseDataset(text)
		got := FormatDataset(in)
		if err != nil {
			got = message.Of(err).Code()
		}
		if got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func FuzzParseDataset(f *testing.F) {
	f.Add("ana/pets@2:train=/mnt/x")
	f.Fuzz(func(t *testing.T, text string) {
		in, err := ParseDataset(text)
		if err != nil || len(text) > maxWord/4 {
			return
		}
		if again, err := ParseDataset(FormatDataset(in)); err != nil || again != in {
			t.Errorf("%q is %+v, but its text %q is %+v, %v", text, in, FormatDataset(in), again, err)
		}
	})
}

func TestDatasetsOfConfigAndRequest(t *testing.T) {
	const config = "cvlab: {command: train, datasets: [pets=images, coco]}\n"
	for request, want := range map[string]string{
		"":                "pets=images coco=data/coco",
		"pets@2":          "pets@2=images coco=data/coco",
		"cats=images":     "coco=data/coco cats=images",
		"cats cats":       "pets=images coco=data/coco cats=data/cats",
		"cats=data":       "",
		"a=x b=x":         "",
		"cats=images/cat": "",
	} {
		made, err := Make(Request{Config: config, Datasets: strings.Fields(request)}, nil)
		if err != nil {
			if want != "" || !strings.Contains(err.Error(), "overlap") {
				t.Errorf("%q: %v", request, err)
			}
		} else if got := strings.Join(askedDatasets(&made.Spec).([]string), " "); got != want {
			t.Errorf("%q: got %q, want %q", request, got, want)
		}
	}
}

func TestRerunKeepsResolvedDatasets(t *testing.T) {
	made, err := Make(Request{Config: "lr: 1\ncvlab: {command: train, datasets: [pets]}\n", Datasets: []string{"coco=/mnt/coco"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	old := made.Spec
	for i := range old.Inputs {
		old.Inputs[i].Tree, old.Inputs[i].Version, old.Inputs[i].Dataset.Owner = "tree", 4, "ana"
	}
	for _, c := range []struct {
		r    Request
		want string
	}{
		{Request{Set: []string{"lr=2"}}, "ana/pets@4=data/pets ana/coco@4=/mnt/coco"},
		{Request{Datasets: []string{"coco"}}, "ana/pets@4=data/pets ana/coco=/mnt/coco"},
		{Request{Set: []string{"cvlab.datasets=[cats]"}}, "ana/coco@4=/mnt/coco cats=data/cats"},
	} {
		again, err := Again(&old, 0, c.r)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(askedDatasets(&again.Spec).([]string), " "); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.r, got, c.want)
		}
		if slices.ContainsFunc(again.Spec.Inputs, func(in fsm.Input) bool { return (in.Tree == "") != (in.Version == 0) }) {
			t.Errorf("%+v: only the unchanged datasets should keep their trees: %+v", c.r, again.Spec.Inputs)
		}
	}
}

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

func TestReplaceDirectory(t *testing.T) {
	got := ReplaceDirectory(`/mnt/a --x=/mnt/a/b "/mnt/a" /mnt/ab /x/mnt/a`, "/mnt/a", "/c")
	if want := `/c --x=/c/b "/c" /mnt/ab /x/mnt/a`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestDatasetNameFor(t *testing.T) {
	for dir, want := range map[string]string{"/mnt/coco": "coco", "/home/a/vit/data": "vit-data", "/data": "data", "/x/_my pets (2)": "my-pets-2", "/x/@": "data", "/x/pets": "pets-2"} {
		if got := DatasetNameFor(dir, map[string]bool{"pets": true}); got != want {
			t.Errorf("%s: got %s, want %s", dir, got, want)
		}
	}
	if got, want := ShellWord("/a b/it's"), `'/a b/it'\''s'`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
