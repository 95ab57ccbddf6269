//go:build full

package browser

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// firefox drives one tab of a Firefox over WebDriver BiDi.
type firefox struct {
	conn    *websocket.Conn
	context string // the tab's ID
	lastID  int
	logged  func(text string) // called with each console error
}

type object = map[string]any

// offlinePreferences turn off Firefox's own requests. It sends any that remain to the proxy, and
// resolves no names.
const offlinePreferences = `
user_pref("app.normandy.enabled", false);
user_pref("app.update.enabled", false);
user_pref("browser.newtab.preload", false);
user_pref("browser.newtabpage.enabled", false);
user_pref("browser.region.network.url", "");
user_pref("browser.safebrowsing.malware.enabled", false);
user_pref("browser.safebrowsing.phishing.enabled", false);
user_pref("browser.startup.page", 0);
user_pref("datareporting.healthreport.uploadEnabled", false);
user_pref("datareporting.policy.dataSubmissionEnabled", false);
user_pref("dom.ipc.processPrelaunch.enabled", false);
user_pref("dom.push.connection.enabled", false);
user_pref("extensions.getAddons.cache.enabled", false);
user_pref("extensions.update.enabled", false);
user_pref("intl.accept_languages", "en");
user_pref("media.gmp-manager.updateEnabled", false);
user_pref("network.captive-portal-service.enabled", false);
user_pref("network.connectivity-service.enabled", false);
user_pref("network.dns.disabled", true);
user_pref("network.proxy.allow_bypass", false);
user_pref("network.proxy.failover_direct", false);
user_pref("network.proxy.type", 1);
user_pref("network.proxy.http", "127.0.0.1");
user_pref("network.proxy.http_port", %[1]d);
user_pref("network.proxy.ssl", "127.0.0.1");
user_pref("network.proxy.ssl_port", %[1]d);
user_pref("network.trr.mode", 5);
user_pref("services.settings.server", "data:,#remote-settings-dummy/v1");
`

// startFirefox starts a headless Firefox with a new profile, and returns the URL of its BiDi
// server.
func startFirefox(ctx context.Context, t testing.TB) (string, error) {
	path := needs.Program(t, "firefox-esr", "firefox-esr")
	proxy := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(proxy.Close)
	home := t.TempDir()
	preferences := fmt.Appendf(nil, offlinePreferences, proxy.Listener.Addr().(*net.TCPAddr).Port)
	if err := os.WriteFile(filepath.Join(home, "user.js"), preferences, 0o600); err != nil {
		return "", err
	}
	cmd := exec.Command(path, "--headless", "--no-remote", "--profile", home, "--remote-debugging-port", "0", "about:blank")
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "TMPDIR=" + home, "MOZ_CRASHREPORTER_DISABLE=1", "MOZ_REMOTE_SETTINGS_DEVTOOLS=1"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	stderr, err := cmd.StderrPipe()
	if err != nil {
		return "", err
	}
	if err := cmd.Start(); err != nil {
		return "", err
	}
	address, closed := make(chan string, 1), make(chan struct{})
	var output strings.Builder
	go func() {
		defer close(closed)
		for lines := bufio.NewScanner(stderr); lines.Scan(); {
			fmt.Fprintln(&output, lines.Text())
			if url, found := strings.CutPrefix(lines.Text(), "WebDriver BiDi listening on "); found && len(address) == 0 {
				address <- url + "/session"
			}
		}
	}()
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // fails only if the group has exited
		// The children share the pipe, so none writes to the profile once it is closed.
		select {
		case <-closed:
		case <-time.After(patience):
		}
		_ = cmd.Wait() // reports the signal
	})
	select {
	case url := <-address:
		return url, nil
	case <-closed:
		return "", fmt.Errorf("firefox exited: %s", output.String())
	case <-ctx.Done():
		return "", fmt.Errorf("wait for firefox: %w", ctx.Err())
	}
}

// openFirefox returns an empty tab in a new Firefox. Of a tab's methods, those work that navigate,
// read, click and write.
func (l *lab) openFirefox() *tab {
	l.t.Helper()
	needs.Slow(l.t)
	x := &tab{t: l.t, lab: l, ctx: l.t.Context()}
	// Creating a profile takes several seconds of CPU time, while the other tests run.
	ctx, cancel := context.WithTimeout(x.ctx, 9*patience)
	defer cancel()
	url, err := startFirefox(ctx, l.t)
	x.must(err)
	conn, _, err := websocket.Dial(ctx, url, nil)
	x.must(err)
	conn.SetReadLimit(-1)
	l.t.Cleanup(func() {
		_ = conn.CloseNow() // a timeout may have closed it already
		x.quiet()
	})
	f := &firefox{conn: conn, logged: func(text string) { x.console = append(x.console, text) }}
	var tree struct{ Contexts []struct{ Context string } }
	x.must(f.call(ctx, "session.new", object{"capabilities": object{}}, nil))
	x.must(f.call(ctx, "session.subscribe", object{"events": []string{"log.entryAdded"}}, nil))
	x.must(f.call(ctx, "browsingContext.getTree", object{}, &tree))
	f.context = tree.Contexts[0].Context
	x.firefox = f
	x.must(f.call(ctx, "browsingContext.setViewport", object{"context": f.context, "viewport": object{"width": 1280, "height": 900}}, nil))
	x.must(f.navigate(ctx, l.url+"/login")) // starts a content process
	return x
}

// call sends a command and decodes its result. It handles the events that arrive first.
func (f *firefox) call(ctx context.Context, method string, params object, result any) error {
	f.lastID++
	if err := wsjson.Write(ctx, f.conn, object{"id": f.lastID, "method": method, "params": params}); err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	for {
		var m struct {
			ID            int
			Type, Message string
			Result        json.RawMessage
			Params        struct{ Level, Text string }
		}
		switch err := wsjson.Read(ctx, f.conn, &m); {
		case err != nil:
			return fmt.Errorf("%s: %w", method, err)
		case m.Type == "event" && m.Params.Level == "error":
			f.logged(m.Params.Text)
		case m.ID != f.lastID:
		case m.Type == "error":
			return fmt.Errorf("%s: %s", method, m.Message)
		case result == nil:
			return nil
		default:
			return json.Unmarshal(m.Result, result)
		}
	}
}

// navigate loads a URL and waits until it has loaded.
func (f *firefox) navigate(ctx context.Context, url string) error {
	return f.call(ctx, "browsingContext.navigate", object{"context": f.context, "url": url, "wait": "complete"}, nil)
}

// evaluate decodes the value of a JavaScript expression, or of the promise that it returns.
func (f *firefox) evaluate(ctx context.Context, expression string, value any) error {
	var got struct {
		Type             string
		Result           struct{ Value string }
		ExceptionDetails struct{ Text string }
	}
	expression = "Promise.resolve((" + expression + ")).then((v) => JSON.stringify(v ?? null))"
	if err := f.call(ctx, "script.evaluate", object{"expression": expression, "target": object{"context": f.context}, "awaitPromise": true}, &got); err != nil {
		return err
	}
	if got.Type != "success" {
		return errors.New(got.ExceptionDetails.Text)
	}
	return json.Unmarshal([]byte(got.Result.Value), value)
}

func (f *firefox) perform(ctx context.Context, device string, actions []object) error {
	return f.call(ctx, "input.performActions", object{"context": f.context, "actions": []object{{"type": device, "id": device, "actions": actions}}}, nil)
}

// click clicks with the mouse at a point of the viewport.
func (f *firefox) click(ctx context.Context, x, y float64) error {
	return f.perform(ctx, "pointer", []object{{"type": "pointerMove", "x": int(x), "y": int(y)}, {"type": "pointerDown", "button": 0}, {"type": "pointerUp", "button": 0}})
}

// write types text into the element that has the focus.
func (f *firefox) write(ctx context.Context, text string) error {
	var keys []object
	for _, r := range text {
		keys = append(keys, object{"type": "keyDown", "value": string(r)}, object{"type": "keyUp", "value": string(r)})
	}
	return f.perform(ctx, "key", keys)
}
