package browser

import (
	"fmt"
	"os"
	"testing"

	"github.com/deveronica/cvlab/node/needs"
)

// TestPictures takes the pictures of README.md: CVLAB_PICTURES=$PWD/ui/docs/pictures go test ./ui/browser -run TestPictures
func TestPictures(t *testing.T) {
	if os.Getenv("CVLAB_PICTURES") == "" {
		needs.Machine(t)
		t.Setenv("CVLAB_PICTURES", t.TempDir())
	}
	t.Run("the lab", func(t *testing.T) {
		x := furnished(t).open("/")
		x.size(1280, 640)
		x.read("outside cvlab")
		x.until(`[...document.querySelectorAll(".gpu .spark path:last-child")].every((e) => e.getAttribute("d").length > 300)`)
		x.picture("cluster")
		x.goTo("/queue")
		x.read("needs 1 GPU", ".table")
		x.picture("queue")
		x.goTo("/execute?template=sweep")
		x.until(`[...document.querySelectorAll(".cm-line")].find((e) => e.innerText.startsWith("lr:")).querySelector("span")`) // all of it has colours
		x.read("6 experiments", ".plan")
		x.picture("execute")
	})
	t.Run("a run", func(t *testing.T) {
		l, id := story(t)
		x := l.open(fmt.Sprintf("/runs/%d", id))
		x.size(1280, 640)
		x.read("resumed from epoch 29 of attempt 1", ".timeline")
		x.picture("run")
		x.goTo(fmt.Sprintf("/runs/%d?tab=log", id))
		x.read("epoch 61 train_loss")
		x.picture("run-log")
	})
	t.Run("many runs", func(t *testing.T) {
		x := study(t).open("/projects/vit-small")
		x.size(1280, 640)
		x.read("best val_acc", ".sum")
		x.until(`document.querySelectorAll("tbody tr:not(.gap)").length > 10`)
		x.picture("project")
		x.goTo("/compare?id=13,14,17,18,21,22,25,26,29,30,31,32&group=lr")
		x.until(`document.querySelector(".plot .u-over")?.dataset.lines === "3"`)
		eval[bool](x, `((e) => (e.style.scrollMarginTop = "12px", e.scrollIntoView(), true))(document.querySelector(".parallel"))`)
		x.picture("compare")
	})
	t.Run("settings", func(t *testing.T) {
		x := furnished(t).open("/settings/machines")
		x.size(1280, 640)
		x.read("gpu-3", ".box")
		x.picture("settings")
		x.goTo("/queue")
		x.dress(look{"ko", "dark", 1280})
		x.size(1280, 640)
		x.read("빈 메모리", ".table")
		x.picture("korean")
	})
}
