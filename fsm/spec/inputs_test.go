package spec

import (
	"slices"
	"strings"
	"testing"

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
		"pets:old /=./ a b /":        "pets:old /=./ a b /",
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
		old.Inputs[i].Tree = "tree"
		old.Inputs[i].Version = 4
		old.Inputs[i].Dataset.Owner = "ana"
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

func TestDatasetNameFor(t *testing.T) {
	for dir, want := range map[string]string{"/mnt/coco": "coco", "/home/a/vit/data": "vit-data", "/data": "data", "/x/_my pets (2)": "my-pets-2", "/x/@": "data", "/x/pets": "pets-2"} {
		if got := DatasetNameFor(dir, map[string]bool{"pets": true}); got != want {
			t.Errorf("%s: got %s, want %s", dir, got, want)
		}
	}
}
