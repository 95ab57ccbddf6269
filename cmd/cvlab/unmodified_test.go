//go:build integration

package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// The scripts in testdata/unmodified are interrupted as these epochs begin. Their best checkpoint
// is from before the first interruption.
const drainedAt, wipedAt = 3, 6

// gates is a directory through which a script reports its epochs, and the test holds it back.
type gates string

func newGates(t *testing.T) gates {
	t.Helper()
	g := gates(t.TempDir())
	for _, epoch := range []int{drainedAt, wipedAt} {
		if err := os.WriteFile(g.file(epoch), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return g
}

func (g gates) file(epoch int) string { return filepath.Join(string(g), strconv.Itoa(epoch)) }

// epochs returns the epochs that have begun, in order.
func (g gates) epochs() []string {
	text, _ := os.ReadFile(filepath.Join(string(g), "epochs")) // missing until the first epoch
	return strings.Fields(string(text))
}

func (g gates) reached(epoch int) bool { return slices.Contains(g.epochs(), strconv.Itoa(epoch)) }

func resultLine(output string) string { return regexp.MustCompile(`(?m)^RESULT .*`).FindString(output) }

// copied reports whether another machine has the newest quiet snapshot of an attempt that waits at
// a gate. The last save has one within seconds.
func copied(l privateDisks, host *machine, a api.Attempt, g gates) bool {
	waiting, err := os.Stat(filepath.Join(string(g), "epochs"))
	if err != nil || time.Since(waiting.ModTime()) < 10*time.Second {
		return false
	}
	point := func(m *machine) []byte {
		data, _ := os.ReadFile(filepath.Join(m.Dir, "archive", "runs", a.Token.String()+"_"+a.NodeID, "point")) // nil until it arrives
		return regexp.MustCompile(`"rev":\d+`).Find(data)
	}
	own := point(host)
	return own != nil && slices.ContainsFunc(l.machines, func(m *machine) bool { return m != host && bytes.Equal(point(m), own) })
}

// inTerminal runs a script, kills it at each gate and restarts it. It returns the script's result
// and the epochs that began.
func inTerminal(t *testing.T, python, script string) (result string, epochs []string) {
	t.Helper()
	dir := t.TempDir()
	g := newGates(t)
	l := &lab{t: t}
	l.must(os.CopyFS(dir, os.DirFS("testdata/unmodified")))
	command := func() *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), python, script)
		cmd.Dir = dir
		cmd.Env = append(processes.Environment(), "GATES="+string(g), "OMP_NUM_THREADS=1")
		return cmd
	}
	for _, epoch := range []int{drainedAt, wipedAt} {
		log := filepath.Join(t.TempDir(), "output")
		p, err := processes.Start(command(), log)
		l.must(err)
		l.eventually(5*time.Minute, script+" to reach its gate", func() bool { return g.reached(epoch) || p.HasEnded() })
		if p.HasEnded() {
			out, _ := os.ReadFile(log) // only for the message
			t.Fatalf("%s exited before epoch %d:\n%s", script, epoch, out)
		}
		l.must(p.Kill())
		l.must(os.Remove(g.file(epoch)))
	}
	out, err := command().CombinedOutput()
	result = resultLine(string(out))
	if err != nil || !regexp.MustCompile(`"out/(best-(epoch=)?[0-2]\.\w+|checkpoint-(4|8|12))"`).MatchString(result) {
		t.Fatalf("%s: %v; want a best checkpoint from before epoch %d:\n%s", script, err, drainedAt, out)
	}
	return result, g.epochs()
}

// TestRealFrameworksResume drains the machine of five trainings, then kills and wipes their next
// machine. Each must train the same epochs, and end with the same best checkpoint, weights and
// score, as the script that is interrupted at the same points in a terminal.
func TestRealFrameworksResume(t *testing.T) {
	environment := needs.Frameworks(t)
	type training struct {
		command []string
		result  string
		epochs  []string
	}
	var trainings []training
	for _, script := range []string{"plain.py", "with_lightning.py", "with_trainer.py"} {
		result, epochs := inTerminal(t, filepath.Join(environment, "bin", "python"), script)
		t.Logf("%s in a terminal: epochs %v, %s", script, epochs, result)
		trainings = append(trainings, training{[]string{"python", script}, result, epochs})
		if script != "plain.py" {
			trainings = append(trainings, training{[]string{"python", script, "helper"}, result, epochs})
		}
	}
	for name, samePath := range map[string]bool{"same data path": true, "different data paths": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newPrivateDisks(t, samePath, []string{"CVLAB_TEST_LEASE=30s,1s"}, "--cpu-slots", strconv.Itoa(len(trainings)))
			first := l.machines[0]
			second := l.machines[1]
			third := l.machines[2]
			l.must(os.CopyFS(l.projects, os.DirFS("testdata/unmodified")))
			l.must(os.WriteFile(filepath.Join(l.projects, "cvlab_run.py"), []byte(first.must("example", "python")), 0o644))
			first.must("machine", "drain", second.Name)
			first.must("machine", "drain", third.Name)

			held := make([]gates, len(trainings))
			for i, tr := range trainings {
				held[i] = newGates(t)
				args := []string{"run", "--gpus", "0", "--python", environment, "--env", "GATES=" + string(held[i]), "--env", "OMP_NUM_THREADS=1", "--"}
				cmd := exec.CommandContext(t.Context(), l.program(), append(args, tr.command...)...)
				cmd.Dir = l.projects
				cmd.Env = append(processes.Environment(), "CVLAB_DATA_DIR="+first.Dir)
				if out, err := cmd.CombinedOutput(); err != nil {
					t.Fatalf("submit %v: %v: %s", tr.command, err, bytes.TrimSpace(out))
				}
			}
			// each waits for a condition of every training.
			each := func(what string, holds func(id uint64, g gates) bool) {
				t.Helper()
				for i, g := range held {
					id := uint64(i + 1)
					l.eventually(10*time.Minute, "experiment "+word(id)+" "+what, func() bool {
						if d, err := third.client().Get(t.Context(), id); err == nil && d.Status == fsm.Failed {
							t.Fatalf("%v failed:\n%s%s", trainings[i].command, third.must("show", word(id)), third.must("logs", word(id)))
						}
						return holds(id, g)
					})
				}
			}
			// release opens a gate once the attempt that waits at it has ended.
			release := func(attempt, epoch int) {
				t.Helper()
				each("to be interrupted", func(id uint64, g gates) bool {
					d, err := third.client().Get(t.Context(), id)
					return err == nil && len(d.Attempts) >= attempt && d.Attempts[attempt-1].EndedAt != nil && os.Remove(g.file(epoch)) == nil
				})
			}

			each("to reach the first gate", func(_ uint64, g gates) bool { return g.reached(drainedAt) })
			// A script that waits at its gate uses up the time for a checkpoint and the grace
			// period.
			if _, errs, code := first.cvlabWithin(5*time.Minute, "machine", "drain", first.Name, "--now", "--yes"); code != 0 {
				t.Fatalf("drain: exit code %d: %s", code, errs)
			}
			release(1, drainedAt)
			first.must("machine", "resume", second.Name)
			each("to reach the second gate", func(_ uint64, g gates) bool { return g.reached(wipedAt) })
			each("to be copied", func(id uint64, g gates) bool { return copied(l, second, l.get(third, id).Attempts[1], g) })
			l.wipe(second)
			release(2, wipedAt)
			third.must("machine", "resume", third.Name)
			each("to complete", func(id uint64, _ gates) bool {
				d, err := third.client().Get(t.Context(), id)
				return err == nil && d.Status == fsm.Completed
			})

			for i, tr := range trainings {
				id := word(uint64(i + 1))
				output := third.must("logs", id)
				if got := resultLine(output); got != tr.result || !slices.Equal(held[i].epochs(), tr.epochs) {
					t.Errorf("%v: epochs %v, %s\nwant epochs %v, %s\n%s%s", tr.command, held[i].epochs(), got, tr.epochs, tr.result, third.must("show", id), output)
				}
			}
			t.Log(third.must("show", "2"), third.must("metrics", "2"), third.must("metrics", "4"))
		})
	}
}
