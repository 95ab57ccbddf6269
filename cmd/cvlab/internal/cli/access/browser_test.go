package access

import (
	"strings"
	"testing"
)

func TestBrowserCommand(t *testing.T) {
	for _, c := range []struct {
		system string
		env    map[string]string
		want   string
	}{
		{"linux", nil, ""},
		{"linux", map[string]string{"DISPLAY": ":0"}, "xdg-open"},
		{"linux", map[string]string{"DISPLAY": "localhost:10", "SSH_CONNECTION": "x"}, ""},
		{"linux", map[string]string{"BROWSER": "a-browser --new-tab", "SSH_CONNECTION": "x"}, "a-browser|--new-tab"},
		{"darwin", nil, "open"},
	} {
		if got := strings.Join(browserCommand(c.system, func(name string) string { return c.env[name] }), "|"); got != c.want {
			t.Errorf("%s with %v: got %q, want %q", c.system, c.env, got, c.want)
		}
	}
}
