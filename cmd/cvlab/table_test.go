//go:build full

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestTableFromTheCommandLine(t *testing.T) {
	l := newLab(t, 1)
	m, _ := l.leader()
	// wide has the best test score of any epoch, but deep is better at the best validation score.
	const train = `echo epoch,val_iou,val_loss,test_iou > metrics.csv
case $1 in
wide) printf '1,0.9%s,2,0.6%s\n2,0.5,1,0.99\n' $2 $2 ;;
deep) printf '1,0.5,1,0.4\n2,0.8%s,2,0.7%s\n' $2 $2 ;;
esac >> metrics.csv
[ $1$2 != deep5 ]
`
	script := filepath.Join(l.dir, "train.sh")
	l.must(os.WriteFile(script, []byte(train), 0o600))
	m.must("run", "--no-code", "--gpus", "0", "--project", "논문", "--set", "net=[wide,deep]", "--set", "seed=[1,3,5]", "--", "sh", script, "{net}", "{seed}")
	for _, id := range strings.Fields("1 2 3 4 5 6") {
		m.cvlab("wait", id) // the last one fails
	}
	tex := filepath.Join(l.dir, "out.tex")
	for _, c := range []struct {
		args, want string
		code       int
	}{
		{"논문", "net n val_iou ↑ test_iou ↑ val_loss ↓ deep 2 (1 failed) 0.820 ± 0.014 0.720 ± 0.014 * 2.00 ± 0.00 * wide 3 0.930 ± 0.020 * 0.630 ± 0.020 ", 0},
		{"2 --by net --metric test_iou", "over seed. Values at the step with the highest val_iou. Not averaged (failed): #6.", 0},
		{"2 -m test_iou --include failed", "deep 3 (incl. 1 failed) 0.730 ± 0.020 *", 0},
		{"1-2 -m test_iou --percent --digits 1", "2 62.0 ± 1.4 ", 0},
		{"논문 seed<5 -m test_iou --at last", "wide 2 0.990 ± 0.000 *", 0},
		{"1 -m test_iou --rank val_loss", "deep 2 (1 failed) 0.400 ± 0.000 wide 3 0.990 ± 0.000 *", 0},
		{"1 -m test_iou --format md --language ko", "| deep | 2 (실패 1개) | **0.720 ± 0.014** |", 0},
		{"1 -m test_iou --format csv", "wide,3,0.63,0.02,3,false,", 0},
		{"1 --json", `"excluded": { "failed": [ 6 ] }`, 0},
		{"1 -o " + tex, "Wrote " + tex + " Not averaged (failed): #6.", 0},
		{"", "projects: 논문", 1},
		{"paper", "choose from 논문", 1},
		{"1 7", "7", 1},
		{"1 --by model", "group by one of net, seed", 1},
		{"1 -m acc", "test_iou, val_iou, val_loss", 1},
		{"1 --format xlsx", "markdown, csv, latex", 1},
	} {
		stdout, stderr, code := m.cvlab(strings.Fields("table " + c.args)...)
		if got := strings.Join(strings.Fields(stdout+stderr), " "); code != c.code || !strings.Contains(got, c.want) {
			t.Errorf("cvlab table %s: exit code %d, %q; want %d, %q", c.args, code, got, c.code, c.want)
		}
	}
	if text, err := os.ReadFile(tex); err != nil || !strings.Contains(string(text), `$\mathbf{0.720 \pm 0.014}$`) {
		t.Errorf("the LaTeX file: %s, %v", text, err)
	}
}

func TestTypedParametersAndEvaluations(t *testing.T) {
	l := newLab(t, 1)
	m, _ := l.leader()
	run := func(source, options, args string) {
		script := filepath.Join(l.dir, "script.sh")
		l.must(os.WriteFile(script, []byte(source), 0o600))
		m.must(strings.Fields("run -f --no-code --gpus 0 --project p " + options + " -- sh " + script + " " + args)...)
	}
	const train = "echo w > best.pt; echo epoch 1/2 val_acc=0.6; echo epoch 2/2 val_acc=0.7"
	run(train, "", "--lr 0.1")
	run(train, "", "--lr 1e-05")
	run("echo Test accuracy: 0.63", "--file model.pt=1:best", "")
	if got := m.must("table", "p"); !regexp.MustCompile(`(?m)^0\.1 .* 0\.70* .* 0\.63`).MatchString(got) {
		t.Errorf("the evaluation is not in the row of its training:\n%s", got)
	}
	m.must("delete", "2", "--yes")
	for args, want := range map[string]string{
		"table p":                   "deleted still count: #2",
		"table p lr=0.1":            "0.63",
		"queue -a --sort params.lr": "1e-05",
		"project show p":            "lr=1e-05",
	} {
		got := m.must(strings.Fields(args)...)
		if !strings.Contains(got, want) {
			t.Errorf("%s: no %q in\n%s", args, want, got)
		}
	}
}
