package spec

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Each option needs a field in Request, a row in Options and a description in each language. This
// test reports any that is missing.
func TestEachOptionIsDeclaredOnce(t *testing.T) {
	en, err := message.Source(message.English)
	if err != nil {
		t.Fatal(err)
	}
	keys := []string{"config", "key", "continue", "terminal"} // the submission itself
	for _, o := range Options() {
		keys = append(keys, o.Key)
		if en["option."+o.Key] == "" {
			t.Errorf("%s: add to fsm/message/en/option.json and ko/option.json what it does", o.Key)
		}
	}
	for code := range en {
		if key, is := strings.CutPrefix(code, "option."); is && !slices.Contains(keys, key) {
			t.Errorf("%s tells of an option that is not in the table Options", code)
		}
	}
	for f := range reflect.TypeFor[Request]().Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "-" && !slices.Contains(keys, name) {
			t.Errorf("add a row for %s to the table Options", name)
		}
	}
}

// A request's options are stored in the spec, reported back, and preserved when the experiment is
// rerun.
func TestOptionsGoAllTheWay(t *testing.T) {
	text := `{"command": ["train"], "priority": "high", "gpus": 2, "gpu_memory": "20GiB", "cpus": 8, "memory": "32GB", "on_stall": "restart", "nodes": 3, "where": {"zone": "b"}, "time_limit": "90m", "retries": 4, "resume": "clean", "on_resume": "--from {checkpoint}", "tty": true, "preemptible": true, "resumable": false,
		"max_parallel": 5, "after": [6], "after_any": [7], "after_failure": [8], "env": {"SECRET": "x"}, "files": {"init.pt": "9/a.pt"}, "environment": "vision",
		"datasets": ["ana/pets@2:train=data/pets"], "local_data": ["/mnt/coco"], "script": "train", "sbatch": true, "stdin": "yes", "active_environments": ["/opt/conda"], "image": "torch", "launcher": "torchrun", "on_contact_loss": "kill", "lease": "10m0s", "copy_within": "0", "notify": ["https://example.org"], "notify_on": ["failed"]}`
	var r Request
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		t.Fatal(err)
	}
	made, err := Make(r, nil)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]any{}
	for _, p := range Asked(&made.Spec) {
		var v any
		if err := json.Unmarshal(p.Value, &v); err != nil {
			t.Fatal(err)
		}
		got[p.Key] = v
	}
	want := map[string]any{}
	if err := json.Unmarshal([]byte(text), &want); err != nil {
		t.Fatal(err)
	}
	delete(want, "command")
	want["time_limit"] = "1h30m"
	want["env"] = []any{"SECRET"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("what was asked for (-said +stored):\n%s", diff)
	}
	for _, o := range Options() {
		if o.Key == searchKey { // covered by search_test.go
			continue
		}
		// Covered by TestInteractive; they conflict with some options.
		if o.Key == "interactive" || o.Key == "idle_limit" {
			continue
		}
		if _, said := want[o.Key]; !said && o.asked != nil && strings.HasPrefix(o.Config, blockKey) {
			t.Errorf("this test does not ask for %s", o.Key)
		}
	}
	again, err := Again(&made.Spec, 0, Request{Retries: new(1), GPUs: new(4)})
	if err != nil {
		t.Fatal(err)
	}
	s := made.Spec
	s.Retries = 1
	s.Device.Count = 4
	s.After = nil
	s.AfterAny = nil
	s.AfterFailure = nil
	s.MaxParallel = 0
	if diff := cmp.Diff(s, again.Spec); diff != "" {
		t.Errorf("run again with other options (-want +got):\n%s", diff)
	}
}

// A new field in fsm.Spec is carried over when an experiment is rerun.
func TestAgainLosesNothing(t *testing.T) {
	var old, before, with fsm.Spec
	v := reflect.ValueOf(&old).Elem()
	for _, field := range v.Fields() {
		switch f := field; f.Kind() {
		case reflect.String:
			f.SetString("x")
		case reflect.Int, reflect.Int64:
			f.SetInt(1)
		}
	}
	s := merged(&old, &before, &with)
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		if !slices.Contains([]string{"Config", "Shell", "Epochs", "MaxParallel"}, name) && !v.Field(i).IsZero() && reflect.ValueOf(s).Field(i).IsZero() {
			t.Errorf("%s is lost", name)
		}
	}
}

// A copy is equivalent to the submission, including the options that were set outside the config.
func TestCopyAsksForTheSame(t *testing.T) {
	for name, r := range map[string]Request{
		"config":  {Config: "# mine\nlr: [1, 2]\ncvlab: {command: train, retries: 3}\n", Priority: "high", TimeLimit: Duration(3600e9), Device: "box:[0, 1]", Retries: new(0), Where: map[string]string{"zone": "b"}},
		"command": {Command: []string{"python", "train.py", "{lr}"}, Set: []string{"lr=[1, 2]"}, GPUs: new(2), Nodes: 2, Files: map[string]string{"a": "3/b"}},
		"bare":    {Command: []string{"echo", "a: b # c"}},
		"kit":     {Config: "agent: supervised\n", GPUs: new(2), GPUMemory: "20GiB", Lease: "hold"},
	} {
		made, err := Make(r, nil)
		if err != nil {
			t.Fatal(name, err)
		}
		text, err := Copy(&made.Spec)
		if err != nil {
			t.Fatal(name, err)
		}
		copied, err := Make(Request{Config: text}, nil)
		if err != nil {
			t.Fatalf("%s: %v\n%s", name, err, text)
		}
		want := made.Spec
		want.Config = text
		if diff := cmp.Diff(want, copied.Spec); diff != "" {
			t.Errorf("%s (-first +copy):\n%s\n%s", name, diff, text)
		}
	}
}
