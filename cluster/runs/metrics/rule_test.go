package metrics

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm/message"
)

// ruleCases lists rules, output, and the matches in it.
func ruleCases() []struct{ name, rule, text, want string } {
	return []struct{ name, rule, text, want string }{
		{"white space", "mAP@all = {m}", "12:00:01,250 mAP@all=0.5\n\tmAP@all \u00a0=   .75", "m:0.5|m:0.75"},
		{"whole words", "acc {a}", "val_acc 1\nacc5 2\nacc INFO\nacc 3\n", "a:3"},
		{"colors", "Dice: {d}", "\x1b[1mDice\x1b[0m: \x1b[32m0.9\x1b[0m\r\n", "d:0.9"},
		{"numbers", "x={x}", "x=1,234.5\nx=81.5%\nx=-1.E-3\nx=NaN\nx=-inf\nx=−2\nx=7,8\n", "x:1234.5|x:81.5|x:-0.001|x:NaN|x:-Inf|x:-2|x:7"},
		{"wrapped numbers", "x {x} end", "x tensor(0.5, device='cuda:0') end\nx np.float32(2.5) end\nx '3' end\nx [ 4.] end\n", "x:0.5|x:2.5|x:3|x:4"},
		{"a part of a number", "is {x}.", "is 0.25\nis 0.5.\nis 3.\n", "x:0.5|x:3"},
		{"a message after a number", "acc={a}", "acc=0.52026-01-15 08:00:00 slow\nacc=7.5E0115 08:00:01 failed\n", "a:0.5|a:7.5"},
		{"a dictionary", `{"loss": {loss}, 'iou': {0: {road}}}`, "{'loss': 2, 'iou': {0: 0.5}}\n", "loss:2 road:0.5"},
		{"an f-string", "Epoch {Epoch:3d}: {val acc:.2f}%", "Epoch   7: 55.25%\n", "epoch:7 val acc:55.25"},
		{"a name with thresholds", "all {mAP@0.5:0.95}", "all 0.25\n", "mAP@0.5:0.95:0.25"},
		{"wildcards", "[val] ... top1 ...{a} ({}) {b}", "[val] x_top1 9 top1 of v2.5: -4 (5) 6\n[train] top1 1 (2) 3\n", "a:-4 b:6"},
		{"commas between values", "row {step},{a},{}", "row 1,100,200\n", "a:100 step:1"},
		{"Korean", "검증 정확도: {정확도}", "검증  정확도 : 0.5\n", "정확도:0.5"},
		{"a redrawn bar", "acc={a}", "\r1/3 acc=1\r2/3 acc=0.5\r   \rdone\n", "a:0.5"},
		{"one bar for all epochs", "E{epoch} ... acc={a}", "E1 acc=1\rE1 acc=0.5\rE2 acc=0.75", "a:0.5 epoch:1|a:0.75 epoch:2"},
		{"a heading", `masks:\niou {m}`, "boxes:\niou 1\nmasks:\n\nwait\niou 9\riou 2\niou 3\n", "m:2"},
		{"a repeated heading", "Test {epoch}\nall {} {ap}", "Test 1\nTest 2\ncat 5 6\nall 10 0.5\n", "ap:0.5 epoch:2"},
		{"long lines", "a ... a ... a ... b={b}!", strings.Repeat("a b=1 ", 20_000) + "\n" + strings.Repeat("a ", 20_000) + "b=2!\n" + strings.Repeat("a ", formats.MaxLine) + "b=3!\n", "b:2"},
	}
}

func scanAll(rule *printed.Rule, text string, piece int) string {
	var found []string
	s := printed.NewRuleScanner([]*printed.Rule{rule}, func(_ []byte, matches []printed.RuleMatch) {
		for _, m := range matches {
			found = append(found, strings.TrimSuffix(strings.TrimPrefix(fmt.Sprint(m.Values), "map["), "]"))
		}
	})
	for ; len(text) > piece; text = text[piece:] {
		s.Scan([]byte(text[:piece]))
	}
	s.Scan([]byte(text))
	s.EndLine()
	return strings.Join(found, "|")
}

func TestRulesMatch(t *testing.T) {
	for _, c := range ruleCases() {
		rule, err := printed.ParseRule(c.rule)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
		} else if got := scanAll(rule, c.text, 7); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestInvalidRules(t *testing.T) {
	for rule, want := range map[string]string{
		"": "rules.no_placeholder", "acc 0.5 {}": "rules.no_placeholder", "acc {acc": "rules.no_placeholder", " {acc} ": "rules.no_text",
		"a {x}{y}": "rules.adjacent", "{epoch}/{epoch}": "rules.repeated", strings.Repeat("a", 501): "rules.too_long",
		"a {" + strings.Repeat("b", 101) + "}": "rules.long_name",
	} {
		_, err := printed.ParseRule(rule)
		if got, is := errors.AsType[*message.Error](err); !is || got.Code() != want {
			t.Errorf("%q: got %v, want %s", rule, err, want)
		}
	}
	if _, err := printed.ParseRule(printed.ExampleRule); err != nil {
		t.Error(err)
	}
}

type ruledDir struct {
	Dir
	rules *[]string
}

func (d ruledDir) Rules() []string { return *d.rules }

// openWith opens the run again with rules that the test may change.
func (p *place) openWith(rules *[]string) {
	p.Helper()
	var err error
	if p.run, err = Open(ruledDir{Dir(p.dir), rules}, p.cache, nil); err != nil {
		p.Fatal(err)
	}
}

func TestRuledSeries(t *testing.T) {
	for _, c := range []struct {
		name       string
		rules      []string
		text, want string
	}{
		{"ordinals", []string{"Q> {q}"}, "Q> 5\nQ> 6", "q: 1=5 2=6\n"},
		{"a guessed position", []string{"Q> {q}"}, "step 250 loss=0.5\nQ> 5\n", "loss: 250=0.5\nq: 250=5\n"},
		{"a ruled line is not guessed", []string{"acc={val/acc}"}, "epoch 3 loss=0.5 acc=0.75\n", "val/acc: 3=0.75\n"},
		{"a guessed series is replaced", []string{"Q> {loss}"}, "epoch 3 loss=0.5 lr=0.25\nQ> 5\n", "loss: 3=5\nlr: 3=0.25\n"},
		{"a declared position", []string{"Round #{epoch}", "Q> {q}"}, "Round #4\nQ> 5\nRound #8\nQ> 6\n", "q: 4=5 8=6\n"},
		{"steps that restart", []string{"<{epoch}:{step}> {q}"}, "<1:10> 1\n<1:20> 2\n<2:10> 3\n", "q: 10=1 20=2 30=3\n"},
		{"a new bar over a value", []string{"acc={val_acc}"}, "epoch 1 acc=5\r  0%|  | 0/3 [00:00<?, ?it/s]\nepoch 2 acc=6\n", "val_acc: 1=5 2=6\n"},
		{"two rules for a line", []string{"Q> {q}", "#{step} Q> {q}"}, "#7 Q> 5\n", "q: 7=5\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPlace(t)
			p.openWith(&c.rules)
			p.write(runs.Output, c.text)
			p.end()
			if diff := cmp.Diff(c.want, p.brief()); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
		})
	}
}

func TestRulesApplyToStoredOutput(t *testing.T) {
	var rules []string
	p := newPlace(t)
	p.openWith(&rules)
	p.write(runs.Output, "epoch 1 loss=0.5\nQ> 5\n")
	want := func(text string) {
		t.Helper()
		if p.end(); p.brief() != text {
			t.Errorf("with %q: got %q, want %q", rules, p.brief(), text)
		}
	}
	want("loss: 1=0.5\n")
	rules = []string{"Q> {f1}"}
	want("f1: 1=5\nloss: 1=0.5\n")
	p.write("a.csv", "step,f1,acc\n1,0.25,0.75\n")
	want("acc: 1=0.75\nf1: 1=5\n")
	p.openWith(&rules)
	want("acc: 1=0.75\nf1: 1=5\n")
	rules = nil
	p.openWith(&rules)
	want("acc: 1=0.75\nf1: 1=0.25\n")
}

// Any rule is either rejected with a message or finds the same matches however the output is split.
func FuzzRule(f *testing.F) {
	for _, c := range ruleCases() {
		f.Add(c.rule, c.text[:min(len(c.text), 200)])
	}
	f.Fuzz(func(t *testing.T, text, output string) {
		rule, err := printed.ParseRule(text)
		if err != nil {
			if message.Of(err).Code() == "" || errors.Unwrap(err) != nil {
				t.Fatalf("unexplained error: %v", errors.Unwrap(err))
			}
			return
		}
		if whole, split := scanAll(rule, output, len(output)+1), scanAll(rule, output, 3); whole != split {
			t.Errorf("whole: %s\nin pieces: %s", whole, split)
		}
		pointsOf(printed.NewReader(printed.Options{Rules: []*printed.Rule{rule}}), []byte(output), 5)
	})
}
