package resume

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func TestForesee(t *testing.T) {
	const (
		step    = `{"kind": "step"}`
		option  = `{"kind": "option", "name": "--resume", "accepted": true}`
		given   = `{"kind": "option", "name": "--resume", "accepted": true, "given": true}`
		path    = `{"kind": "option", "name": "--ckpt"}`
		flag    = `{"kind": "option", "name": "--continue", "flag": true}`
		full    = `{"kind": "saved", "size": 9, "optimizer": true, "weights": true}`
		part    = `{"kind": "saved", "size": 9, "optimizer": true}`
		weights = `{"kind": "saved", "size": 9, "weights": true}`
		outside = `{"kind": "output", "dir": "/exp"}`
		trainer = `{"kind": "framework", "name": "lightning"}`
		kit     = `{"kind": "framework", "name": "cvlab-kit"}`
	)
	noOption := &fsm.Outlook{Why: message.New("resume.no_option")}
	for _, c := range []struct {
		facts []string
		files string
		known *fsm.Outlook
		want  string
	}{
		{nil, "log.txt", nil, "unknown"},
		{nil, "last.pt", nil, "resume.unobserved --resume {checkpoint} --resume is only an example, so replace it with the program's own option"},
		{[]string{option, step}, "log.txt", nil, "unknown"},
		{[]string{option, step, full}, "", nil, "unknown"},
		{[]string{option, flag, step, full}, "best.pt last.pt", nil, "adds --resume"},
		{[]string{option, step, full, outside}, "", nil, "adds --resume"},
		{[]string{trainer, step, full}, "1.ckpt", nil, "adds ckpt_path"},
		{[]string{kit, step, full}, "", nil, ""},
		{[]string{option, step, full}, "best.pt", nil, "resume.only_unsuitable --resume {checkpoint}"},
		{[]string{step, full}, "best.pt", noOption, "resume.no_option"},
		{[]string{given, step, full}, "last.pt", nil, "resume.option_given --resume {checkpoint}"},
		{[]string{option, step, part}, "optimizer.pt", nil, "resume.split_checkpoint --resume {checkpoint}"},
		{[]string{option, step, part}, "s/optimizer.bin s/random_states_0.pkl", nil, "adds --resume"},
		{[]string{path, flag, step, full}, "last.pt", nil, "resume.no_option --ckpt {checkpoint} --continue"},
		{[]string{flag, path, flag, path, step, full}, "last.pt", nil, "resume.no_option --continue the program also has --ckpt {checkpoint}, and may need several options, such as a path and a flag"},
		{[]string{option, step, weights}, "last.pt", nil, "resume.only_weights --resume {checkpoint} if it loads only weights, it may repeat its whole schedule and train for too long"},
	} {
		x := Foresee(factsOf(c.facts...), c.known, func() (files []runs.File) {
			for name := range strings.FieldsSeq(c.files) {
				files = append(files, runs.File{Path: name, Size: 9})
			}
			return files
		})
		got := "unknown"
		if x != nil && x.Adds != "" {
			got = "adds " + x.Adds
		} else if x != nil {
			got = strings.TrimSpace(x.Why.Code() + " " + x.Try + " " + x.Advice.String())
		}
		if got != c.want {
			t.Errorf("%s with the files %q: got %q, want %q", c.facts, c.files, got, c.want)
		}
	}
}
