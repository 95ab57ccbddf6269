package resume

import (
	"archive/zip"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/node/internal/fixture"
)

func TestAtRisk(t *testing.T) {
	// A file is NAME:SPAN:KIND, oldest first. The hooks saw it saved with an optimizer (o), with
	// only weights (w), or not at all (-). Span 0 precedes the run.
	for _, c := range []struct{ files, crashed, paused, again string }{
		{"best.pt:1:o last.pt:2:o", "best.pt last.pt", "best.pt", "last.pt"},
		{"best_acc.pt:1:w best_f1.pt:2:w", "best_acc.pt best_f1.pt", "best_acc.pt best_f1.pt", ""},
		{"e1.pt:1:o e2.pt:2:o e3.pt:3:o", "e3.pt", "", "e3.pt"},
		{"rank0.pt:1:o rank1.pt:1:o", "rank0.pt rank1.pt", "", "rank0.pt rank1.pt"},
		{"G.pth:1:w D.pth:1:w optim.pth:1:o", "D.pth G.pth optim.pth", "D.pth G.pth", "optim.pth"},
		{"model.pt:1:o last.pt:2:o", "last.pt model.pt", "model.pt", "last.pt"},
		{"checkpoint.pt:2:w last.pt:2:o", "checkpoint.pt last.pt", "checkpoint.pt", "last.pt"},
		{"teacher.pt:0:- log.txt:1:- last.pt:1:-", "last.pt", "", "last.pt"},
		{"seed1.pt:1:o seed2.pt:2:-", "seed1.pt seed2.pt", "seed2.pt", "seed1.pt"},
		{"best_top1.pt:1:w best_top5.pt:2:w", "best_top1.pt best_top5.pt", "best_top1.pt best_top5.pt", ""},
		{"best_1.pt:1:w best_2.pt:2:w", "best_1.pt best_2.pt", "best_1.pt best_2.pt", ""},
		{"fold1.pt:1:w fold2.pt:2:w", "fold1.pt fold2.pt", "fold1.pt fold2.pt", ""},
		{"resnet_epoch100/model.pt:1:o", "resnet_epoch100/model.pt", "", "resnet_epoch100/model.pt"},
		{"epoch100/last.pt:1:o", "epoch100/last.pt", "", "epoch100/last.pt"},
		{"params.npz:1:-", "params.npz", "", ""},
		{"checkpoint-5/optimizer.pt:1:o", "", "", ""},
	} {
		dir := t.TempDir() + "/out"
		facts := &Facts{}
		for file := range strings.FieldsSeq(c.files) {
			parts := strings.Split(file, ":")
			name := filepath.Join(dir, parts[0])
			fixture.WriteFiles(t, dir, map[string]string{parts[0]: file})
			fixture.Must(t, os.Chtimes(name, time.Time{}, time.Unix(int64(parts[1][0]-'0'), 0)))
			facts.add(Fact{Kind: kindOutput, Dir: filepath.Dir(name)})
			if parts[2] != "-" {
				digest := fmt.Sprintf("%x", sha256.Sum256([]byte(file)))
				facts.add(Fact{Kind: kindSaved, Digest: digest, Size: int64(len(file)), Span: parts[1], Optimizer: parts[2] == "o"})
			}
		}
		found := Find(facts, "/run", nil)
		want := func(paused bool, want string) []File {
			t.Helper()
			copies := found.AtRisk(facts, Risk{Period: Period{time.Unix(1, 0), time.Unix(9, 0)}, Resumes: true, Paused: paused})
			files := slices.Concat(copies.Needed, copies.Extra)
			var names []string
			for _, f := range files {
				names = append(names, strings.TrimPrefix(f.Path, dir+"/"))
			}
			if slices.Sort(names); strings.Join(names, " ") != want {
				t.Errorf("%s: copies %v, want %s", c.files, names, want)
			}
			return files
		}
		want(true, c.paused)
		for _, f := range want(false, c.crashed) {
			facts.AddBackup(Backup{Original: f.Path, Modified: f.Modified(), Attempt: 2})
		}
		facts = factsOf(string(facts.Carry(found)))
		want(false, c.again)
	}
}

// Before a start-over, every file is copied or named, and the limits hold for all attempts
// together.
func TestAtRiskAccountsForEveryFile(t *testing.T) {
	dir := t.TempDir()
	files := map[string]string{"params.npz": "x", "features.npz": "x", "checkpoint-5/model.pt": "x"}
	for i := range 2 * maxExtra {
		files[fmt.Sprintf("model_%d.pkl", i)] = "x"
	}
	fixture.WriteFiles(t, dir, files)
	fixture.Must(t, os.Truncate(dir+"/features.npz", maxExtraBytes+1))
	fixture.Must(t, os.Chtimes(dir+"/params.npz", time.Time{}, time.Unix(1, 0)))
	risk := Risk{To: time.Now().Add(time.Hour)}
	Search{Period: risk.Period, Declared: []string{dir}}.Each(func(f File) { risk.Found = append(risk.Found, f) }, func() bool { return false })
	facts := &Facts{}
	found := Find(facts, "/run", nil)
	c := found.AtRisk(facts, risk)
	if len(c.Needed) != 1 || len(c.Extra) != maxExtra || len(c.Left) != len(files)-1-maxExtra {
		t.Fatalf("%d needed, %d extra, %d left", len(c.Needed), len(c.Extra), len(c.Left))
	}
	if !slices.ContainsFunc(c.Extra, func(f File) bool { return f.Path == dir+"/params.npz" }) {
		t.Error("the series has displaced an older file")
	}
	for _, f := range slices.Concat(c.Needed, c.Extra) {
		facts.AddBackup(Backup{Original: f.Path, Modified: f.Modified(), Attempt: 2})
	}
	if again := found.AtRisk(facts, risk); len(again.Needed)+len(again.Extra) > 0 || len(again.Left) != len(c.Left) {
		t.Errorf("the next attempt copies %v and %v", again.Needed, again.Extra)
	}
}

func zipOf(t *testing.T, names ...string) string {
	var content strings.Builder
	w := zip.NewWriter(&content)
	for _, name := range names {
		_, err := w.Create(name)
		fixture.Must(t, err)
	}
	fixture.Must(t, w.Close())
	return content.String()
}

func TestAnExportWithTheNameOfASaveIsCopied(t *testing.T) {
	own, dir := t.TempDir(), t.TempDir()
	fixture.WriteFiles(t, own, map[string]string{"model.pt": "x"})
	fixture.WriteFiles(t, dir, map[string]string{
		"export/model.pt": zipOf(t, "model/data.pkl", "model/constants.pkl"),
		"other/model.pt":  zipOf(t, "model/data.pkl"),
	})
	facts := &Facts{}
	facts.add(Fact{Kind: kindSaved, Digest: fmt.Sprintf("%x", sha256.Sum256([]byte("x"))), Size: 1})
	risk := Risk{To: time.Now().Add(time.Hour)}
	Search{Period: risk.Period, Declared: []string{dir}}.Each(func(f File) { risk.Found = append(risk.Found, f) }, func() bool { return false })
	c := Find(facts, own, []File{{Path: own + "/model.pt", Real: own + "/model.pt"}}).AtRisk(facts, risk)
	if all := slices.Concat(c.Needed, c.Extra); len(all) != 1 || all[0].Path != dir+"/export/model.pt" {
		t.Errorf("copies %v", all)
	}
}
