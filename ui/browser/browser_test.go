//go:build full

// Package browser looks at the pages as people do: in a real Chromium, over the real API. See ui/DESIGN.md for how to write such a
// test. Without Chromium they are skipped, except where CI=true.
package browser

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
)

// patience is how long a test waits for what must come; CI is slow.
const patience = 20 * time.Second

// scriptPatience is shorter, so that a script can say what it has waited for.
const scriptPatience = patience - 2*time.Second

// The tests share two browsers, each started on first use. Debian's headless shell has the same
// engine as Chromium and needs less CPU time, but it has no windows, so no tab is ever hidden.
var (
	windowed = &chromium{programs: []string{"chromium", "chromium-browser", "google-chrome"}}
	headless = &chromium{programs: append([]string{"/usr/lib/chromium/chromium-headless-shell"}, windowed.programs...)}
)

type chromium struct {
	programs []string // the first that is installed is used

	once sync.Once
	ctx  context.Context
	stop func()
	err  error

	mu   sync.Mutex
	free []*profile
}

func TestMain(m *testing.M) {
	if nodetest.Supervise(os.Args[1:]) { // a real node starts this program again for each job
		return
	}
	code := m.Run()
	for _, c := range []*chromium{windowed, headless} {
		if c.stop != nil {
			c.stop()
		}
	}
	os.Exit(leaks.Verify(code))
}

func (c *chromium) start() {
	path := ""
	for _, name := range c.programs {
		if found, err := exec.LookPath(name); err == nil {
			path = found
			break
		}
	}
	if path == "" {
		c.err = exec.ErrNotFound
		return
	}
	dir, err := os.MkdirTemp("", "cvlab-browser-")
	if err != nil {
		c.err = err
		return
	}
	flag := chromedp.Flag
	allocator, end := chromedp.NewExecAllocator(context.Background(), append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox,
		chromedp.DisableGPU, chromedp.UserDataDir(dir), chromedp.WindowSize(1280, 900), flag("disable-quic", true), flag("disable-component-update", true), flag("lang", "en"),
		// Animations are drawn in software.
		flag("force-prefers-reduced-motion", true), flag("disable-smooth-scrolling", true),
		// A tab keeps its process, and with it the compiled scripts, from one document to the next.
		flag("disable-site-isolation-trials", true), flag("disable-back-forward-cache", true),
		flag("disable-features", "Translate,WebUIOmniboxPopup,WebUIOmniboxAimPopup,SpareRendererForSitePerProcess,RenderDocument"))...) // each window would load two pages for its address bar
	ctx, cancel := chromedp.NewContext(allocator)
	c.ctx = ctx
	c.stop = func() {
		for _, s := range c.free {
			s.end()
		}
		_ = chromedp.Cancel(ctx)
		cancel()
		end()
		for range 50 { // its children write for a moment longer
			if os.RemoveAll(dir) == nil {
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
	c.err = chromedp.Do(ctx)
}

// tab is a page that somebody looks at. No other test looks into its browser profile meanwhile.
type tab struct {
	t   testing.TB
	ctx context.Context
	lab *lab
	// firefox is nil in Chromium.
	firefox *firefox
	// hurried is set during hurry.
	hurried bool

	mu      sync.Mutex
	console []string
	allowed []string
}

// open signs somebody in, an administrator called minji, and opens a page of the lab.
func (l *lab) open(path string) *tab {
	l.t.Helper()
	return l.openAs("minji", fsm.Admin, path)
}

func (l *lab) openAs(user string, role fsm.Role, path string) *tab {
	l.t.Helper()
	needs.Slow(l.t)
	c := cmp.Or(l.browser, headless)
	c.once.Do(c.start)
	if c.err != nil {
		needs.Missing(l.t, "there is no browser: %v; apt-get install chromium", c.err)
	}
	x := &tab{t: l.t, lab: l}
	s, err := c.openProfile(x.hear)
	x.must(err)
	x.ctx = s.ctx
	l.t.Cleanup(func() {
		if l.t.Failed() {
			x.picture("failed-" + strings.ReplaceAll(l.t.Name(), "/", "-"))
		}
		c.release(s, l.url)
		x.quiet()
	})
	x.become(user, role)
	x.steps(chromedp.EmulateViewport(1280, 900))
	x.goTo(path)
	return x
}

// become signs somebody in at this browser.
func (x *tab) become(user string, role fsm.Role) {
	x.t.Helper()
	cookie := x.lab.session(user, role)
	x.do(func(ctx context.Context) error {
		_, err := chromedp.Call(ctx, network.SetCookie, network.SetCookieParams{Name: cookie.Name, Value: cookie.Value, URL: x.lab.url})
		return err
	})
}

func (x *tab) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *tab) do(f func(context.Context) error) {
	x.t.Helper()
	ctx, cancel := context.WithTimeout(x.ctx, patience)
	defer cancel()
	x.must(f(ctx))
}

func (x *tab) steps(steps ...chromedp.Action[chromedp.Void]) {
	x.t.Helper()
	x.do(func(ctx context.Context) error { return chromedp.Do(ctx, steps...) })
}

// hear collects what a page must not say.
func (x *tab) hear(event any) {
	text := ""
	switch e := event.(type) {
	case *log.EventEntryAdded:
		if e.Entry.Level == log.EntryLevelError || e.Entry.Level == log.EntryLevelWarning {
			text = e.Entry.Text + " " + e.Entry.URL
		}
	case *runtime.EventExceptionThrown:
		text = e.ExceptionDetails.Text
		if e.ExceptionDetails.Exception != nil {
			text += " " + e.ExceptionDetails.Exception.Description
		}
	case *runtime.EventConsoleAPICalled:
		if e.Type == runtime.ConsoleAPICalledTypeError || e.Type == runtime.ConsoleAPICalledTypeWarning || e.Type == runtime.ConsoleAPICalledTypeAssert {
			text = fmt.Sprint("console: ")
			for _, a := range e.Args {
				text += a.Description + string(a.Value)
			}
		}
	}
	if text != "" {
		x.mu.Lock()
		x.console = append(x.console, text)
		x.mu.Unlock()
	}
}

// allow lets the console say this, for tests in which something is meant to break.
func (x *tab) allow(parts ...string) { x.allowed = append(x.allowed, parts...) }

// quiet fails the test when the console said anything. Every test ends so.
func (x *tab) quiet() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, text := range x.console {
		if !slices.ContainsFunc(x.allowed, func(part string) bool { return strings.Contains(text, part) }) {
			x.t.Errorf("console: %s", text)
		}
	}
}

// ready waits until the web UI has loaded and settled.
func (x *tab) ready() {
	x.t.Helper()
	x.see("header.top h1")
	x.settle()
}

func (x *tab) goTo(path string) {
	x.t.Helper()
	x.settle() // leaving earlier could abort a change
	x.steps(chromedp.Navigate(x.lab.url + path))
	x.ready()
}

// reload loads the page again, and keeps its entry in the history.
func (x *tab) reload() {
	x.t.Helper()
	x.settle()
	x.steps(chromedp.Reload())
	x.ready()
}

// goToPlain opens a page outside the web UI, such as the sign-in. It waits for autofocus, which the
// browser may apply only after the page has loaded; an earlier key press would be lost.
func (x *tab) goToPlain(path string) {
	x.t.Helper()
	x.steps(chromedp.Navigate(x.lab.url + path))
	x.until(`!document.querySelector("[autofocus]") || document.activeElement.autofocus`)
	x.settle()
}

// arrive waits until the browser itself has gone to another document.
func (x *tab) arrive(path string) {
	x.t.Helper()
	x.until("location.href === " + quoted(x.lab.url+path))
	x.ready()
}

// eval runs JavaScript in the page and gives its value; a promise is waited for.
func eval[T any](x *tab, script string) T {
	x.t.Helper()
	ctx, cancel := context.WithTimeout(x.ctx, patience)
	defer cancel()
	v, err := evaluate[T](ctx, x, script)
	if err != nil {
		x.t.Fatalf("%s: %v", clip(script), err)
	}
	return v
}

func evaluate[T any](ctx context.Context, x *tab, script string) (v T, err error) {
	if x.firefox != nil {
		err = x.firefox.evaluate(ctx, script, &v)
		return v, err
	}
	return chromedp.Run(ctx, chromedp.Evaluate[T](script, chromedp.EvalAwaitPromise))
}

func clip(s string) string { return s[:min(len(s), 200)] }

// until waits for a condition in JavaScript, also if the browser goes to another document meanwhile.
// If the condition is a promise, it is evaluated again only after it has settled.
func (x *tab) until(condition string) {
	x.t.Helper()
	script := fmt.Sprintf(`new Promise((done) => {
		const end = performance.now() + %d;
		const look = async () => { let ok = false; try { ok = !!(await (%s)) } catch {} ; ok ? done(true) : performance.now() > end ? done(false) : setTimeout(look, 15) };
		look();
	})`, scriptPatience.Milliseconds(), condition)
	if !evalAcrossDocuments[bool](x, script) {
		x.t.Fatalf("never became true: %s\nthe page says: %s", condition, x.summary())
	}
}

// evalAcrossDocuments is like eval, but starts the script again if it fails with its document.
func evalAcrossDocuments[T any](x *tab, script string) T {
	x.t.Helper()
	ctx, cancel := context.WithTimeout(x.ctx, patience)
	defer cancel()
	for again := time.Tick(20 * time.Millisecond); ; {
		v, err := evaluate[T](ctx, x, script)
		if err == nil {
			return v
		}
		select {
		case <-ctx.Done():
			x.t.Fatalf("%s: %v", script, err)
		case <-again:
		}
	}
}

// summary returns the beginning of the text that the page shows.
func (x *tab) summary() string {
	x.t.Helper()
	return clip(eval[string](x, `(document.querySelector("dialog[open]") ?? document.querySelector("main") ?? document.body).innerText.replace(/\s+/g, " ")`))
}

// see waits until an element is there.
func (x *tab) see(selector string) {
	x.t.Helper()
	x.until("document.querySelector(" + quoted(selector) + ")")
}

// read waits until the page, or the part that the selector names, has this text.
func (x *tab) read(text string, within ...string) {
	x.t.Helper()
	where := "body"
	if len(within) > 0 {
		where = within[0]
	}
	x.until(fmt.Sprintf("[...document.querySelectorAll(%s)].some((e) => e.checkVisibility() && e.innerText.replace(/\\s+/g, ' ').includes(%s))", quoted(where), quoted(text)))
}

// press presses keys one after another, such as "j", "Enter" or "Alt+ArrowUp". The page
// settles before the first, but not between them.
func (x *tab) press(keys ...string) {
	x.t.Helper()
	x.settle()
	names := map[string]string{"Enter": kb.Enter, "Escape": kb.Escape, "Tab": kb.Tab, "ArrowDown": kb.ArrowDown, "ArrowUp": kb.ArrowUp, "ArrowLeft": kb.ArrowLeft, "ArrowRight": kb.ArrowRight, "End": kb.End, "Home": kb.Home, "Delete": kb.Delete, "Space": " "}
	for _, key := range keys {
		var options []chromedp.KeyOption
		for prefix, m := range map[string]chromedp.Modifier{"Ctrl+": kb.ModifierCtrl, "Alt+": kb.ModifierAlt, "Shift+": kb.ModifierShift} {
			if rest, found := strings.CutPrefix(key, prefix); found {
				key, options = rest, append(options, chromedp.KeyModifiers(m))
			}
		}
		if len(key) == 1 {
			x.tap(key, options)
			continue
		}
		key = names[key]
		x.steps(chromedp.KeyEvent(key, options...))
	}
}

// tap presses the key of one character as a keyboard does: a page that takes the key for itself keeps the character out of its fields.
func (x *tab) tap(key string, options []chromedp.KeyOption) {
	x.t.Helper()
	p := input.DispatchKeyEventParams{Type: input.DispatchKeyEventTypeKeyDown, Key: key, Text: key, WindowsVirtualKeyCode: int64(strings.ToUpper(key)[0])}
	if c := strings.ToUpper(key)[0]; c >= 'A' && c <= 'Z' {
		p.Code = "Key" + string(c)
	}
	for _, o := range options {
		o(&p)
	}
	x.do(func(ctx context.Context) error {
		if _, err := chromedp.Call(ctx, input.DispatchKeyEvent, p); err != nil {
			return err
		}
		p.Type, p.Text = input.DispatchKeyEventTypeKeyUp, ""
		_, err := chromedp.Call(ctx, input.DispatchKeyEvent, p)
		return err
	})
}

// write types text into what has the focus.
func (x *tab) write(text string) {
	x.t.Helper()
	x.settle()
	if x.firefox != nil {
		x.do(func(ctx context.Context) error { return x.firefox.write(ctx, text) })
		return
	}
	x.steps(chromedp.KeyEvent(text))
}

// size gives the window a size in CSS pixels; up to 640 it is a phone.
func (x *tab) size(width, height int64) {
	x.t.Helper()
	x.steps(chromedp.EmulateViewport(width, height))
	x.until(fmt.Sprintf("innerWidth === %d", width))
	x.settle()
}

func quoted(s string) string {
	data, err := json.Marshal(s)
	if err != nil {
		panic(err)
	}
	return string(data)
}

// signIn exchanges a token for the cookie of a session.
func signIn(t testing.TB, url, token string) *http.Cookie {
	t.Helper()
	resp, err := http.Post(url+"/login", "application/json", strings.NewReader(`{"token":`+quoted(token)+`}`))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if cookies := resp.Cookies(); resp.StatusCode == http.StatusOK && len(cookies) == 1 {
		return cookies[0]
	}
	t.Fatalf("sign in: %s", resp.Status)
	return nil
}
