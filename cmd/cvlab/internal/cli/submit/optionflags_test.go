package submit

import "testing"

func TestSplitSource(t *testing.T) {
	for text, want := range map[string][3]string{
		"m.pt=17/checkpoints/a.pt":  {"m.pt=", "17", "/checkpoints/a.pt"},
		"m.pt=baseline:best":        {"m.pt=", "baseline", ":best"},
		"m.pt=sweep:lr=1:best":      {"m.pt=sweep:", "lr=1", ":best"},
		"m.pt=sweep:grid/last.ckpt": {"m.pt=sweep:", "grid", "/last.ckpt"},
		"m.pt=name:2024/a:best":     {"m.pt=", "name:2024", "/a:best"},
		"m.pt=baseline":             {"m.pt=baseline", "", ""},
		"m.pt":                      {"m.pt", "", ""},
	} {
		if before, run, after := splitSource(text); [3]string{before, run, after} != want {
			t.Errorf("%s: got %q, %q, %q; want %q", text, before, run, after, want)
		}
	}
}
