package server

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/report"
)

// completedRun adds a run with one value of a metric. received holds lines of Experiment.Received.
func (l *lab) completedRun(s fsm.Spec, received, metric string, v float64) uint64 {
	if s.Project == "" {
		s.Project = "p"
	}
	id := l.submit("ana", s)
	token := l.start(id)
	l.apply(&fsm.Observe{Token: token, Node: nodeA, Received: "train" + received})
	results := fsm.Results{Metrics: []fsm.Metric{{Name: metric, Last: fsm.Real(v), Min: fsm.Real(v), Max: fsm.Real(v)}}}
	l.apply(&fsm.Measure{Node: nodeA, Runs: []fsm.Measured{{Token: token, Results: results}}})
	l.finish(token, fsm.ClassCompleted, 0)
	return id
}

func filtered(t *testing.T, l *lab, token, text string) (ids []uint64) {
	t.Helper()
	for _, e := range decoded[api.Queue](t, l.ask("GET", "/api/queue?sort=id&text="+url.QueryEscape(text), token, "")).Experiments {
		ids = append(ids, e.ID)
	}
	return ids
}

// checkCells checks that filtering by each parameter cell of project p finds the runs of its row.
func checkCells(t *testing.T, l *lab) {
	t.Helper()
	table := decoded[api.MeanTable](t, l.ask("GET", "/api/table?project=p", tokenViewer, ""))
	if len(table.By) == 0 {
		t.Fatal("no parameter columns")
	}
	for _, row := range table.Rows {
		for _, p := range row.Settings {
			text := fmt.Sprintf("%s=%q", p.Key, row.Labels[slices.Index(table.By, p.Key)])
			found := filtered(t, l, tokenViewer, text)
			if slices.ContainsFunc(row.Runs, func(id uint64) bool { return !slices.Contains(found, id) }) {
				t.Errorf("%s finds %v, want %v among them", text, found, row.Runs)
			}
		}
	}
}

func TestEveryCellFindsItsRow(t *testing.T) {
	values := []string{
		`1e-05`, `0.1`, `-3`, `"007"`, `true`, `false`, `null`, `""`, `"a b"`, `"a,b"`, `"say \"hi there\" now"`,
		`"it's"`, `"a=b<c"`, `"ViT-B/16"`, `"고양이"`, `[1,2]`, `["a b","c"]`, `"a\\b"`,
	}
	for seed := range uint64(needs.Rounds(4)) {
		l := newLab(t)
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(list ...string) string { return list[random.IntN(len(list))] }
		for range 20 {
			s := fsm.Spec{Command: []string{"python", pick("train.py", "main.py")}}
			s.Config = "model: {depth: " + pick(values...) + "}\n"
			var received strings.Builder
			for _, key := range []string{"lr", "head.lr", "weight_decay", "T", "t", "val_acc"} {
				value := pick(values...)
				dashed := "--" + strings.ReplaceAll(key, "_", "-")
				if random.IntN(2) == 0 {
					s.Command = append(s.Command, pick(dashed, "--"+key, dashed+"-alias"), strings.Trim(pick(value, "5"), `"`))
				}
				if random.IntN(4) > 0 {
					fmt.Fprintf(&received, "\n%s\t%s\t%s %[3]s-alias", key, value, dashed)
				}
			}
			l.completedRun(s, received.String(), "val_acc", 0.5)
		}
		checkCells(t, l)
	}
}

func TestFiltersSortingAndLegendsUseReceivedValues(t *testing.T) {
	l := newLab(t)
	l.snapshots["code"] = api.CodeSnapshot{Commit: "4f2c81d09e"}
	const secret = "hf_abcdefghijklmnopqrstuvwxyzABCDEFGH"
	command := strings.Fields("python train.py --lr 0.1 --loss focal --token " + secret)
	l.completedRun(fsm.Spec{Command: command, Code: "code"}, "", "loss", 0.2)
	l.completedRun(fsm.Spec{Command: command}, "\nlr\t1e-05\t--lr", "loss", 0.4)
	l.completedRun(fsm.Spec{Command: []string{"main"}}, "\nlr\t0.01234567\t--lr\nwd\tnull\t--wd", "loss", 0.6)
	l.completedRun(fsm.Spec{Project: "private", Command: command, Code: "code"}, "", "loss", 0.2)
	l.apply(&fsm.SetReaders{Project: "private", Admin: true})
	for text, want := range map[string][]uint64{
		"lr=0.1": {1}, "LR<0.05": {2, 3}, "lr=0.0123": {3}, "wd<1": nil, "loss=focal": {1, 2}, "loss<0.3": {1},
		"train.py": {1, 2}, "4f2c81d": {1}, "4f2": nil, secret[:12]: nil, "token=" + secret: nil,
	} {
		filtered(t, l, tokenAdmin, text) // caches the private run
		if got := filtered(t, l, tokenViewer, text); !slices.Equal(got, want) {
			t.Errorf("%s finds %v, want %v", text, got, want)
		}
	}
	var column []string
	for _, e := range decoded[api.Queue](t, l.ask("GET", "/api/queue?sort=params.lr", tokenViewer, "")).Experiments {
		column = append(column, e.SortValue)
	}
	if want := []string{"1e-05", "0.01234567", "0.1", ""}; !slices.Equal(column, want) {
		t.Errorf("sorted values are %q, want %q", column, want)
	}
	if got := blockOf(t, l, "chart\nruns: 1-2").Runs[1].Label; !strings.Contains(got, " lr=1e-05") {
		t.Errorf("the legend says %q", got)
	}
}

func blockOf(t *testing.T, l *lab, source string) api.ReportBlock {
	t.Helper()
	reader := report.Reader{View: l.State().View(), Tables: l.srv.results}
	content, err := reader.Content(t.Context(), "```"+source+"\n```", "ana")
	if err != nil || len(content.Problems) > 0 {
		t.Fatal(err, content.Problems)
	}
	return content.Blocks[0]
}

func TestEvaluationsAreAveragedLikeTheirTrainings(t *testing.T) {
	l := newLab(t)
	evaluate := func(training uint64, reason, dataset string, v float64) {
		name := fmt.Sprintf("epoch_%d.pt", training)
		l.completedRun(fsm.Spec{
			Command: []string{"test", "--dataset", dataset, "--weights", name, "--out", name + ".json"},
			Files:   []fsm.EarlierFile{{Name: name, Experiment: training, Path: name, Reason: message.New(reason)}},
		}, "", "test_acc", v)
	}
	for seed, d := range []float64{-0.1, 0, 0.1} {
		id := l.completedRun(fsm.Spec{Command: []string{"train", "--lr", "0.1", "--seed", fmt.Sprint(seed)}}, "", "val_acc", 0.8+d)
		evaluate(id, "pick.named_best", "A", 0.6+d)
		evaluate(id, "pick.named_best", "B", 0.3+d)
	}
	evaluate(1, "pick.named_best", "A", 0.8)
	evaluate(1, "pick.named_last", "A", 0.1)
	table := decoded[api.MeanTable](t, l.ask("GET", "/api/table?project=p&by=lr&digits=1&format=markdown", tokenViewer, ""))
	var got []string
	for _, row := range table.Rows {
		got = append(got, strings.Join(slices.Concat(row.Labels, []string{row.Count, row.Cells[0].Text, row.Cells[1].Text}), "|"))
	}
	want := []string{
		"0.1|–|–|–|3|0.8 ± 0.1|–",
		"0.1|A|test|best|3 (1 evaluated again)|–|0.7 ± 0.1",
		"0.1|A|test|last|1|–|0.1",
		"0.1|B|test|best|3|–|0.3 ± 0.1",
	}
	if !slices.Equal(got, want) || strings.Contains(table.Text, "not logged") {
		t.Errorf("got %q, want %q\n%s", got, want, table.Text)
	}
	checkCells(t, l)
	cells := blockOf(t, l, "table\nruns: 1-2\ncolumns: lr, test_acc").Runs[1].Cells
	if cells[0].Text != "0.1" || cells[1].Text != "0.5000" {
		t.Errorf("the report shows %+v", cells)
	}
}

func BenchmarkParameterFilter(b *testing.B) {
	l := newLab(b)
	var received strings.Builder
	for i := range 50 {
		fmt.Fprintf(&received, "\noption_%d\t%[1]d\t--option-%[1]d", i)
	}
	for i := range 20_000 {
		l.completedRun(fsm.Spec{Command: []string{"python", "train.py", "--lr", fmt.Sprint(i)}}, received.String(), "loss", 1)
	}
	for _, text := range []string{"lr=7", "train.py", "user:ana"} {
		b.Run(text, func(b *testing.B) {
			for b.Loop() {
				l.ask("GET", "/api/queue?text="+text, tokenViewer, "")
			}
		})
	}
}
