package spec

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func TestOnResume(t *testing.T) {
	for text, want := range map[string]string{
		`"--from {checkpoint:*.pt} --lr {lr}"`: "--from|{checkpoint:*.pt}|--lr|3",
		`[--from, "{checkpoint}", "a b"]`:      "--from|{checkpoint:}|a b",
		`"'a; b' \"$(c)\"\r\n"`:                "a; b|$(c)",
	} {
		made, err := Make(Request{Config: "lr: 3\ncvlab: {command: train, on_resume: " + text + "}"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := OnResumeWords(&made.Spec, 0, "/run"); err != nil || strings.Join(got, "|") != want {
			t.Errorf("%s: %q, %v; want %s", text, got, err, want)
		}
	}
	for text, code := range map[string]string{
		"--from 'x": "resume.arguments_invalid", "—resume": "resume.arguments_typographic", "{checkpoint:[}": "resume.glob_invalid",
		"{Checkpoint}": "resume.placeholder_unknown", "{ckpt}": "resume.placeholder_unknown", strings.Repeat("x", 2001): "config.command_too_long",
	} {
		if _, err := CheckOnResume(text); err == nil || message.Of(err).Code() != code {
			t.Errorf("%.20s: %v, want %s", text, err, code)
		}
	}
}

func TestFingerprint(t *testing.T) {
	of := func(project, command, script, other string) string {
		return Fingerprint(&fsm.Spec{Project: project, Command: strings.Fields(command)}, map[string]string{"train.py": script, "plot.py": other, "run.sh": "1"})
	}
	base := of("p", "python train.py --lr 1 seed=1", "a", "a")
	if got := of("p", "python train.py seed=2 --lr 2", "a", "b"); got != base || base == "" {
		t.Errorf("other values and an unrelated file changed it from %q to %q", base, got)
	}
	for _, got := range []string{
		of("q", "python train.py --lr 1 seed=1", "a", "a"), of("p", "python train.py --lr 1 seed=1", "b", "a"), of("p", "python train.py --lr 1 seed=1 --fresh", "a", "a"),
	} {
		if got == base {
			t.Error("another project, content or option has the same fingerprint")
		}
	}
	if of("p", "sh run.sh", "a", "a") == of("p", "sh run.sh", "b", "a") || of("p", "python /elsewhere/fit.py", "a", "a") != "" {
		t.Error("the fingerprint ignores code that the command may run")
	}
}
