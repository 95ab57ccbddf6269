package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/clitest"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api/client"
)

// here writes what a running node leaves in its data directory.
func here(write func(file, text string) string, dir, url, token string) string {
	write(dir+"/token", token+"\n")
	return filepath.Dir(write(dir+"/node.json", `{"pid": 1, "http": "`+url+`"}`))
}

func TestWhoIsAsked(t *testing.T) {
	const node = "http://127.0.0.1:8123"
	for _, c := range []struct {
		name                  string
		server, data          string // flags
		envServer, envToken   string
		envData               bool
		settings, login       string
		running               bool
		url, token, pinned    string
		unreachable, dataFlag bool
	}{
		{name: "nothing", url: "http://127.0.0.1:8000"},
		{name: "environment", envServer: "http://gpu1:8000", envToken: "et", url: "http://gpu1:8000", token: "et"},
		{name: "flag over environment", server: "http://gpu2:8000", envServer: "http://gpu1:8000", envToken: "et", url: "http://gpu2:8000", token: "et"},
		{name: "settings", settings: "server_url: http://s:1\ntoken: st\n", url: "http://s:1", token: "st"},
		{name: "environment over settings", envServer: "http://gpu1:8000", settings: "server_url: http://s:1\ntoken: st\n", url: "http://gpu1:8000", token: "st"},
		{name: "environment's token over the settings'", envToken: "et", settings: "server_url: http://s:1\ntoken: st\n", url: "http://s:1", token: "et"},
		{name: "login", login: "server_url: https://l:8000\nfingerprint: abc\ntoken: lt\n", url: "https://l:8000", token: "lt", pinned: "abc"},
		{name: "settings over login", settings: "server_url: http://s:1\n", login: "server_url: https://l:8000\nfingerprint: abc\ntoken: lt\n", url: "http://s:1"},
		{name: "login's key and token go with its server however it is named", envServer: "http://l:8000", login: "server_url: https://l:8000\nfingerprint: abc\ntoken: lt\n", url: "http://l:8000", token: "lt", pinned: "abc"},
		{name: "login's token goes to no other server", server: "https://other:8000", login: "server_url: https://l:8000\nfingerprint: abc\ntoken: lt\n", url: "https://other:8000"},
		{name: "own node", running: true, url: node, token: "nt"},
		{name: "own node by another name", running: true, server: "http://localhost:8123", url: "http://localhost:8123", token: "nt"},
		{name: "own node's token goes to no other server", running: true, server: "http://other:8000", url: "http://other:8000"},
		{name: "environment's token over the node's", running: true, envToken: "et", url: node, token: "et"},
		{name: "login over own node", running: true, login: "server_url: https://l:8000\ntoken: lt\n", url: "https://l:8000", token: "lt"},
		{name: "settings over own node", running: true, settings: "server_url: http://s:1\ntoken: st\n", url: "http://s:1", token: "st"},
		{name: "named directory", running: true, dataFlag: true, envServer: "http://gpu1:8000", url: node, token: "nt"},
		{name: "directory in the environment", running: true, envData: true, login: "server_url: https://l:8000\ntoken: lt\n", url: node, token: "nt"},
		{name: "named directory without a node", dataFlag: true, unreachable: true},
		{name: "directory in the environment without a node", envData: true, unreachable: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			write := clitest.AtHome(t)
			dir := filepath.Dir(write(".local/share/cvlab/x", ""))
			if os.Geteuid() == 0 { // root's default directory is the machine's; point the settings at ours
				c.settings += "data_dir: " + dir + "\n"
			}
			if c.running {
				here(write, ".local/share/cvlab", node, "nt")
			}
			if c.settings != "" {
				write(".config/cvlab/cvlab.yaml", c.settings)
			}
			if c.login != "" {
				write(".config/cvlab/config.yaml", c.login)
			}
			t.Setenv("CVLAB_SERVER_URL", c.envServer)
			t.Setenv("CVLAB_TOKEN", c.envToken)
			if c.envData {
				t.Setenv("CVLAB_DATA_DIR", dir)
			}
			env := &Env{IO: &term.IO{}, Server: c.server}
			if c.dataFlag {
				env.Data = dir
			}
			if !c.running && os.Geteuid() == 0 && c.url == "http://127.0.0.1:8000" {
				c.unreachable = true // data_dir, above, names a directory
			}
			o, err := env.ClientOptions()
			if c.unreachable {
				if ExitCode(err) != exitcode.Unreachable || !strings.Contains(err.Error(), "cvlab up") {
					t.Errorf("got %v, want exit code %d and what to do", err, exitcode.Unreachable)
				}
				return
			}
			if err != nil || o.URL != c.url || o.Token != c.token || o.Fingerprint != c.pinned {
				t.Errorf("got %q token %q key %q (%v), want %q %q %q", o.URL, o.Token, o.Fingerprint, err, c.url, c.token, c.pinned)
			}
			if _, err := client.New(o); err != nil {
				t.Errorf("no client: %v", err)
			}
		})
	}
}

func TestDataDir(t *testing.T) {
	clitest.AtHome(t)
	env := &Env{IO: &term.IO{}}
	want := filepath.Join(os.Getenv("XDG_DATA_HOME"), "cvlab")
	if os.Geteuid() == 0 {
		want = "/var/lib/cvlab"
	}
	if dir, named := env.DataDir(config.Settings{}); dir != want || named {
		t.Errorf("nothing named gives %q, %v; want %q", dir, named, want)
	}
	if dir, named := env.DataDir(config.Settings{DataDir: "/s"}); dir != "/s" || !named {
		t.Errorf("settings give %q, %v", dir, named)
	}
	t.Setenv("CVLAB_DATA_DIR", "/e")
	if dir, _ := env.DataDir(config.Settings{DataDir: "/s"}); dir != "/e" {
		t.Errorf("environment gives %q", dir)
	}
	env.Data = "/f"
	if dir, _ := env.DataDir(config.Settings{DataDir: "/s"}); dir != "/f" {
		t.Errorf("flag gives %q", dir)
	}
}

func TestHostPort(t *testing.T) {
	for in, want := range map[string]string{
		"gpu1": "gpu1:8000", "GPU1:9000": "gpu1:9000", "http://gpu1": "gpu1:80", "https://gpu1/": "gpu1:443",
		"https://gpu1:8000/x": "gpu1:8000", "localhost": "127.0.0.1:8000", "http://[::1]:8000": "127.0.0.1:8000", "10.0.0.7:8000": "10.0.0.7:8000",
	} {
		if got, err := HostPort(in); err != nil || got != want {
			t.Errorf("hostPort(%q) = %q, %v; want %q", in, got, err, want)
		}
	}
	for _, bad := range []string{"", "ftp://x", "http://", "a b"} {
		if got, err := HostPort(bad); err == nil || ExitCode(err) != exitcode.Usage {
			t.Errorf("hostPort(%q) = %q, %v; want a usage error", bad, got, err)
		}
	}
}
