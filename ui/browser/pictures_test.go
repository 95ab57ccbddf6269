//go:build full

package browser

import (
	"fmt"
	"maps"
	"os"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// TestPictures takes the pictures of the manual: CVLAB_PICTURES=$PWD/ui/docs/pictures go test -tags full ./ui/browser -run TestPictures
func TestPictures(t *testing.T) {
	if os.Getenv("CVLAB_PICTURES") == "" {
		needs.Machine(t)
		t.Setenv("CVLAB_PICTURES", t.TempDir())
	}
	t.Run("the lab", func(t *testing.T) {
		x := furnished(t).open("/")
		x.size(1280, 720)
		x.read("outside cvlab")
		x.until(`[...document.querySelectorAll(".gpu .spark path:last-child")].every((e) => e.getAttribute("d").length > 300)`)
		x.picture("cluster")
		x.goTo("/execute?template=sweep")
		x.until(`[...document.querySelectorAll(".cm-line")].find((e) => e.innerText.startsWith("lr:")).querySelector("span")`) // all of it has colours
		x.read("6 runs", ".plan")
		x.picture("execute")
	})
	t.Run("a morning", func(t *testing.T) {
		x := night(t).open("/home")
		x.size(1280, 720)
		x.read("best val_acc", ".running")
		x.see(".running .spark path")
		x.picture("home")
		x.goTo("/queue")
		x.read("about ", ".why .start")
		x.read("vit seeds", ".sweepname")
		x.picture("queue")
	})
	t.Run("a run", func(t *testing.T) {
		l, id := story(t)
		token, pictures := l.state.View().Experiment(id).Token, samples(t, "vis", 3, 2, 0)
		l.change(func() { maps.Copy(l.files[token], pictures) })
		x := l.open(fmt.Sprintf("/runs/%d", id))
		x.size(1280, 720)
		x.loaded(".latest img", "vis/epoch3/img_00.png")
		x.read("epoch 61 train_loss", ".log.last")
		x.see(".charts canvas")
		x.picture("run")
	})
	t.Run("a sweep", func(t *testing.T) {
		x := sweepOf300(t).open("/projects/cifar?sweep=1")
		x.size(1440, 860)
		x.unfoldAnalysis()
		x.see(".nextsweep a")
		x.see(".plot .u-over[data-lines]")
		x.picture("project")
	})
	t.Run("many runs", func(t *testing.T) {
		x := study(t).open("/compare?id=13,14,17,18,21,22,25,26,29,30,31,32&group=lr")
		x.size(1280, 720)
		x.until(`document.querySelectorAll(".plot .u-over[data-lines='3']").length > 1`)
		x.picture("compare")
	})
}
