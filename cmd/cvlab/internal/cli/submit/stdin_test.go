package submit

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"
)

func TestWhichCommandsReadTheirProgramFromStdin(t *testing.T) {
	for command, want := range map[string]bool{
		"bash": true, "bash -l": true, "bash -euo pipefail": true, "sh -s -- a": true, "/usr/bin/python3.12 -u": true, "python -W ignore - a": true,
		"env A=1 python -": true, "uv run python -": true,
		"bash job.sh": false, "bash -lc true": false, "python train.py -": false, "python -m pip": false, "python -cpass": false, "python --version": false,
		"which python": false, "cat": false,
	} {
		if got, _ := readsProgram(strings.Fields(command)); got != want {
			t.Errorf("%s: %v", command, got)
		}
	}
}

func TestAnIdlePipeDoesNotBlock(t *testing.T) {
	in, out := io.Pipe()
	defer out.Close()
	if data, err := readPatiently(t.Context(), in, time.Millisecond); len(data) > 0 || !errors.Is(err, errSilent) {
		t.Errorf("%q, %v", data, err)
	}
}

func TestScriptsAndConfigsOnStdin(t *testing.T) {
	for text, want := range map[string]bool{
		"#!/bin/sh\r\ntrain\r\n": true, "#SBATCH -N 1\ntrain": true, "# mine\npython train.py\n": true, "cd x\n./train": true, `echo "loss: 1"`: true,
		"lr: 1": false, "#!/usr/bin/env cvlab\nlr: 1": false, "lr 0.1": false, "time: [1": false, "test : [1": false, "learning rate: 1": false,
	} {
		if got := isScriptText(text); got != want {
			t.Errorf("%q: %v", text, got)
		}
	}
}
