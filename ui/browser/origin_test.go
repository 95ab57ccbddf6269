//go:build full

package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

// A run that is submitted after a continuation gets nothing of the continued run.
func TestContinueAppliesToOneSubmission(t *testing.T) {
	l := newLab(t)
	m := nodetest.Start(t, 1).Nodes[0]
	_, err := m.Client().Add(t.Context(), api.AddRequest{
		Command: []string{"sh", "train.sh", "--epochs", "3"}, Code: ship(t, m, "train.sh", resumingScript), Env: map[string]string{"MODE": "fast"}, Name: "baseline",
	})
	if err != nil {
		t.Fatal(err)
	}
	m.WaitStatus(1, fsm.Completed)
	x := openNode(l, m, "/execute?from=1&continue=1&set=epochs%3D4")
	x.read("Continue #1", ".submit")
	x.read("Name baseline", ".origin")
	x.read("code snapshot of #1", ".plan-command")
	x.pictures("continue")
	x.add("#2 queued")
	m.WaitStatus(2, fsm.Completed)
	if got := m.Output(2); got != "epoch 4 val_acc=0.4\n" {
		t.Errorf("the continuation printed %q", got)
	}
	x.configIs("")
	x.hasNoOrigin()

	x.reload()
	x.clearConfig()
	x.paste(`cvlab: {command: 'echo "$MODE$CVLAB_PREVIOUS_DIR" $(find . -name last.pt -o -name train.sh) new'}`)
	x.add("#3 queued")
	if e := m.WaitStatus(3, fsm.Completed); e.Name == "baseline" || m.Output(3) != " new\n" {
		t.Errorf("the next run is called %q and printed %q", e.Name, m.Output(3))
	}
}

func (x *tab) hasNoOrigin() {
	x.t.Helper()
	x.until(`!document.querySelector(".origin, .submit .tag") && !/"(from|name)":/.test(localStorage.getItem('draft "minji"'))`)
}

func TestWaysOutOfARerun(t *testing.T) {
	l := newLab(t)
	l.submit("minji", "lr: 0.1\ncvlab: {command: 'train {--lr}'}\n", spec.Request{Name: "baseline", Env: map[string]string{"MODE": "fast"}})
	x := l.open("/execute")
	file := filepath.Join(t.TempDir(), "other.yaml")
	x.must(os.WriteFile(file, []byte("cvlab: {command: other}\n"), 0o644))
	rerun := func() {
		x.t.Helper()
		x.walk("/execute?from=1")
		x.read("Rerun of #1", ".origin")
		x.read("train --lr 0.1", ".plan-command")
	}
	for _, way := range []struct {
		name  string
		leave func()
	}{
		{"the panel is closed", func() { x.click(".origin [aria-label^=Close]") }},
		{"another config is pasted over it on a later visit", func() {
			x.reload()
			x.click(".cm-content")
			x.press("Ctrl+a")
			x.paste("lr: 0.1\ncvlab: {command: other}\n")
		}},
		{"a continuation's text is replaced", func() {
			x.walk("/execute?from=1&continue=1")
			x.read("Continue #1", ".submit")
			x.clearConfig()
			x.write("python3 other.py")
		}},
		{"a template is chosen", func() {
			x.click("button", "Templates")
			x.click(".menu button", "Single run")
		}},
		{"a file is opened", func() { x.steps(chromedp.SetUploadFiles(".write input[type=file]", []string{file})) }},
	} {
		t.Run(way.name, func(t *testing.T) {
			rerun()
			way.leave()
			x.hasNoOrigin()
			x.reload()
			id := uint64(l.count() + 1)
			x.add(fmt.Sprintf("#%d queued", id))
			if s := l.asked(id); s.Rerun != 0 || s.Name == "baseline" || len(s.Env) > 0 {
				t.Errorf("the new run asks for %+v", s)
			}
		})
	}
	t.Run("an edit, an undone close and a saved draft keep the rerun, and say so", func(t *testing.T) {
		rerun()
		x.reload()
		x.clearConfig()
		x.read("no longer uses", ".toasts")
		x.click(".toast:last-child button", "Undo")
		x.read("train --lr 0.1", ".plan-command")
		x.click(".cm-content")
		x.press("Ctrl+End")
		x.write("# again")
		x.click("button", "Templates")
		x.click(".menu button", "Blank")
		x.hasNoOrigin()
		x.click("button", "Drafts")
		x.click(".menu button", "Rerun of #1")
		x.read("Rerun of #1", ".submit")
		id := uint64(l.count() + 1)
		x.add(fmt.Sprintf("#%d queued", id))
		if s := l.asked(id); s.Rerun != 1 || s.Name != "baseline" || s.Env["MODE"] != "fast" {
			t.Errorf("the rerun asks for %+v", s)
		}
		x.hasNoOrigin()
		x.until(`!localStorage.getItem('drafts "minji"').includes('"from"')`)
	})
}
