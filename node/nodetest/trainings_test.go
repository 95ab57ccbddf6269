//go:build full

package nodetest_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
)

var (
	scripts     = flag.Int("scripts", 8, "number of scripts that TestScriptsEqualSeparateRuns generates")
	firstScript = flag.Int("first-script", 0, "seed of the first of them")
)

// launchScript is a generated script around testdata/programs/wrapped.py.
type launchScript struct {
	text string
	// commands are its trainings, as they would be submitted by themselves.
	commands    []string
	interrupted bool
	// excuse is what its table must say if it differs, or "" if it must not.
	excuse string
}

func generateScript(seed uint64, program string) (s launchScript) {
	random := rand.New(rand.NewPCG(seed, 1))
	oneOf := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	stages := oneOf("1", "1", "1 2")
	rates := oneOf("0.1", "0.1 0.01")
	seeds := oneOf("0", "0 1", "0 1 2")
	variables := "export FORMAT=" + oneOf("print", "print", "stderr", "csv") + " RESUMES=" + oneOf("", "1")
	var names []string
	for stage := range strings.FieldsSeq(stages) {
		for lr := range strings.FieldsSeq(rates) {
			for seed := range strings.FieldsSeq(seeds) {
				names = append(names, stage+"-"+lr+"-"+seed)
				s.commands = append(s.commands, fmt.Sprint(program, " --stage ", stage, " --lr ", lr, " --seed ", seed))
			}
		}
	}
	crashing, waiting := oneOf("", oneOf(names...)), oneOf("", oneOf(names...))
	variables += " CRASHES=" + crashing + " HOW=" + oneOf("raise", "exit", "kill")
	s.interrupted = waiting != "" && waiting != crashing
	if !s.interrupted {
		waiting = ""
	}
	for i := range s.commands {
		s.commands[i] = variables + "; " + s.commands[i]
	}

	output := oneOf("", "2>&1 | tee $n.log", "| tee -a all.log", "2>&1 | grep -v warning", ">$n.log 2>&1", ">$n.out", ">>all.log 2>&1", ">same.log 2>&1")
	command := oneOf("", "nohup ", "timeout 600 ") + program + " --stage $stage --lr $lr --seed $seed --output_dir $n " + output
	skip, end := oneOf("", "[ -e $n/done ] || ", "[ -d $n ] || "), oneOf(";", ";", "& wait;", "&")
	prints := !strings.Contains(variables, "csv")
	hasOwnFile := strings.Contains(output, "$n") && (strings.Contains(output, "2>&1") || !strings.Contains(variables, "stderr"))
	switch {
	case prints && ((end == "&" && !hasOwnFile) || strings.Contains(output, "same")):
		s.excuse = "its own file"
	case s.interrupted && strings.Contains(skip, "-d"):
		s.excuse = "cut off"
	}
	s.text = fmt.Sprintf("%s WAITS=%s\nfor stage in %s; do for lr in %s; do for seed in %s; do\nn=$stage-$lr-$seed; %s%s %s\ndone; done; wait; done %s\necho done",
		variables, waiting, stages, rates, seeds, skip, command, end, oneOf("", "", "2>&1 | tee outer.log"))
	return s
}

// means returns the rows of a project's table, and its notes.
func (l *sharedLab) means(project string) (rows []string, notes string) {
	table, err := l.Client().MeanTable(l.t.Context(), api.TableQuery{Project: project})
	if err != nil {
		return nil, err.Error()
	}
	for _, row := range table.Rows {
		text := fmt.Sprint(table.By, row.Labels, " n=", row.Count)
		for i, cell := range row.Cells {
			text += " " + table.Columns[i].Name + "=" + cell.Text
		}
		rows = append(rows, text)
	}
	return rows, strings.Join(table.Notes, "\n")
}

func TestScriptsEqualSeparateRuns(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	path, err := filepath.Abs("testdata/programs/wrapped.py")
	fixture.Must(t, err)
	lab := newSharedLab(t, 24, 24, 24, 24)
	program := needs.Python(t, "sys") + " " + path
	for seed := *firstScript; seed < *firstScript+*scripts; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l := lab.in(t)
			s := generateScript(uint64(seed), program)
			together, apart := fmt.Sprint("together", seed), fmt.Sprint("apart", seed)
			id := l.submit("ana", s.text, api.AddRequest{Project: together})
			if s.interrupted {
				l.reached(id, 1)
				l.Propose("ana", &fsm.Cancel{Experiments: []uint64{id}})
				l.WaitStatus(id, fsm.Cancelled)
				l.Propose("ana", &fsm.Retry{Experiments: []uint64{id}})
			}
			var ids []uint64
			for _, command := range s.commands {
				variables, words, _ := strings.Cut(command, "; ")
				argv := slices.Concat([]string{"env"}, strings.Fields(variables)[1:], strings.Fields(words))
				added, err := l.Client().Add(t.Context(), api.AddRequest{Project: apart, Command: argv})
				fixture.Must(t, err)
				ids = append(ids, added.Experiments[0].ID)
			}
			for _, id := range ids {
				l.firstEnded(id)
			}
			l.WaitStatus(id, fsm.Completed)
			until(t, "the complete results", func(context.Context) bool {
				isUnread := func(id uint64) bool { return l.View().Experiment(id).ReadWith() == fsm.Unread }
				return !isUnread(id) && !slices.ContainsFunc(ids, isUnread)
			})
			d := l.WaitStatus(id, fsm.Completed)
			why, err := l.Client().Why(t.Context(), id)
			fixture.Must(t, err)
			if (why.Conditions.Find(api.ConditionWarning).Message == "") != (d.Conditions.Find(api.ConditionWarning).Message == "") {
				t.Errorf("why warns %q, but the run warns %q", why.Conditions.Find(api.ConditionWarning).Message, d.Conditions.Find(api.ConditionWarning).Message)
			}
			got, notes := l.means(together)
			want, _ := l.means(apart)
			switch {
			case len(want) == 0:
				t.Fatal("the separate runs have no table")
			case slices.Equal(got, want):
				if hasFailure := strings.Contains(fmt.Sprint(want), "failed"); hasFailure != (d.Conditions.Find(api.ConditionWarning).Message != "") {
					t.Errorf("%s\nwarns %q about %q", s.text, d.Conditions.Find(api.ConditionWarning).Message, want)
				}
			case s.excuse != "" && d.Conditions.Find(api.ConditionWarning).Message != "" && (strings.Contains(notes, s.excuse) || strings.Contains(notes, "cut off")):
				t.Log("the table says why it differs:", s.excuse)
			default:
				t.Errorf("%s\ngives\n%s\n%s\n%s\nwant\n%s", s.text, strings.Join(got, "\n"), notes, d.Conditions.Find(api.ConditionWarning).Message, strings.Join(want, "\n"))
			}
		})
	}
}
