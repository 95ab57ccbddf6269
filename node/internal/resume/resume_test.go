package resume

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

func factsOf(lines ...string) *Facts {
	text := strings.Join(lines, "\n") + "\n"
	f := &Facts{}
	f.Read(strings.NewReader(text), int64(len(text)))
	return f
}

// restored creates files, oldest first. One whose name contains "torn" is the start of an archive.
func restored(t *testing.T, names string) (files []File) {
	dir := t.TempDir()
	for i, name := range strings.Fields(names) {
		content := "state"
		local := filepath.Join(dir, name)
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

// outcomeOf summarizes a finding.
func outcomeOf(found Finding) string {
	words := []string{string(found.Verdict)}
	if !found.Rejected.IsZero() {
		words = append(words, "rejected")
	}
	if !found.Caveat.IsZero() {
		words = append(words, "caveat")
	}
	return strings.TrimSpace(strings.Join(words, " "))
}

func TestJudge(t *testing.T) {
	const (
		applied   = `{"kind": "applied"}`
		own       = `{"kind": "step", "origin": "own", "weights": true, "source": "a", "counters": {"epoch": 3, "iter": 80, "seed": 1}}`
		fresh     = `{"kind": "step"}`
		weights   = `{"kind": "step", "weights": true}`
		foreign   = `{"kind": "step", "origin": "foreign"}`
		unknown   = `{"kind": "step", "origin": "unknown"}`
		fineTuned = `{"kind": "step", "origin": "foreign", "earlier": true}`
		saved     = `{"kind": "saved", "present": true, "earlier": true}`
		plainSGD  = `{"kind": "saved", "stateless": true, "earlier": true}`
		ahead     = `{"kind": "saved", "optimizer": true, "counters": {"epoch": 4, "iter": 90, "seed": 1}}`
		behind    = `{"kind": "saved", "optimizer": true, "counters": {"epoch": 1, "iter": 10, "seed": 1}}`
		mixed     = `{"kind": "saved", "optimizer": true, "counters": {"epoch": 1, "iter": 90, "seed": 1}}`
		fold      = `{"kind": "step", "origin": "own", "source": "a", "later": true}`
		stage     = `{"kind": "step", "origin": "own", "source": "b", "later": true}`
		finalTest = `{"kind": "restored", "origin": "own", "later": true}`
	)
	silent := Progress{}
	continued := Progress{Verdict: fsm.VerdictResumed}
	again := Progress{Verdict: fsm.VerdictStartedOver, Evidence: message.Plain("epoch 1")}
	longer := Progress{Longer: true, Evidence: message.Plain("9 epochs")}
	for name, c := range map[string]struct {
		facts    []string
		progress Progress
		want     string
	}{
		"both proofs":              {[]string{own}, continued, "resumed"},
		"no progress yet":          {[]string{own}, silent, ""},
		"only a later checkpoint":  {[]string{own, ahead}, silent, "resumed"},
		"another language":         {nil, continued, "resumed"},
		"another language, again":  {nil, again, "started-over"},
		"no step yet":              {[]string{fineTuned}, continued, ""},
		"one of two optimizers":    {[]string{own, weights}, continued, "caveat"},
		"only weights":             {[]string{saved, weights}, continued, "caveat"},
		"the pretrained optimizer": {[]string{fineTuned, foreign}, continued, "caveat"},
		"nothing loaded":           {[]string{saved, fresh}, silent, "started-over"},
		"its checkpoints go back":  {[]string{own, behind}, again, "started-over"},
		"epochs of the process":    {[]string{own, ahead}, again, "resumed"},

		"added, but nothing loaded":          {[]string{applied, fresh}, silent, "rejected"},
		"added, but another file":            {[]string{applied, foreign}, continued, "rejected"},
		"added, and weights from the start":  {[]string{applied, weights}, again, "rejected"},
		"added, and its checkpoints go back": {[]string{applied, own, behind}, again, "rejected"},
		"added, and a later fold loads it":   {[]string{applied, own, fold}, continued, "rejected"},

		"added, and state of unknown origin":   {[]string{applied, unknown}, continued, "resumed"},
		"added, and only weights":              {[]string{applied, weights}, silent, "caveat"},
		"added, and no state to load":          {[]string{plainSGD, applied, weights}, again, "caveat"},
		"added, and one of two optimizers":     {[]string{applied, fresh, own}, again, "caveat"},
		"added, and only the output goes back": {[]string{applied, own}, again, "caveat"},
		"added, and only a counter goes back":  {[]string{applied, own, behind}, silent, ""},
		"added, and epochs of the process":     {[]string{applied, own, ahead}, again, "resumed"},
		"added, and it saves those epochs":     {[]string{applied, own, mixed}, again, "resumed caveat"},
		"added, and it runs longer":            {[]string{applied, own, ahead}, longer, "caveat"},
		"added, and a later stage saves":       {[]string{applied, own, stage, behind}, again, "caveat"},
		"added, and a final test loads it":     {[]string{applied, own, finalTest}, continued, "resumed"},
	} {
		found := factsOf(c.facts...).Judge(&fsm.Attempt{Addition: &fsm.Addition{Automatic: true}}, c.progress)
		if outcomeOf(found) != c.want {
			t.Errorf("%s: %+v, want %q", name, found, c.want)
		}
	}
}

func TestTakeover(t *testing.T) {
	const (
		older     = `{"kind": "saved", "digest": "a", "at": 10.5, "earlier": true, "present": true}`
		newer     = `{"kind": "saved", "digest": "b", "at": 20, "earlier": true, "present": true}`
		released  = `{"kind": "saved", "digest": "a", "earlier": true}`
		absurd    = `{"kind": "saved", "digest": "a", "at": 1e300, "earlier": true}`
		again     = `{"kind": "saved", "digest": "a", "at": 30}`
		own       = `{"kind": "step", "origin": "own", "source": "a 3", "weights": true, "loaded": ["a", "b"]}`
		weights   = `{"kind": "step", "weights": true, "loaded": ["b", "a"]}`
		fresh     = `{"kind": "step"}`
		foreign   = `{"kind": "step", "origin": "foreign"}`
		mixed     = `{"kind": "step", "origin": "foreign", "weights": true, "loaded": ["a"]}`
		fineTuned = `{"kind": "step", "origin": "foreign", "earlier": true}`
		later     = `{"kind": "step", "origin": "own", "source": "b 3", "later": true}`
	)
	first, second := time.UnixMilli(10_500), time.UnixMilli(20_000)
	for name, c := range map[string]struct {
		facts []string
		want  *fsm.Takeover
	}{
		"no step yet":             {[]string{older, fineTuned}, nil},
		"the optimizer's file":    {[]string{older, newer, own}, &fsm.Takeover{Loaded: true, At: first}},
		"a second optimizer":      {[]string{older, newer, weights, own}, &fsm.Takeover{Loaded: true, At: first}},
		"saved again since":       {[]string{older, own, again}, &fsm.Takeover{Loaded: true, At: first}},
		"the newest weights":      {[]string{older, newer, weights}, &fsm.Takeover{Loaded: true, At: second}},
		"a save without a time":   {[]string{released, own}, &fsm.Takeover{Loaded: true}},
		"an impossible time":      {[]string{absurd, own}, &fsm.Takeover{Loaded: true}},
		"nothing":                 {[]string{older, newer, fresh, later}, &fsm.Takeover{At: second}},
		"the pretrained model":    {[]string{older, fineTuned, foreign}, &fsm.Takeover{At: first}},
		"an unknown file":         {[]string{older, foreign}, nil},
		"that, and older weights": {[]string{older, mixed}, nil},
		"an unexplained position": {[]string{older, `{"kind": "step", "done": 7}`}, nil},
		"no save was seen":        {[]string{fresh}, nil},
	} {
		if diff := cmp.Diff(c.want, factsOf(c.facts...).Takeover(false)); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
	idle := factsOf(older, newer, `{"kind": "restored", "origin": "own", "source": "a 3"}`)
	if got := idle.Takeover(true); idle.Takeover(false) != nil || got == nil || !got.Loaded || !got.At.Equal(first) {
		t.Errorf("with nothing left to train: %+v", got)
	}
}

func TestJudgeStart(t *testing.T) {
	const (
		first     = `{"kind": "step", "origin": "own", "weights": true, "world": 2, "loaded": ["a2"]}`
		remote    = `{"kind": "rank", "origin": "own", "weights": true, "world": 2, "loaded": ["a2"]}`
		both      = `{"kind": "step", "origin": "own", "weights": true, "world": 2, "loaded": ["a1", "a2"]}`
		alone     = `{"kind": "step", "origin": "own", "weights": true}`
		empty     = `{"kind": "step", "world": 2}`
		tuning    = `{"kind": "step", "origin": "foreign", "world": 2}`
		fineTuned = `{"kind": "step", "origin": "foreign", "earlier": true}`
		broadcast = `{"kind": "rank", "rank": 1, "origin": "unknown", "world": 2}`
		elsewhere = `{"kind": "rank", "rank": 1, "origin": "own", "world": 2, "done": 7}`
		weights   = `{"kind": "rank", "rank": 1, "weights": true, "world": 2}`
		fresh     = `{"kind": "rank", "rank": 1, "world": 2, "planned": true}`
		unplanned = `{"kind": "rank", "rank": 1, "world": 2}`
		plainSGD  = `{"kind": "saved", "stateless": true, "earlier": true}`
		// Rank 0 has saved the files a1 and a2, and rank 1 the shards b1 and b2.
		saves = `{"kind": "saved", "earlier": true, "digest": "a1", "span": "1 10", "at": 100}
			{"kind": "saved", "earlier": true, "digest": "a2", "span": "1 20", "at": 200}
			{"kind": "saved", "earlier": true, "digest": "b1", "span": "1 10", "at": 101, "rank": 1}
			{"kind": "saved", "earlier": true, "digest": "b2", "span": "1 20", "at": 120, "rank": 1}
			{"kind": "saved", "earlier": true, "digest": "released"}`
		uneven = `{"kind": "saved", "earlier": true, "digest": "a1", "span": "1 10", "at": 100}
			{"kind": "saved", "earlier": true, "digest": "a2", "span": "1 20", "at": 200}
			{"kind": "saved", "earlier": true, "digest": "b2", "span": "1 10", "at": 201, "rank": 1}`
	)
	loads := func(digest string) string {
		return `{"kind": "rank", "rank": 1, "origin": "own", "world": 2, "loaded": ["` + digest + `"]}`
	}
	// The results are those with an automatic addition, and those without.
	stopped := [2]string{"rejected", "failed"}
	for name, c := range map[string]struct {
		facts []string
		want  [2]string
	}{
		"the same checkpoint":         {[]string{saves, first, loads("a2")}, [2]string{}},
		"an older checkpoint":         {[]string{saves, first, loads("a1")}, stopped},
		"an older one besides":        {[]string{saves, both, loads("a2")}, [2]string{}},
		"a shard, by a late clock":    {[]string{saves, first, loads("b2")}, [2]string{}},
		"a shard, after fewer steps":  {[]string{uneven, first, loads("b2")}, [2]string{}},
		"an older shard":              {[]string{saves, first, loads("b1")}, stopped},
		"a save of the release":       {[]string{saves, first, loads("released")}, [2]string{}},
		"state from rank 0":           {[]string{saves, first, broadcast}, [2]string{}},
		"a new optimizer":             {[]string{first, fresh}, stopped},
		"a new optimizer in rank 0":   {[]string{empty, loads("b2")}, stopped},
		"pretrained state in rank 0":  {[]string{fineTuned, tuning, fresh}, [2]string{}},
		"only weights":                {[]string{first, weights}, stopped},
		"another position":            {[]string{first, elsewhere}, stopped},
		"no state to load":            {[]string{plainSGD, first, fresh}, [2]string{}},
		"no state, and no record":     {[]string{`{"kind": "step", "origin": "own", "stateless": true, "world": 2}`, fresh}, [2]string{}},
		"no state, and no plan":       {[]string{plainSGD, first, unplanned}, [2]string{"rejected", ""}},
		"a later training":            {[]string{first, loads("a2"), fresh}, [2]string{}},
		"a later, distributed one":    {[]string{alone, fresh}, [2]string{}},
		"rank 0 on another machine":   {[]string{saves, remote, loads("a1")}, stopped},
		"rank 0 has yet to report":    {[]string{fresh}, [2]string{}},
		"no rank has loaded anything": {[]string{`{"kind": "applied"}`, empty, fresh}, [2]string{"rejected", ""}},
	} {
		for i, addition := range []*fsm.Addition{{Automatic: true}, nil} {
			got := ""
			switch rejected, failed := factsOf(c.facts...).JudgeStart(&fsm.Attempt{Addition: addition}); {
			case !rejected.IsZero():
				got = "rejected"
			case !failed.IsZero():
				got = "failed"
			}
			if got != c.want[i] {
				t.Errorf("%s, with %+v: %q, want %q", name, addition, got, c.want[i])
			}
		}
	}
}

// A job can write anything to its file of facts. What is passed on must stay the same afterwards.
func FuzzFacts(f *testing.F) {
	f.Add(`{"kind": "step", "program": "a"}` + "\n" + `{"kind": "saved", "digest": "d", "optimizer": true}` + "\n{")
	f.Add(`{"kind": "rank", "rank": 1, "program": "b"}` + "\n" + `{"kind": "saved", "counters": {"epoch": 1}}`)
	f.Add(strings.Repeat("x", 2*maxLine) + "\n" + `{"kind": "output", "dir": "relative"}`)
	f.Fuzz(func(t *testing.T, text string) {
		facts := factsOf(text)
		none := &Checkpoints{}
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
