//go:build full

package browser

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

func TestASwitchSharesTheCode(t *testing.T) {
	l := newLab(t, machine("gpu-1", "RTX 4090", 1, 24*gib))
	l.submit("ana", "cvlab: {command: train}\n", spec.Request{Project: "cats", Code: "1"})
	const (
		shipped = "[data-part=shipped]"
		box     = "input[name=share-code]"
	)
	bo := l.openAs("bo", fsm.Member, "/projects/cats")
	bo.allow("status of 403")
	bo.read("cats", "h1")
	bo.settle()
	bo.until(`!document.querySelector("` + box + `")`)
	bo.walk("/runs/1?tab=config")
	bo.click(shipped + " summary")
	bo.read("cvlab project set cats --share-code", shipped)

	ana := l.openAs("ana", fsm.Member, "/projects/cats")
	ana.click(box)
	ana.reload()
	ana.until(`document.querySelector("` + box + `")?.checked`)
	ana.picture("share-code")

	bo = l.openAs("bo", fsm.Member, "/runs/1?tab=config")
	bo.click(shipped + " summary")
	bo.read("train.py", shipped+" a[href='/api/code/1/files/train.py']")
	bo.picture("shipped-files")
}
