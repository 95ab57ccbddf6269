//go:build full

package browser

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// openNode opens a page of a real node, signed in as its administrator.
func openNode(l *lab, m *nodetest.Node, path string) *tab {
	l.t.Helper()
	x := l.open("/help")
	running, err := datadir.ReadRunning(m.DataDir())
	x.must(err)
	token, err := datadir.ReadToken(m.DataDir())
	x.must(err)
	x.goToPlain("/healthz") // the fake lab's UI must not see the other cookie
	l.url = running.HTTP
	cookie := signIn(l.t, l.url, token)
	x.do(func(ctx context.Context) error {
		_, err := chromedp.Call(ctx, network.SetCookie, network.SetCookieParams{Name: cookie.Name, Value: cookie.Value, URL: l.url})
		return err
	})
	x.goTo(path)
	return x
}

// ship uploads a directory with one script, as cvlab run --code does.
func ship(t *testing.T, m *nodetest.Node, name, script string) string {
	t.Helper()
	return shipAs(t, m.Client(), name, script)
}

func shipAs(t *testing.T, c *client.Client, name, script string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(script), 0o644); err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256([]byte(script))
	code := api.CodeSnapshot{Commit: "4f2c81d0", Branch: "main", Files: []api.CodeFile{{Path: name, Size: int64(len(script)), SHA256: hex.EncodeToString(sum[:])}}}
	shipped, err := c.ShipCode(t.Context(), code, func(api.CodeFile) (*os.File, error) { return os.Open(path) })
	if err != nil {
		t.Fatal(err)
	}
	return shipped.Digest
}

// One experiment of a sweep submitted with cvlab run --code . --env … -- CMD is cloned with a
// different value and a longer command. The clone actually runs.
func TestCloneRunsTheShippedCode(t *testing.T) {
	l := newLab(t)
	m := nodetest.Start(t, 1).Nodes[0]
	_, err := m.Client().Add(t.Context(), api.AddRequest{
		Command: []string{"sh", "train.sh", "{lr}", "--api-key", "s3cret-of-ana"}, Set: []string{"lr=[0.1, 0.01]"}, Env: map[string]string{"MODE": "fast"}, Priority: "high",
		Code: ship(t, m, "train.sh", `echo "lr $1, mode $MODE, key of ${#3} letters, more: $4"`+"\n"),
	})
	if err != nil {
		t.Fatal(err)
	}
	m.WaitStatus(2, fsm.Completed)

	x := openNode(l, m, "/runs/2")
	x.read("sh train.sh 0.01 --api-key hidden_value", ".overview .submission")
	x.click("a[href='/execute?from=2']")
	x.read("lr: 0.01", ".cm-content")
	x.read("1 file, 1 KiB, commit 4f2c81d on main", ".origin")
	x.read("MODE", ".origin")
	x.read("sh train.sh 0.01 --api-key hidden_value", ".plan .command")
	x.picture("clone-real")
	x.press("Ctrl+Enter")
	x.read("#3 queued", ".toasts")
	if e := m.WaitStatus(3, fsm.Completed); e.Priority != fsm.High || m.Output(3) != "lr 0.01, mode fast, key of 13 letters, more: \n" {
		t.Errorf("the clone had priority %s and printed %q", e.Priority, m.Output(3))
	}

	x.walk("/execute?from=3&set=lr%3D0.003")
	x.read("sh train.sh 0.003", ".plan .command")
	x.click(".plan button", "Edit")
	x.write(", again")
	x.read(" again", ".plan .command")
	x.click(".submit .main")
	x.click(".bar-top a", "#4")
	x.until(`location.pathname === "/runs/4"`)
	m.WaitStatus(4, fsm.Completed)
	if got := m.Output(4); got != "lr 0.003, mode fast, key of 13 letters, more: again\n" {
		t.Errorf("the clone of the clone printed %q", got)
	}

	// The run's page shows what the program has parsed. For argparse, bool("False") is true.
	_, err = m.Client().Add(t.Context(), api.AddRequest{
		Command: []string{needs.Python(t, "argparse"), "train.py", "--amp", "False"},
		Code:    ship(t, m, "train.py", "import argparse\np = argparse.ArgumentParser()\np.add_argument('--amp', type=bool)\np.add_argument('--lr', default=0.5)\np.parse_args()\n"),
	})
	x.must(err)
	m.WaitStatus(5, fsm.Completed)
	x.walk("/runs/5")
	x.read("amp was submitted as False, but the program received true", ".received")
	x.click(".received summary")
	x.read("lr 0.5", ".received details")
	x.picture("received")
	x.walk("/execute?from=5&set=lr%3D0.003")
	x.read("train.py --lr 0.003 --amp False", ".plan .command")
}
