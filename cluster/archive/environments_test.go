//go:build full

package archive

import (
	"path"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
)

func TestBuiltEnvironmentsAreNotResults(t *testing.T) {
	const site = "lib/python3.12/site-packages/"
	venv := map[string]string{
		"pyvenv.cfg": "home = /usr/bin", "bin/activate": "#", "bin/tool": "#!", site + "lpips/alex.pth": string(noise(1, 1<<20)),
		site + "lpips/__pycache__/a.pyc": "code", site + "unfinished/core.so": "code",
		site + "lpips-1.dist-info/RECORD": "lpips/alex.pth,,\n../../../bin/tool,,\nlpips-1.dist-info/RECORD,,\n",
	}
	conda := map[string]string{"conda-meta/a.json": `{"files": ["bin/x", "ssl/cert.pem"]}`, "bin/x": "x", "ssl/cert.pem": "x"}
	for _, c := range []struct {
		name, root      string
		installed       map[string]string
		saved           string // always listed
		restored, whole bool
	}{
		{name: "venv", root: "tools", installed: venv, saved: "last.pt", restored: true},
		{name: "conda", root: "env", installed: conda, saved: "env2/bin/x", restored: true},
		{name: "pixi", root: ".pixi/envs/default", installed: conda, saved: ".pixi/.gitignore"},
		{name: "cache", root: "env", installed: conda, saved: "env/var/cache/fonts"},
		{name: "run directory", root: ".", installed: venv, saved: "lib/scores.json", restored: true},
		{name: "result inside", root: ".venv", installed: venv, saved: ".venv/scores.json", restored: true, whole: true},
		{name: "checkpoint in a package", root: ".venv", installed: venv, saved: ".venv/" + site + "lpips/last.pt", restored: true, whole: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			tr := newTraining(t, 2)
			a := tr.a
			b := tr.machines["b"]
			want := map[string]string{"log.txt": "1\n"}
			for name, text := range c.installed {
				a.write(t, path.Join(c.root, name), text)
				if c.whole {
					want[path.Join(c.root, name)] = text
				}
			}
			a.write(t, "log.txt", "1\n")
			a.write(t, c.saved, "[1]")
			if c.restored {
				want[c.saved] = "[1]"
			}
			tr.end(JobSucceeded)
			page, err := b.List(t.Context(), a.run, "", 100)
			must(t, err)
			files := slices.DeleteFunc(page.Files, func(f runs.File) bool { return f.Path == runs.Output || f.Path == "log.txt" })
			if len(files) != 1 || files[0].Path != c.saved || !slices.Equal(page.Environments, []string{c.root}) {
				t.Errorf("listed %v, and left out %q", files, page.Environments)
			}
			if size, err := a.Size(t.Context(), a.run); err != nil || size >= 1<<20 {
				t.Errorf("size %d, %v", size, err)
			}
			got, res, _ := tr.restored(t, b)
			wantFiles(t, "restored", got, want)
			if !res.Complete || (len(res.Environments) == 0) != c.whole {
				t.Errorf("%+v", res)
			}
		})
	}
}
