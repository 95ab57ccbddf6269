package server

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/ui/api"
)

func TestRunComparison(t *testing.T) {
	l := newLab(t)
	const large = 1 << 30 // such a file is not read for a patch
	train := api.CodeFile{Path: "train.py", SHA256: "1", Size: large}
	l.snapshots["one"] = api.CodeSnapshot{Commit: "aaaaaaaaaa", Branch: "main", Changed: 1, Files: []api.CodeFile{train}}
	l.snapshots["committed"] = api.CodeSnapshot{Commit: "bbbbbbbbbb", Files: []api.CodeFile{{Path: codepath.GitDir + "/HEAD"}, train}}
	l.snapshots["edited"] = api.CodeSnapshot{Files: []api.CodeFile{{Path: "train.py", SHA256: "2", Size: large}}}
	l.files = map[fsm.Token]fstest.MapFS{}
	run := func(s fsm.Spec, packages string, loss fsm.Real) {
		s.Command = []string{"train"}
		token := l.start(l.submit("ana", s))
		if packages != "" {
			l.files[token] = fstest.MapFS{runs.Packages: {Data: []byte("# \"/env\": an environment\n" + packages)}}
		}
		results := fsm.Results{Metrics: []fsm.Metric{{Name: "loss", Last: 9, Min: loss, Max: 9}}}
		l.apply(&fsm.Measure{Node: nodeA, Runs: []fsm.Measured{{Token: token, Results: results}}})
		l.finish(token, fsm.ClassCompleted, 0)
	}
	run(fsm.Spec{Code: "one"}, "augs==1.0\nnumpy==2.0\n# conda: cuda=12.1=h0\n", 0.5)
	run(fsm.Spec{Code: "committed"}, "Augs==1.0\nnumpy==2.0\n# conda: cuda=12.1=h0\n", 0.25)
	run(fsm.Spec{Code: "edited"}, "augs==2.0\nnumpy==2.0\n", 0.125)
	run(fsm.Spec{Image: "torch:latest", LocalData: []string{"/data"}}, "", 1)
	run(fsm.Spec{Image: "torch:latest", LocalData: []string{"/data"}}, "", 1)

	for ids, wants := range map[string][]string{
		"1":     {`code same {"commit":"aaaaaaa-dirty (main)"`, `packages same {"augs":"1.0","conda:cuda":"12.1=h0","numpy":"2.0"}`, "image none"},
		"1,2":   {"code same", `{"runs":[2],"values":{"commit":"bbbbbbb"}}`, "packages same", "data none", "parameters same"},
		"1,2,3": {"code different", `packages different {"numpy":"2.0"} [{"runs":[1,2],"values":{"augs":"1.0","conda:cuda":"12.1=h0"}},{"runs":[3],"values":{"augs":"2.0"}}]`},
		"1,4":   {"code unknown", "no record of the packages of #4", "image different", "data different"},
		"4,5":   {"code unknown", "packages unknown", "data unknown", "content of /data is not compared", "image unknown"},
	} {
		var got strings.Builder
		for _, p := range decoded[api.RunComparison](t, l.ask("GET", "/api/comparison?id="+ids, tokenViewer, "")).Parts {
			same, _ := json.Marshal(p.Same)
			variants, _ := json.Marshal(p.Variants)
			fmt.Fprintf(&got, "%s %s %s %s %s\n", p.Kind, p.Verdict, same, variants, p.Notes)
		}
		for _, want := range wants {
			if !strings.Contains(got.String(), want) {
				t.Errorf("%s: no %s in\n%s", ids, want, &got)
			}
		}
	}
	d := decoded[api.Diff](t, l.ask("GET", "/api/queue/1/diff/3", tokenViewer, ""))
	if b := d.Best; b == nil || b.Key != "best loss (guessed goal)" || b.A != "0.5" || b.B != "0.125" || d.Parts[1].Verdict != api.PartDifferent {
		t.Errorf("%+v, best %+v", d, d.Best)
	}
	if decoded[api.Diff](t, l.ask("GET", "/api/queue/4/diff/5", tokenViewer, "")).Code.Same {
		t.Error("unknown code is called the same")
	}
	for ids, want := range map[string]string{"1,2": "", "1,2,3": "different code and packages", "1,4": "code and packages could not be compared"} {
		table := decoded[api.MeanTable](t, l.ask("GET", "/api/table?id="+ids, tokenViewer, ""))
		results := decoded[api.ResultTable](t, l.ask("GET", "/api/results?analysis=true&id="+ids, tokenViewer, ""))
		for _, notes := range []string{fmt.Sprint(table.Notes), fmt.Sprint(results.Analysis.Notes)} {
			if !strings.Contains(notes, want) || strings.Contains(notes, "cvlab diff") != (want != "") {
				t.Errorf("%s: the notes are %s, want %q", ids, notes, want)
			}
		}
	}
}
