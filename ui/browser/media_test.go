//go:build full

package browser

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// sample returns an image of a disc that gets sharper with each epoch.
func sample(t *testing.T, epoch, shape int) written {
	t.Helper()
	m := image.NewRGBA(image.Rect(0, 0, 96, 72))
	for y := range 72 {
		for x := range 96 {
			inside := 1 / (1 + math.Exp((math.Hypot(float64(x-30-shape*7%36), float64(y-36))-20)*float64(epoch)/14))
			m.Set(x, y, color.RGBA{uint8(30 + inside*float64(220-shape*37%160)), uint8(50 + y + int(inside*90)), uint8(90 + inside*float64(shape*53%160)), 255})
		}
	}
	var b bytes.Buffer
	if err := png.Encode(&b, m); err != nil {
		t.Fatal(err)
	}
	return written{data: b.String(), at: time.Now()}
}

// samples returns several images per epoch under a directory.
func samples(t *testing.T, dir string, epochs, each, shape int) map[string]written {
	files := map[string]written{}
	for i := range epochs * each {
		files[fmt.Sprintf("%s/epoch%d/img_%02d.png", dir, i/each+1, i%each)] = sample(t, i/each+1, i%each+shape)
	}
	return files
}

func predictions() written {
	classes := []string{"airplane", "bird", "cat", "deer", "dog", "고양이"}
	text := "\ufefflabel;prediction;score\r\n"
	for i := range 600 {
		said := i % 6
		score := 55 + i*37%45
		if i%11 == 0 {
			said = (i + 1 + i%4) % 6
			score = 40 + i*13%50
		}
		text += fmt.Sprintf("%s;%s;0,%d\r\n", classes[i%6], classes[said], score)
	}
	return written{data: text, at: time.Now()}
}

// silence returns a one-second WAV file.
func silence() written {
	b := []byte("RIFF\x64\x1f\x00\x00WAVEfmt ")
	for _, n := range []uint32{16, 1<<16 | 1, 8000, 8000, 8<<16 | 1} {
		b = binary.LittleEndian.AppendUint32(b, n)
	}
	return written{data: string(b) + "data\x40\x1f\x00\x00" + strings.Repeat("\x80", 8000), at: time.Now()}
}

// loaded waits until the images that match selector show these files and have loaded.
func (x *tab) loaded(selector string, paths ...string) {
	x.t.Helper()
	x.until(fmt.Sprintf(`[...document.querySelectorAll(%s)].map((e) => e.complete && e.naturalWidth > 0 && e.alt).join() === %s`, quoted(selector), quoted(strings.Join(paths, ","))))
}

// tabUntil presses Tab until an element that matches selector has focus.
func (x *tab) tabUntil(selector string) {
	x.t.Helper()
	x.see(selector)
	for range 150 {
		if eval[bool](x, "document.activeElement.matches("+quoted(selector)+")") {
			return
		}
		x.press("Tab")
	}
	x.t.Fatalf("Tab never reaches %s", selector)
}

func TestComparingTheSamplesOfTwoRuns(t *testing.T) {
	l := newLab(t)
	ids := l.submit("minji", vit, spec.Request{})
	tokens := l.plan()
	first, second := samples(t, "logs/lr0.001/vis", 5, 3, 0), samples(t, "logs/lr0.0003/vis", 3, 3, 1)
	l.change(func() {
		l.files[tokens[0]] = first
		l.files[tokens[1]] = second
	})
	both := func(x *tab, a, b, image int) {
		t.Helper()
		eval[bool](x, `document.querySelector(".side-by-side").scrollIntoView({ block: "nearest" }), true`)
		x.loaded(".side-by-side .tile img", fmt.Sprintf("logs/lr0.001/vis/epoch%d/img_%02d.png", a, image), fmt.Sprintf("logs/lr0.0003/vis/epoch%d/img_%02d.png", b, image))
	}
	x := l.open("/queue")
	for _, c := range []struct{ language, next, epoch string }{{"en", "Next sample", "epoch 3"}, {"ko", "다음 샘플", "에포크 3"}} {
		for _, mouse := range []bool{true, false} {
			x.goTo(fmt.Sprintf("/compare?id=%d,%d", ids[0], ids[1]))
			x.dress(look{c.language, "light", 1280})
			x.read(c.epoch, ".side-by-side .warn") // the second run has no later epoch
			both(x, 5, 3, 0)
			next := fmt.Sprintf(".side-by-side button[aria-label=%q]", c.next)
			if mouse {
				x.click(next)
				x.click(".side-by-side input[type=range]") // clicks the middle
			} else {
				x.tabUntil(next)
				x.press("Enter", "Tab")
				x.press("ArrowLeft", "ArrowLeft")
			}
			both(x, 3, 3, 1)

			// The enlarged view has the originals of both experiments, and the arrows switch the
			// sample.
			if mouse {
				x.click(".side-by-side button.well")
				x.click("dialog .pager button", "→")
			} else {
				x.press("Tab", "Enter")
				x.see("dialog[open]")
				x.press("ArrowRight")
			}
			x.loaded("dialog[open] img:not([src*='size='])", "logs/lr0.001/vis/epoch3/img_02.png", "logs/lr0.0003/vis/epoch3/img_02.png")
			x.press("Escape")
			x.until(`!location.search.includes("full")`)

			// Another user who opens the URL sees the same view.
			x.goTo(eval[string](x, "location.pathname + location.search"))
			x.read(c.epoch, ".side-by-side .stepper")
			both(x, 3, 3, 2)
			if mouse && c.language == "en" {
				x.accessible()
				x.pictures("compare-samples")
			}
		}
	}

	// A run's Media tab leads to the same view, at the step that it shows.
	x.dress(looks()[0])
	x.goTo(fmt.Sprintf("/runs/%d?tab=media", ids[0]))
	x.click(".strip button", "2")
	x.click(".series button", "Compare with")
	x.click(".menu button", fmt.Sprint("#", ids[1]))
	x.loaded("dialog[open] img", "logs/lr0.001/vis/epoch2/img_00.png", "logs/lr0.0003/vis/epoch2/img_00.png")
	x.until(`[...document.querySelectorAll("dialog .well")].every((e) => e.clientWidth > innerWidth * 0.45 && e.clientHeight > innerHeight * 0.7)`)
	x.pictures("compare-originals")
	eval[bool](x, axe+"; true")
	x.examine(looks()[0])

	// At their actual size, images that do not fit scroll together.
	x.click("dialog button", "Actual size")
	x.see("dialog .actual")
	eval[bool](x, `document.querySelectorAll("dialog img").forEach((e) => (e.style.width = "3000px")), document.querySelector("dialog .well").scrollTo(400, 300), true`)
	x.until(`[...document.querySelectorAll("dialog .well")].every((e) => e.scrollLeft === 400 && e.scrollTop === 300)`)
}

func TestMediaOfARun(t *testing.T) {
	l := newLab(t)
	id, token := running(l, training(3))
	files := samples(t, "vis", 12, 6, 0)
	files["eval/preds.csv"] = predictions()
	files["eval/voice.wav"] = silence()
	l.change(func() { l.files[token] = files })
	x := l.open(fmt.Sprintf("/runs/%d?tab=media", id))
	x.loaded(".tile:first-child img", "vis/epoch12/img_00.png")
	if high := eval[float64](x, `document.querySelector(".tile img").clientHeight`); high > 300 {
		t.Errorf("a thumbnail is %v pixels high", high)
	}
	x.until(`document.querySelector("audio").duration === 1`)
	x.read("accuracy 90.8%", ".confusion")
	x.until(`document.querySelectorAll(".pr .curve").length === 6`)
	x.accessible()
	x.pictures("run-media")

	// The slider follows new epochs only while it is at its end.
	newer := sample(t, 13, 0)
	l.change(func() { files["vis/epoch13/img_00.png"] = newer })
	x.loaded(".tile img", "vis/epoch13/img_00.png")
	x.click(".strip button", "5")
	x.click(".tile:nth-child(2) button.well")
	x.loaded("dialog img", "vis/epoch5/img_01.png")
	x.press("ArrowRight", "ArrowDown")
	x.loaded("dialog img", "vis/epoch4/img_02.png")
	x.accessible()
	x.pictures("run-viewer")
	x.press("Escape")

	x.click(".tile.is-table figcaption button")
	x.click("dialog button", "Next page")
	x.read("Rows 101–200 of 600", "dialog")
	x.pictures("run-table")
	x.press("Escape")

	// The browser records the video that it will play.
	video, err := base64.StdEncoding.DecodeString(eval[string](x, `new Promise((done) => {
		const canvas = Object.assign(document.createElement("canvas"), { width: 64, height: 48 }), paint = canvas.getContext("2d");
		const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: "video/webm" }), parts = [];
		const draw = () => (paint.fillRect(Math.random() * 64, 0, 4, 48), recorder.state === "recording" && requestAnimationFrame(draw));
		recorder.ondataavailable = (e) => (parts.push(e.data), new Blob(parts).size > 600 && recorder.state === "recording" && recorder.stop());
		recorder.onstop = async () => done(btoa(String.fromCharCode(...new Uint8Array(await new Blob(parts).arrayBuffer()))));
		recorder.start(50);
		draw();
	})`))
	x.must(err)
	l.change(func() { files["rollout_step500.webm"] = written{data: string(video), at: time.Now()} })
	x.until(`document.querySelector(".tile video").videoWidth === 64`)
}

// An HTML page written by a run can use its own scripts and images, and can do nothing else.
func TestHTMLRunsInASandbox(t *testing.T) {
	var reached atomic.Int64
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached.Add(1) }))
	defer other.Close()
	l := newLab(t)
	id, token := running(l, "")
	page := strings.ReplaceAll(`<img id="own" src="images/a b.png"><img id="far" src="OTHER/a.png"><img id="api" src="/api/queue/1/view/web/images/a b.png"><script>
		const may = async (f) => { try { return !!(await f()) } catch { return false } };
		onload = async () => {
			parent.postMessage(JSON.stringify({
				picture: own.naturalWidth > 0, data: await may(async () => (await (await fetch("data.json")).json()).n === 7),
				far: far.naturalWidth > 0, asViewer: api.naturalWidth > 0, parent: await may(() => parent.document), storage: await may(() => localStorage),
				read: await may(async () => (await fetch("/api/me", { credentials: "include" })).ok), popup: await may(() => open("OTHER")), send: await may(() => fetch("OTHER", { mode: "no-cors" })),
				cancel: await may(async () => (await fetch("/api/queue/1/cancel", { method: "POST", mode: "no-cors", credentials: "include" })).ok),
			}), "*");
			location = "OTHER/away";
		}</script>`, "OTHER", other.URL)
	l.change(func() {
		l.files[token] = map[string]written{"web/index.html": {data: page}, "web/images/a b.png": {data: pixel}, "web/data.json": {data: `{"n": 7}`}}
	})
	x := l.open(fmt.Sprintf("/runs/%d?tab=media", id))
	x.allow("Content Security Policy", "CORS", "sandbox", "401", "403", "net::ERR")
	eval[bool](x, `addEventListener("message", (e) => (window.told = e.data)), addEventListener("securitypolicyviolation", () => (window.stopped = true)), true`)
	x.click(".tile.is-html button")
	x.until("window.told")
	const want = `{"picture":true,"data":true,"far":false,"asViewer":false,"parent":false,"storage":false,"read":false,"popup":false,"send":false,"cancel":false}`
	if got := eval[string](x, "told"); got != want {
		t.Errorf("the page could do %s", got)
	}
	x.until("window.stopped") // navigation to the other server was blocked
	if e := l.state.View().Experiment(id); reached.Load() > 0 || e.Cancelling || e.Status != fsm.Running {
		t.Errorf("the other server got %d requests, and the experiment is %s", reached.Load(), e.Status)
	}
}
