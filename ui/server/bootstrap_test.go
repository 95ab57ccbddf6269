//go:build linux

package server

import (
	"crypto/tls"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// The join line, with real curl and sh. The script's system paths are redirected to a temporary
// directory, and the binary is a script that prints how it was called.
func TestJoinLine(t *testing.T) {
	needs.Program(t, "curl", "curl")
	l := newLab(t)
	dir := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	const binary = "#!/bin/sh\n[ $1 = version ] || echo \"$* stdin=$(cat) env=$CVLAB_JOIN_TOKEN.\"\n"
	write("served", binary)
	write("sudo", "#!/bin/sh\nexec \"$@\"\n")

	web := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { l.srv.Handler().ServeHTTP(w, r) }))
	l.apply(&fsm.Update{Node: fsm.Node{ID: nodeA, Name: "gpu1", HTTP: web.Listener.Addr().String(), Mesh: "gpu1:8001"}})
	l.restart(func(o *Options) {
		o.NodeID = nodeA
		o.Bootstrap = &Bootstrap{Binary: filepath.Join(dir, "served"), Certificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return &tls.Certificate{Leaf: web.Certificate()}, nil
		}}
	})
	web.StartTLS()
	defer web.Close()

	var token api.NewToken
	if err := json.Unmarshal(l.ask("POST", "/api/tokens", tokenAdmin, `{"kind": "join"}`).Body.Bytes(), &token); err != nil {
		t.Fatal(err)
	}
	fetch, run, _ := strings.Cut(token.Install, " | ")
	shell := func(command, stdin string) (string, error) {
		cmd := exec.Command("sh", "-c", command)
		cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "TMPDIR=" + dir}
		cmd.Stdin = strings.NewReader(stdin)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	otherKey := regexp.MustCompile(`sha256//\S+`).ReplaceAllString(fetch, "sha256//"+strings.Repeat("A", 43)+"=")
	if out, err := shell(otherKey, ""); err == nil || strings.Contains(out, "#!/bin/sh") {
		t.Errorf("curl accepts a server with another key: %v\n%s", err, out)
	}
	script, err := shell(fetch, "")
	if err != nil || !strings.Contains(script, "\ntarget=/usr/local/bin/cvlab\n") {
		t.Fatalf("%s: %v\n%s", fetch, err, script)
	}
	target := filepath.Join(dir, "bin", "cvlab")
	script = strings.NewReplacer("/usr/local/bin/cvlab", target, "/usr/bin/cvlab", dir+"/packaged", "/run/systemd/system", dir).Replace(script)

	refused := func(command, want string) {
		t.Helper()
		out, err := shell(command, script)
		if left, _ := filepath.Glob(target + "*"); err == nil || !strings.Contains(out, want) || len(left) > 0 {
			t.Errorf("want a failure with %q, got %v and the files %v:\n%s", want, err, left, out)
		}
	}
	refused("sh", "CVLAB_JOIN_TOKEN is not set")
	refused("CVLAB_JOIN_TOKEN=cvj1_unknown_secret_check sh", "unknown, used up or expired")
	refused("CVLAB_JOIN_TOKEN=cvj1_id-root_secret_check sh", "unknown, used up or expired") // a user's token
	write("served", binary+"# changed\n")
	refused(run, "expected SHA-256 digest")
	write("served", binary)
	write("uname", "#!/bin/sh\necho riscv64\n")
	refused(run, "this machine is riscv64")
	if err := os.Remove(filepath.Join(dir, "uname")); err != nil {
		t.Fatal(err)
	}

	// The token is passed on standard input only. The second time, the binary is already installed.
	for _, first := range []string{"Downloading", "Using the installed"} {
		out, err := shell(run+" -s -- --server-only", script)
		want := "install --join gpu1:8001 --token-file /dev/stdin --server-only stdin=" + token.Token + " env=.\n"
		if err != nil || !strings.HasPrefix(out, first) || !strings.HasSuffix(out, want) {
			t.Errorf("error %v, output:\n%s", err, out)
		}
	}
	l.apply(&fsm.Admit{Node: fsm.Node{ID: "new", Name: "gpu2"}, Access: token.ID})
	if w := l.ask("GET", "/join/"+token.ID+"/cvlab", "", ""); w.Code != http.StatusNotFound {
		t.Errorf("a used token gets the status %d", w.Code)
	}
	if w := l.ask("GET", "/api/cluster/binary", tokenViewer, ""); w.Code != http.StatusOK || !strings.HasPrefix(w.Body.String(), "#!") {
		t.Errorf("a viewer downloads %d %q", w.Code, w.Body)
	}
}
