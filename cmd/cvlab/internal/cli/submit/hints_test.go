package submit

import (
	"os"
	"strings"
	"testing"
)

func TestSeveralSeeds(t *testing.T) {
	for arguments, want := range map[string]string{
		"--seed 0 1 2":             "0,1,2",
		"--seed 0,1,2 --lr 0.1":    "0,1,2",
		"--seed [41, 42]":          "41,42",
		"--seed={1,2}":             "1,2",
		"--seed=1 --seed=2 --fast": "1,2",
		"--seed 1":                 "",
		"--seed 1 2024-01-01":      "",
		"--seed 1 --epochs 3":      "",
		"--seeds 1 2 3":            "",
		"--multirun seed=1,2,3":    "",
		"{--seed} --sizes 128 256": "",
	} {
		if got := severalSeeds(strings.Fields("python train.py " + arguments)); got != want {
			t.Errorf("%s: got %q, want %q", arguments, got, want)
		}
	}
}

func TestMissingCheckpoint(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("backbone.pth", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for arguments, want := range map[string]string{
		"--ckpt ckpt/best.pt":               "ckpt/best.pt",
		"--init backbone.pth ckpt=out.ckpt": "out.ckpt",
		"--ckpt /data/best.pt":              "",
		"--ckpt ../best.pt":                 "",
		"--split test":                      "",
	} {
		if got := missingCheckpoint(strings.Fields("python eval.py " + arguments)); got != want {
			t.Errorf("%s: got %q, want %q", arguments, got, want)
		}
	}
}
