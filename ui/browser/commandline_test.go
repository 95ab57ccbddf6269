//go:build full

package browser

import (
	"fmt"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
)

// enterConfig replaces the editor's text, and waits until the plan is that of the new text.
func (x *tab) enterConfig(text string) {
	x.t.Helper()
	x.clearConfig()
	x.read("Write or paste", ".plan")
	x.until(`document.querySelector(".submit .main").title.includes("Write or paste")`)
	x.paste(text)
	x.until(`!/Validating|Write or paste/.test(document.querySelector(".submit .main").title)`)
}

func TestCommandLine(t *testing.T) {
	l := newLab(t)
	x := l.open("/execute")
	x.see(".cm-content")
	const clean = "python3 train.py --epochs 6"

	t.Run("it replaces the example, takes the form's options, and is sent as its words", func(t *testing.T) {
		x.paste(clean)
		x.configIs(clean)
		x.choose("[name=gpus]", "0")
		x.read("without your code", ".plan-command")
		x.read("cvlab run -- "+clean, ".plan-command")
		x.accessible()
		x.pictures("command-line")
		x.add("#1 queued")
		if s := l.asked(1); !slices.Equal(s.Command, []string{"python3", "train.py", "--epochs", "6"}) || s.Config != "" || s.Device.Kind != fsm.DeviceCPU {
			t.Errorf("the run asks for %+v", s)
		}
	})
	t.Run("it becomes a config, with the form's options", func(t *testing.T) {
		x.click(".plan-command button", "Edit as config")
		x.configIs("cvlab:\n  command: " + clean + "\n  gpus: 0\n")
	})
	t.Run("what copying adds makes no difference", func(t *testing.T) {
		for _, c := range [][2]string{
			{"$ " + clean + "\r\n", clean},
			{"(base) ana@gpu1:~/vision$ python3 train.py \\\n> --epochs 6", clean},
			{"# lr: it's high\n  python3\u00a0train.py \\ \r\n  --epochs 6  # six\n\n", clean},
			{"yolo train data=coco.yaml", "yolo train data=coco.yaml"},
			{"$ nvtop", "nvtop"},
			{"echo loss: 1", "echo loss: 1"},
			{`python3 a.py --note "“왜”: #1 – it's"`, `python3 a.py --note "“왜”: #1 – it's"`},
		} {
			x.enterConfig(c[0])
			x.until(`document.querySelector(".plan-command .command")?.textContent === ` + quoted(c[1]))
		}
	})
	t.Run("a mistake is named, and a broken config is never a command", func(t *testing.T) {
		for _, c := range [][2]string{
			{`python3 train.py --name "a b`, "quotation mark is not closed"},
			{"python3 train.py \\\n", "ends in a backslash"},
			{"python3 train.py —epochs 6", "typographic"},
			{"cvlab run -- " + clean, "only the command to run"},
			{"python 3.10\nepochs: 3\n", "Invalid config"},
			{"script train.py\n\tlr: [0.1\n", "Invalid config"},
			{"epochs=3\nlr=0.1\n", "Invalid config"},
			{"python = train.py", "Invalid config"},
			{"- python train.py", "Invalid config"},
			{"project demo", "begin it with $"},
		} {
			x.enterConfig(c[0])
			x.read(c[1], "#execute-wrong")
			x.until(`document.querySelector(".submit .main").ariaDisabled === "true"`)
		}
		x.enterConfig("python3 train.py {--lr}")
		x.read(`no key "lr"`, ".plan")
	})
	t.Run("Fix moves a top-level command into the cvlab block", func(t *testing.T) {
		x.enterConfig("command: python3 train.py {--lr}\nlr: 0.1\n")
		x.read("outside the cvlab: block", ".refused")
		x.click(".refused button", "Fix")
		x.read("python3 train.py --lr 0.1", ".plan-command")
		x.configIs("lr: 0.1\ncvlab:\n  command: \"python3 train.py {--lr}\"\n")
	})
}

func TestCommandLinesRunAsInAShell(t *testing.T) {
	l := newLab(t)
	m := nodetest.Start(t, 1).Nodes[0]
	x := openNode(l, m, "/execute")
	for i, c := range [][2]string{
		{`MODE='a  b' sh -c 'echo "$MODE: #1"' | tr a-z A-Z # loud`, "A  B: #1\n"},
		{"$ cd / && \\\r\n  pwd\r\n$ echo {a,b} it\\'s\r\n", "/\na b it's\n"},
	} {
		id := uint64(i + 1)
		x.enterConfig(c[0])
		x.add(fmt.Sprintf("#%d queued", id))
		m.WaitStatus(id, fsm.Completed)
		if got := m.Output(id); got != c[1] {
			t.Errorf("%q printed %q", c[0], got)
		}
	}
}
