package submit

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/spec"
)

func TestConfigFilesAsEditorsSaveThem(t *testing.T) {
	t.Setenv("LC_ALL", "C")
	dir := t.TempDir()
	for _, c := range []struct{ name, data, text, said string }{
		{"a.yaml", "lr: 1\n", "lr: 1\n", ""},
		{"powershell.yaml", "\xff\xfel\x00r\x00:\x00 \x001\x00\n\x00", "lr: 1\n", ""},
		{"korean.yaml", "lr: 1\nproject: \xbe\xf3\xb1\xbc\xc0\xce\xbd\xc4\n", "", "korean.yaml, line 2: the text is not valid UTF-8; save the file as UTF-8"},
		{"unmarked.yaml", "l\x00r\x00:\x00 \x001\x00\n\x00", "", "unmarked.yaml, line 1: the text is not valid UTF-8"},
		{"notepad.yaml", "\ufefflr: 1\n", "lr: 1\n", ""},
		{"empty.yaml", "\ufeff \n", "", "empty.yaml is empty"},
		{"job.sh", "echo", "", "cvlab run -- bash "},
		{"train.py", "print()", "", "cvlab run -- python "},
		{"job", "#!/usr/bin/env -S python3 -u\nprint()\n", "", "cvlab run -- python3 "},
	} {
		file := filepath.Join(dir, c.name)
		if err := os.WriteFile(file, []byte(c.data), 0o644); err != nil {
			t.Fatal(err)
		}
		var said bytes.Buffer
		ios := &term.IO{Stderr: &said}
		text, err := readConfig(ios, file)
		if err != nil {
			said.WriteString(err.Error())
		}
		if text != c.text || !strings.Contains(said.String(), c.said) || (c.said == "" && said.Len() > 0) {
			t.Errorf("%s: %q, said %q; want %q, %q", c.name, text, said.String(), c.text, c.said)
		}
	}
}

func TestDurationsAreSpelledAsInConfigs(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"12h": 12 * time.Hour, "1d12h": 36 * time.Hour, "90 minutes": 90 * time.Minute, "1-00:00:00": 24 * time.Hour, "500ms": time.Second / 2, "3600": time.Hour, "2시간 30분": 150 * time.Minute,
	} {
		var d spec.Duration
		if err := d.Set(text); err != nil || time.Duration(d) != want {
			t.Errorf("%s: %v, %v; want %v", text, time.Duration(d), err, want)
		}
	}
	for _, text := range []string{"", "12:00", "1h1d", "soon", "5 5"} {
		if d := new(spec.Duration); d.Set(text) == nil {
			t.Errorf("%q was taken for %v", text, time.Duration(*d))
		}
	}
}
