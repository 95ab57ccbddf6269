//go:build full

package main

import (
	"bytes"
	"strings"
	"testing"
)

// The manual is embedded in the binary and can be read without a node or a network.
func TestHelpPrintsTheManual(t *testing.T) {
	t.Setenv("LC_ALL", "C.UTF-8")
	ask := func(args ...string) (int, string) {
		var out, problems bytes.Buffer
		code := run(append([]string{"help"}, args...), strings.NewReader(""), &out, &problems)
		return code, out.String() + problems.String()
	}
	for _, at := range []struct {
		args string
		code int
		want string
	}{
		{"", 0, "  troubleshooting"},
		{"", 0, "Submit and follow runs:"},
		{"network", 0, "8001/tcp"},
		{"cluster#firewall", 0, "ufw allow"},
		{"cluster#nothing", exitUsage, "has no heading #nothing"},
		{"run", 0, "--gpus"},
		{"cluster raise", 0, "  cvlab cluster raise"},
		{"token create", 0, "--join"},
		{"firewall", 0, "ufw allow"},
		{"nonsense", exitUsage, "List them with: cvlab help"},
	} {
		if code, text := ask(strings.Fields(at.args)...); code != at.code || !strings.Contains(text, at.want) {
			t.Errorf("cvlab help %s: exit code %d, want %d and %q in\n%s", at.args, code, at.code, at.want, text)
		}
	}
	if _, text := ask("cluster#upgrade"); strings.Contains(text, "ufw") {
		t.Errorf("one part of a page has others, too:\n%s", text)
	}
	t.Setenv("LC_ALL", "ko_KR.UTF-8")
	if _, text := ask("cluster#network"); !strings.Contains(text, "방화벽") {
		t.Errorf("on a Korean terminal:\n%s", text)
	}
}
