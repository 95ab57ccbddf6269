package sshconfig

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const (
	first  = beginMark + "\nfirst\n" + endMark + "\n"
	second = beginMark + "\nsecond\n" + endMark + "\n"
)

func TestReplace(t *testing.T) {
	crlf := func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") }
	for _, c := range []struct{ name, text, section, want string }{
		{"empty", "", first, first},
		{"no final newline", "Host a", first, first + "Host a"},
		{"in place", "User x\n" + first + "Host a\n", second, "User x\n" + second + "Host a\n"},
		{"remove", "User x\n" + first + "Host a\n", "", "User x\nHost a\n"},
		{"Windows", "\uFEFFHost a\r\n", first, "\uFEFF" + crlf(first) + "Host a\r\n"},
		{"Windows again", "\uFEFF" + crlf(first), second, "\uFEFF" + crlf(second)},
	} {
		if got, err := replace(c.text, c.section); err != nil || got != c.want {
			t.Errorf("%s: got %q, %v; want %q", c.name, got, err, c.want)
		}
	}
	for _, text := range []string{beginMark + "\nHost a\n", endMark + "\n" + beginMark + "\n", first + second, "H\x00o\x00"} {
		if got, err := replace(text, first); err == nil {
			t.Errorf("%q became %q, want an error", text, got)
		}
	}
}

func TestUpdate(t *testing.T) {
	dir := t.TempDir()
	link, target := filepath.Join(dir, "config"), filepath.Join(dir, "dotfile")
	must(t, os.WriteFile(target, []byte("Host a\n"), 0o600))
	must(t, os.Chmod(target, 0o640))
	must(t, os.Symlink(target, link))
	for _, want := range []bool{true, false} {
		if changed, err := Update(link, first); err != nil || changed != want {
			t.Errorf("changed = %t, %v; want %t", changed, err, want)
		}
	}
	text, err := os.ReadFile(target)
	must(t, err)
	info, err := os.Stat(target)
	must(t, err)
	if string(text) != first+"Host a\n" || info.Mode() != 0o640 {
		t.Errorf("the link's target has mode %v and %q", info.Mode(), text)
	}
	must(t, os.Chmod(target, 0o400))
	if _, err := Update(link, second); err == nil {
		t.Error("replaced a read-only file")
	}

	fresh := filepath.Join(dir, ".ssh", "config")
	if changed, err := Update(fresh, ""); err != nil || changed {
		t.Errorf("removing from a missing file: changed = %t, %v", changed, err)
	}
	_, err = Update(fresh, first)
	must(t, err)
	if info, err := os.Stat(fresh); err != nil || info.Mode() != 0o600 {
		t.Errorf("a new file: %v, %v", info, err)
	}
}

func TestProxyCommandQuoting(t *testing.T) {
	for _, c := range []struct{ goos, program, want string }{
		{"linux", "/usr/bin/cvlab", `/usr/bin/cvlab ssh-proxy '%h'`},
		{"darwin", "/Users/Kim O'Neil/100%/cvlab", `'/Users/Kim O'\''Neil/100%%/cvlab' ssh-proxy '%h'`},
		{"windows", `C:\Program Files\cvlab.exe`, `"C:\Program Files\cvlab.exe" ssh-proxy "%h"`},
	} {
		got, err := Section(c.goos, []string{c.program, "ssh-proxy"}, nil)
		if err != nil || !strings.Contains(got, "ProxyCommand "+c.want+"\n") {
			t.Errorf("%s: want %s, got %v:\n%s", c.goos, c.want, err, got)
		}
	}
	if _, err := Section("linux", []string{"/a\nHost *"}, nil); err == nil {
		t.Error("accepted a path with a newline")
	}
}

// The section wins for its own hosts, and changes nothing for the user's.
func TestOpenSSHReadsTheSection(t *testing.T) {
	ssh := needs.Program(t, "ssh", "openssh-client")
	path := filepath.Join(t.TempDir(), "config")
	must(t, os.WriteFile(path, []byte("Port 2222\nHost *\n  HostName %h.example\n  ProxyJump gate.example\n"), 0o600))
	resolve := func(host string) string {
		out, err := exec.CommandContext(t.Context(), ssh, "-G", "-F", path, host).Output()
		must(t, err)
		return string(out)
	}
	before := map[string]string{}
	for _, host := range []string{"gpu1.cvlab", "cvlab-1", "10.0.0.1"} {
		before[host] = resolve(host)
	}
	section, err := Section("linux", []string{"/bin/cvlab", "ssh-proxy"}, []string{DefaultHost})
	must(t, err)
	_, err = Update(path, section)
	must(t, err)
	for host, want := range before {
		if got := resolve(host); got != want {
			t.Errorf("the options of %s changed to:\n%s", host, got)
		}
	}
	for _, host := range []string{DefaultHost, "17.cvlab", "9-rank1.cvlab"} {
		if got := resolve(host); !strings.Contains(got, "proxycommand /bin/cvlab ") || !strings.Contains(got, "hostname "+host+"\n") {
			t.Errorf("%s does not use the proxy:\n%s", host, got)
		}
	}
}

func TestHostNames(t *testing.T) {
	if id, rank, ok := Experiment("17-rank2.cvlab"); id != 17 || rank != 2 || !ok {
		t.Errorf("got experiment %d, rank %d, %t", id, rank, ok)
	}
	for _, host := range []string{"0.cvlab", "17", DefaultHost, "99999999999999999999.cvlab"} {
		if _, _, ok := Experiment(host); ok {
			t.Errorf("%s is an experiment", host)
		}
	}
	for name, want := range map[string]string{"Big": "big.cvlab", "big.cvlab": "big.cvlab", "17": "", "a b": "", "*": ""} {
		if got, ok := Name(name); ok != (want != "") || (ok && got != want) {
			t.Errorf("Name(%q) = %q, %t; want %q", name, got, ok, want)
		}
	}
}
