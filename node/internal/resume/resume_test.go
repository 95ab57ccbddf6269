package resume

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

func factsOf(lines ...string) *Facts {
	text, f := strings.Join(lines, "\n")+"\n", &Facts{}
	f.Read(strings.NewReader(text), int64(len(text)))
	return f
}

// restored creates files, oldest first. One whose name contains "torn" is the start of an archive.
func restored(t *testing.T, names string) (files []File) {
	dir := t.TempDir()
	for i, name := range strings.Fields(names) {
		content, local := "state", filepath.Join(dir, name)
		if strings.Contains(name, "torn") {
			content = "PK\x03\x04" + strings.Repeat("x", 100)
		}
		fixture.WriteFiles(t, dir, map[string]string{name: content})
		fixture.Must(t, os.Chtimes(local, time.Time{}, time.Unix(int64(i), 0)))
		files = append(files, File{Path: "/run/" + name, Real: local})
	}
	return files
}

func TestNewest(t *testing.T) {
	for _, c := range []struct{ files, glob, want string }{
		{"epoch9.pt epoch10.pt log.txt", "", "epoch10.pt"},
		{"last.pt best.pt", "", "last.pt"},
		{"1.ckpt torn.ckpt", "", "1.ckpt"},
		{"out/checkpoint-5/optimizer.pt out/checkpoint-5/model.safetensors", "", "out/checkpoint-5"},
		{"notes.md", "", ""},
		{"a/g1.h5 a/g2.h5 a/d2.h5", "g*.h5", "a/g2.h5"},
		{"a/b/c/x.bin d/x.bin", "a/**/*.bin", "a/b/c/x.bin"},
		{"step_1/w step_2/w", "step_*", "step_2"},
		{"step_1/w.pt step_2/torn.pt", "step_*", "step_1"},
		{"last.pt", "run", "/run"},
		{"last.pt", "*.ckpt", ""},
	} {
		if got := Find(&Facts{}, "/run", restored(t, c.files)).Newest(c.glob); strings.TrimPrefix(got, "/run/") != c.want {
			t.Errorf("%q among %s = %q, want %q", c.glob, c.files, got, c.want)
		}
	}
}

func TestJudge(t *testing.T) {
	const (
		applied   = `{"kind": "applied"}`
		own       = `{"kind": "step", "origin": "own"}`
		fresh     = `{"kind": "step"}`
		weights   = `{"kind": "step", "weights": true}`
		foreign   = `{"kind": "step", "origin": "foreign"}`
		fineTuned = `{"kind": "step", "origin": "foreign", "earlier": true}`
		saved     = `{"kind": "saved", "present": true, "earlier": true}`
	)
	continued, again := Progress{Verdict: fsm.VerdictResumed}, Progress{Verdict: fsm.VerdictStartedOver, Evidence: message.Plain("epoch 1")}
	for name, c := range map[string]struct {
		facts    []string
		progress Progress
		want     string
	}{
		"both proofs":                  {[]string{own}, continued, "resumed"},
		"no progress yet":              {[]string{own}, Progress{}, ""},
		"another language":             {nil, continued, "resumed"},
		"no step yet":                  {[]string{fineTuned}, continued, ""},
		"one of two optimizers":        {[]string{own, weights}, continued, "caveat"},
		"only weights":                 {[]string{saved, weights}, continued, "caveat"},
		"the pretrained optimizer":     {[]string{fineTuned, foreign}, continued, "caveat"},
		"nothing loaded":               {[]string{saved, fresh}, Progress{}, string(fsm.VerdictStartedOver)},
		"added, but another file":      {[]string{applied, foreign}, continued, "rejected"},
		"added, but counts from zero":  {[]string{applied, own}, again, "rejected"},
		"added, but runs longer":       {[]string{applied, own}, Progress{Longer: true, Evidence: again.Evidence}, "rejected"},
		"added, and a later fold uses": {[]string{applied, own, `{"kind": "restored", "origin": "own", "later": true}`}, continued, "rejected"},
	} {
		found := factsOf(c.facts...).Judge(&fsm.Attempt{Addition: &fsm.Addition{Automatic: true}}, c.progress)
		got := string(found.Verdict)
		if !found.Rejected.IsZero() {
			got += "rejected"
		} else if !found.Caveat.IsZero() {
			got += "caveat"
		}
		if got != c.want {
			t.Errorf("%s: %+v, want %q", name, found, c.want)
		}
	}
}

// A job can write anything to its file of facts. What is passed on must stay the same afterwards.
func FuzzFacts(f *testing.F) {
	f.Add(`{"kind": "step", "program": "a"}` + "\n" + `{"kind": "saved", "digest": "d", "optimizer": true}` + "\n{")
	f.Add(strings.Repeat("x", 2*maxLine) + "\n" + `{"kind": "output", "dir": "relative"}`)
	f.Fuzz(func(t *testing.T, text string) {
		facts, none := factsOf(text), &Checkpoints{}
		Automatic(facts, none)
		carried := facts.Carry(none)
		if again := factsOf(string(carried)).Carry(none); len(text) < maxLine/8 && !bytes.Equal(again, carried) {
			t.Errorf("carried %s, and then %s", carried, again)
		}
	})
}

func TestReceivedIsThatOfTheMainProgram(t *testing.T) {
	const (
		prepare = `{"kind":"parameters","program":"prepare 1","values":[{"key":"a","value":1},{"key":"b","value":1},{"key":"c","value":1}]}` + "\n"
		first   = `{"kind":"parameters","program":"train 1","values":[{"key":"lr","value":1},{"key":"seed","value":1}]}` + "\n"
		second  = `{"kind":"parameters","program":"train 2","values":[{"key":"lr","value":1},{"key":"seed","value":2}]}` + "\n"
		step    = `{"kind":"step","program":"train 1"}` + "\n"
	)
	for text, want := range map[string]string{first + prepare: "prepare a b c", prepare + first + step: "train lr seed", first + second: "train lr"} {
		var facts Facts
		facts.Read(strings.NewReader(text), int64(len(text)))
		got := facts.Received()
		words := []string{got.Program}
		for _, p := range got.Parameters {
			words = append(words, p.Key)
		}
		if strings.Join(words, " ") != want {
			t.Errorf("%s: got %q, want %s", text, words, want)
		}
	}
}
