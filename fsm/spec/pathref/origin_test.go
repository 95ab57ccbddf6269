package pathref_test

import (
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
)

func TestOnlyPathsOfShippedCodeAreRelocated(t *testing.T) {
	var files [][2]string
	for name, link := range (pathref.Origin{Roots: []string{"/home/ana/p"}, Home: "/home/ana", Start: "tools"}).Links() {
		files = append(files, [2]string{name, link})
	}
	for _, name := range []string{"train.py", "my 실험/a.py", "conf/a.yaml", "data/get.sh", "out/log.csv", "results/.cvlab-empty"} {
		files = append(files, [2]string{name, ""})
	}
	o := pathref.ReadOrigin(files, func(f [2]string) (string, string) { return f[0], f[1] })
	if o.Start != "tools" {
		t.Errorf("start = %q", o.Start)
	}
	for text, want := range map[string]string{
		"/home/ana/p/train.py":                       "/c/train.py",
		"/home/ana/p/my 실험/a.py":                     "/c/my 실험/a.py",
		"cd /home/ana/p && python ~/p/train.py":      "cd /c && python /c/train.py",
		`--config="$HOME/p/conf/$n.yaml"`:            `--config="/c/conf/$n.yaml"`,
		"/home/ana/p/conf:/home/ana/p":               "/c/conf:/c",
		"base: /home/ana/p/tools/../conf/a.yaml\r\n": "base: /c/tools/../conf/a.yaml\r\n",
	} {
		if got, _ := o.Relocate("", text, "/c"); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
	for _, text := range []string{
		"/home/ana/p2/train.py", "/home/ana/p 2/train.py", "/mnt/home/ana/p/train.py", "/home/ana/p/../q/train.py", "/home/ana/p/new.py",
		"/home/ana/p/data", "/home/ana/p/out", "/home/ana/p/results", "echo >> /home/ana/p/out/log.csv", "--save-dir=/home/ana/p/conf",
	} {
		if got, _ := o.Relocate("", text, "/c"); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestSpellings(t *testing.T) {
	o := pathref.ReadOrigin([]string{codepath.OriginDir + "/start"}, func(name string) (string, string) { return name, "/tools" })
	for name, want := range map[string][]string{
		"out/a.pt":    {"out/a.pt", "code/tools/out/a.pt", "code/out/a.pt"},
		"../out/a.pt": {"code/out/a.pt"},
		"../../../a":  {},
	} {
		if got := o.Spellings(name); !slices.Equal(got, want) {
			t.Errorf("Spellings(%q) = %q, want %q", name, got, want)
		}
	}
}
