package spec_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm/spec"
)

func TestRequiredPartsAreFilledIn(t *testing.T) {
	for _, c := range []struct {
		name, text   string
		want, absent []string // prefixes of filled settings
	}{
		{"no dataset", "\nmodel: resnet18(num_classes=10)\nloss: cross_entropy\n    ",
			[]string{"agent: supervised", "dataset.train: cifar10(split=train, download=True)", "dataset.val: cifar10(split=test, download=True)", "batch_size: 128", "logger: csv"}, []string{"model", "loss"}},
		{"Windows", "\ufeffmodel: resnet50\r\nbatch_size: 4\r\ndataset:\r\n", []string{"dataset.val: cifar10"}, []string{"model", "batch_size"}},
		{"top-level keys apply", "dataset: {train: mstar(split=TRAIN)}\nlr: [0.1, 0.2]\nnum_classes: 3\nlogger: null\n",
			[]string{"dataset.val: mstar(split=TEST)", "optimizer: adam", "model: resnet18"}, []string{"optimizer: adam(", "model: resnet18(", "logger"}},
		{"one name for all parts", "dataset: cifar100(data_root='/a b')\ntransform: to_tensor\n",
			[]string{"dataset.val: cifar100(split=test, download=True, data_root='/a b')", "transform.train: to_tensor"}, []string{"model: resnet18("}},
	} {
		t.Run(c.name, func(t *testing.T) {
			made, err := spec.Make(spec.Request{Config: c.text}, aKit())
			if err != nil {
				t.Fatal(err)
			}
			for _, prefix := range slices.Concat(c.want, c.absent) {
				if has := slices.ContainsFunc(made.Filled, func(s string) bool { return strings.HasPrefix(s, prefix) }); has != slices.Contains(c.want, prefix) {
					t.Errorf("%q: filled %q", prefix, made.Filled)
				}
			}
			stored, err := spec.Make(spec.Request{Config: made.Spec.Config}, aKit())
			if err != nil || stored.Spec.Config != made.Spec.Config || !stored.Mistake.Message.IsZero() || strings.Contains(warnings(t, made.Spec.Config), "requires") {
				t.Errorf("the stored config is incomplete: %+v, %v", stored, err)
			}
		})
	}
	for _, text := range []string{"agent: tables\nmodel: resnet50\n", "lr: 0.1\n", "defaults: [a]\nmodel: resnet18\n", "model: x\ncvlab: {command: make}\n"} {
		if made, err := spec.Make(spec.Request{Config: text}, aKit()); err != nil || made.Spec.Config != text || made.Filled != nil {
			t.Errorf("%q became %+v, %v", text, made, err)
		}
	}
}

func TestTopLevelCommandIsMovedIntoTheBlock(t *testing.T) {
	for text, want := range map[string]string{
		"command: python train.py {--lr}\nlr: 0.1\n":             "python train.py --lr 0.1",
		"model: resnet50\r\ncommand: [python, train.py]\r\n":     "python train.py",
		"command: |\n  cd /x\n  make\ncvlab:\n  gpus: 0 # few\n": "cd /x\nmake\n",
		"command: make":                       "make",
		`{"command": "echo 'a: b'", "lr": 1}`: "echo 'a: b'",
	} {
		made, err := spec.Make(spec.Request{Config: text}, aKit())
		if err != nil || made.Filled != nil || len(made.Warnings) != 1 || !strings.Contains(made.Warnings[0].String(), "outside the cvlab: block") {
			t.Fatalf("%q became %+v, %v", text, made, err)
		}
		proposal := spec.Fill(text, nil, nil)
		if proposal == nil {
			t.Errorf("%q has no proposal", text)
			continue
		}
		made, err = spec.Make(spec.Request{Config: proposal.Config}, aKit())
		if err != nil || spec.CommandText(&made.Spec, 0) != want || strings.Count(proposal.Config, "command") != 1 {
			t.Errorf("%q became %q: %v", text, proposal.Config, err)
		}
	}
	for _, text := range []string{"agent: tables\ncommand: fit\n", "program: a.py\nparameters: {}\ncommand: [python]\n", "command: {a: 1}\n"} {
		if proposal := spec.Fill(text, nil, nil); proposal != nil {
			t.Errorf("%q became %q", text, proposal.Config)
		}
	}
}

func TestNamedComponentsAreKept(t *testing.T) {
	made, err := spec.Make(spec.Request{Config: "model: ResNet50\noptimizer: [rmsprop, adma]\nloss: mse_loss\n"}, aKit())
	want := []string{"loss: mse_loss (torch.nn)", "model: ResNet50 (torchvision.models)", "optimizer: rmsprop (torch.optim)"}
	if err != nil || !slices.Equal(made.Supplied, want) || made.Unknown != nil {
		t.Errorf("%+v, %v", made, err)
	}
	// The position is that in the user's text, although a line is inserted above it.
	made, err = spec.Make(spec.Request{Config: "transform:\n  train: to_tensor\nmodel: resnet51\n"}, aKit())
	if err != nil || len(made.Unknown) != 1 || !strings.HasPrefix(made.Unknown[0].String(), "line 3, column 8: model: cvlab-kit has no model named resnet51 (nearest names: resnet50, ") {
		t.Errorf("%+v, %v", made, err)
	}
}
