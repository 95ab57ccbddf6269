//go:build full

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image/png"
	"os"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
)

// The picture is small enough to stay legible at the width of a README.
const (
	width, height = 1080, 600
	frameTime     = 250 * time.Millisecond
)

// camera films one browser tab. An error fails the lab's trial.
type camera struct {
	ctx    context.Context
	lab    *lab.Cluster
	frames []frame
}

// newCamera starts Chromium. The returned function stops it.
func newCamera(ctx context.Context, l *lab.Cluster) (*camera, func()) {
	ctx, stopBrowser := chromedp.NewExecAllocator(ctx, append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.Flag("no-sandbox", os.Getuid() == 0), chromedp.Flag("lang", "en"), chromedp.Env("TZ=UTC"),
		chromedp.Flag("disable-lcd-text", true), // gray edges need fewer colors
		chromedp.Flag("force-prefers-reduced-motion", true))...)
	ctx, stopTab := chromedp.NewContext(ctx)
	l.Mustf(chromedp.Do(ctx, chromedp.EmulateViewport(width, height)), "start Chromium")
	return &camera{ctx: ctx, lab: l}, func() { stopTab(); stopBrowser() }
}

// holds evaluates a JavaScript condition. It is false while a page is being replaced.
func (c *camera) holds(script string) bool {
	ok, err := chromedp.Run(c.ctx, chromedp.Evaluate[bool](script))
	return err == nil && ok
}

// adjustStyle sets the font, leaves room to scroll, and hides each machine's CPU, memory and disk,
// which describe the computer that records the animation. It also hides the hints for new clusters.
const adjustStyle = `{
	const sheet = new CSSStyleSheet();
	sheet.replaceSync(":root { font-family: Inter, system-ui } .body { padding-bottom: 100vh; scrollbar-width: none } .machine .facts, .firsts, .cluster-details { visibility: hidden }");
	// The picture has room for one row of a run's Overview: a chart and the latest image.
	sheet.insertRule(".run .overview { grid-template-columns: 3fr 2fr; .viewbar, .metric + .metric, .output, .details { display: none } }");
	document.adoptedStyleSheets.push(sheet);
	true;
}`

func (c *camera) signIn(link string) {
	c.lab.Mustf(chromedp.Do(c.ctx, chromedp.Navigate(link)), "sign in")
	c.holds(`document.querySelector("button").click(), true`)
	c.lab.Until(c.ctx, time.Minute, "the web UI", func() bool { return c.holds(`!!document.querySelector("header.top h1")`) })
	if !c.holds(adjustStyle) {
		c.lab.Fail(errors.New("adjust the page's style"))
	}
}

// open follows a link within the web UI, and waits until the page has loaded and shows text.
func (c *camera) open(path, text string) {
	c.holds(fmt.Sprintf(`((a) => (a.click(), a.remove(), true))(document.body.appendChild(Object.assign(document.createElement("a"), { href: %q })))`, path))
	c.lab.Sleep(c.ctx, time.Second)
	c.lab.Until(c.ctx, time.Minute, path+" to show "+text, func() bool {
		return c.holds(fmt.Sprintf(`document.querySelector("main").innerText.includes(%q) && ![...document.querySelectorAll(".skeleton")].some((e) => e.checkVisibility())`, text))
	})
}

// openMachines shows the Cluster page, scrolled to its machines.
func (c *camera) openMachines() {
	c.open("/", "digits_mlp")
	c.holds(`document.querySelector(".body").scrollTop += document.querySelector(".machine").getBoundingClientRect().top - 88, true`)
}

// showCaption puts a caption at the bottom of the page.
const showCaption = `{
	const p = document.getElementById("caption") ?? document.body.appendChild(Object.assign(document.createElement("p"), { id: "caption" }));
	p.style.cssText = "position: fixed; inset: auto 0 0; z-index: 99; padding: 12px; background: #14181b; color: #fff; font-size: 20px; font-weight: 500; text-align: center";
	p.textContent = %q;
	true;
}`

// shoot adds one frame, which is shown for the given time.
func (c *camera) shoot(caption string, shown time.Duration) {
	_, err := chromedp.Run(c.ctx, chromedp.Evaluate[bool](fmt.Sprintf(showCaption, caption)))
	c.lab.Mustf(err, "show a caption")
	data, err := chromedp.Run(c.ctx, chromedp.CaptureScreenshot())
	c.lab.Mustf(err, "take a screenshot")
	picture, err := png.Decode(bytes.NewReader(data))
	c.lab.Mustf(err, "decode a screenshot")
	c.frames = append(c.frames, frame{picture, shown})
}

// film records for the time took, and plays that in the time shown.
func (c *camera) film(caption string, shown, took time.Duration) {
	began := time.Now()
	n := shown / frameTime
	for i := range n {
		c.lab.Sleep(c.ctx, time.Until(began.Add(took*i/n)))
		c.shoot(caption, frameTime)
	}
}
