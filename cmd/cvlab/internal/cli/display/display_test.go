package display

import (
	"encoding/json"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

func TestRanges(t *testing.T) {
	for want, list := range map[string][]uint64{
		"nothing":      nil,
		"4":            {4},
		"3-5, 8":       {3, 4, 5, 8},
		"1, 3, 7-8":    {1, 3, 7, 8},
		"10-12, 1-2":   {10, 11, 12, 1, 2},
		"9, 9":         {9, 9},
		"1-2, 4, 6-12": {1, 2, 4, 6, 7, 8, 9, 10, 11, 12},
	} {
		if got := Ranges(list); got != want {
			t.Errorf("ranges(%v) = %q, want %q", list, got, want)
		}
	}
}

func TestParams(t *testing.T) {
	list := api.Params{
		{Key: "lr", Value: json.RawMessage("0.1")},
		{Key: "model.name", Value: json.RawMessage(`"resnet18"`)},
		{Key: "sizes", Value: json.RawMessage(`[64,128]`)},
		{Key: "say", Value: json.RawMessage(`"a \"b\""`)},
	}
	if got, want := Params(list), `lr=0.1 model.name=resnet18 sizes=[64,128] say=a "b"`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := Params(nil); got != "" {
		t.Errorf("nothing gives %q", got)
	}
}

func TestWhere(t *testing.T) {
	for want, e := range map[string]api.Experiment{
		"-":           {},
		"gpu1 (CPU)":  {Node: "gpu1"},
		"gpu1":        {Node: "gpu1", GPUs: []string{"GPU-1"}},
		"m2 (2 GPUs)": {Node: "m2", GPUs: []string{"GPU-1", "GPU-2"}},
	} {
		if got := Where(e); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
