//go:build full

package main

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/fsm"
)

// converse runs a command on a terminal, calls answer for each question, and returns all that the
// terminal has shown.
func (u *person) converse(answer func() string, args ...string) (shown string, code int) {
	u.t.Helper()
	master, slave := pty(u.t)
	cmd, cancel := u.command(args...)
	defer cancel()
	cmd.Stdin = slave
	cmd.Stdout = slave
	cmd.Stderr = slave
	if err := cmd.Start(); err != nil {
		u.t.Fatal(err)
	}
	slave.Close()
	for screen := bufio.NewReader(master); ; {
		text, err := screen.ReadString(']')
		shown += text
		if err != nil { // EIO, once the command has exited
			break
		}
		if strings.Contains(text, "[y/N") {
			_, _ = io.WriteString(master, answer()+"\n") // the output shows a failure
		}
	}
	_ = cmd.Wait()
	return strings.ReplaceAll(shown, "\r\n", "\n"), cmd.ProcessState.ExitCode()
}

// selectionLab is a lab with the administrator root and the members ana and bob.
type selectionLab struct {
	*lab
	m              *machine
	root, ana, bob *person
}

func TestSelection(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	m := l.machines[0]
	member := func(name string) *person {
		token := strings.TrimSpace(m.must("token", "create", "--user", name, "--role", "member"))
		return newPerson(t, "CVLAB_SERVER_URL=http://"+m.HTTP, "CVLAB_TOKEN="+token)
	}
	s := selectionLab{lab: l, m: m, root: newPerson(t, "CVLAB_DATA_DIR="+m.Dir), ana: member("ana"), bob: member("bob")}
	const train = "mkdir preds; echo {lr} > preds/a.txt; echo {lr} > best.pt; echo val_acc={lr}"
	wantOutput(t, s.ana, 0, append(say("run --name grid --project vit --gpus 0 --no-code --set lr=[0.1,0.2,0.3] -- sh -c"), train), "1-3")
	wantOutput(t, s.ana, 0, say("wait --sweep grid"), "3 completed")
	// The parts share the runs, and their IDs depend on the order.
	_ = t.Run("find", s.find) && t.Run("get", s.get) && t.Run("replace", s.replace) && t.Run("change", s.change) && t.Run("others", s.others)
}

// wantOutput runs a command without a terminal, and checks its exit code and output. A word that
// starts with "!" must be absent.
func wantOutput(t *testing.T, u *person, code int, args []string, words ...string) string {
	t.Helper()
	out, errs, got := u.cvlab(args...)
	checkOutput(t, args, out+errs, got, code, words)
	return out
}

// wantDialog is like wantOutput on a terminal, with one answer to all questions.
func wantDialog(t *testing.T, u *person, answer string, code int, args []string, words ...string) {
	t.Helper()
	shown, got := u.converse(func() string { return answer }, args...)
	checkOutput(t, args, shown, got, code, words)
}

func checkOutput(t *testing.T, args []string, output string, got, code int, words []string) {
	t.Helper()
	if got != code {
		t.Fatalf("cvlab %v: exit code %d, want %d\n%s", args, got, code, output)
	}
	for _, word := range words {
		if text, absent := strings.CutPrefix(word, "!"); strings.Contains(output, text) == absent {
			t.Errorf("cvlab %v: want %q in:\n%s", args, word, output)
		}
	}
}

func wantFileText(t *testing.T, want string, path ...string) {
	t.Helper()
	if got, err := os.ReadFile(filepath.Join(path...)); string(got) != want {
		t.Errorf("%s has %q (%v), want %q", filepath.Join(path...), got, err, want)
	}
}

func (s selectionLab) find(t *testing.T) {
	for _, line := range []string{"queue lr=0.2", "queue 2", "queue 2-3 lr<0.3", "queue grid --text lr=0.2 --user me", "queue --since 7d lr=0.2"} {
		wantOutput(t, s.ana, 0, say("%s", line), "lr=0.2", "!lr=0.1", "!lr=0.3")
	}
	wantOutput(t, s.bob, 0, say("queue --mine grid"), "!lr=")
	wantOutput(t, s.ana, exitUsage, say("search lr=0.1"), "cvlab queue lr=0.1")
	wantDialog(t, s.ana, "", 0, say("queue"), "add --all")
	wantDialog(t, s.ana, "", 0, say("logs"), "newest run, 3", "val_acc=0.3")
	wantDialog(t, s.bob, "", exitUsage, say("logs"), "Missing run ID")
	for _, line := range []string{"table --mine lr>0.1", "table vit --text lr>0.1", "table --user ana --status completed --text lr>0.1"} {
		wantOutput(t, s.ana, 0, say("%s", line), "0.2", "0.3", "!0.1")
	}
	wantOutput(t, s.bob, exitFailed, say("table vit --mine"))
	wantOutput(t, s.ana, exitFailed, say("table vit --status failed"))
	wantOutput(t, s.ana, 0, say("wait --sweep 1 lr>0.2"), "3 completed", "!2 completed")
}

func (s selectionLab) get(t *testing.T) {
	for _, line := range []string{"2-3 preds", "2 3 preds", "2,3/preds", "lr>0.1 preds", "--mine --text lr>0.1 preds", "--sweep 1 2-9"} {
		dir := t.TempDir()
		wantOutput(t, s.ana, 0, say("get %s -o %s", line, dir), "!cvlab-1")
		wantFileText(t, "0.2\n", dir, "cvlab-2/preds/a.txt")
		wantFileText(t, "0.3\n", dir, "cvlab-3/preds/a.txt")
	}
	dir := t.TempDir()
	wantOutput(t, s.ana, 0, say("get lr<0.3:best -o %s", dir))
	wantFileText(t, "0.2\n", dir, "cvlab-2/best.pt")
	wantOutput(t, s.ana, exitcode.Partial, say("get 3-4:best -o %s", dir), "failed for 1 of 2 runs: 4")
	wantFileText(t, "0.3\n", dir, "cvlab-3/best.pt")
	wantOutput(t, s.ana, exitFailed, say("get 2 3 -o %s", dir), "cvlab get 2,3")

	wantOutput(t, s.ana, exitFailed, say("get --sweep 1 lr=0.1 -o %s", dir), "--text lr=0.1")

	wantOutput(t, s.ana, 0, say("files lr>0.1"), "Run 2:", "Run 3:", "preds/a.txt", "!Run 1:")
	wantOutput(t, s.ana, 0, say("files 1"), "preds/a.txt", "!Run 1:")
	var listed struct {
		Experiments []struct {
			ID     uint64
			Result struct{ Files []any }
		}
	}
	out := wantOutput(t, s.ana, 0, say("files 1-2 --json"))
	if err := json.Unmarshal([]byte(out), &listed); err != nil || len(listed.Experiments) != 2 || len(listed.Experiments[1].Result.Files) == 0 {
		t.Errorf("files 1-2 --json: %v\n%s", err, out)
	}
}

func (s selectionLab) replace(t *testing.T) {
	dir := t.TempDir()
	get := func(what string) []string { return say("get %s -o %s", what, dir) }
	wantDialog(t, s.ana, "n", 0, get("1"), "!Replace")
	wantDialog(t, s.ana, "n", 0, get("1:best"), "!Replace", "up to date")
	wantDialog(t, s.ana, "", exitFailed, get("2 best.pt"), "best.pt differs", "-o DIR")
	wantFileText(t, "0.1\n", dir, "best.pt")
	wantDialog(t, s.ana, "y", 0, get("2:best"), "Replace it?")
	wantFileText(t, "0.2\n", dir, "best.pt")
	wantDialog(t, s.ana, "n", 0, get("3:best -y"), "!Replace")
	wantFileText(t, "0.3\n", dir, "best.pt")
	wantOutput(t, s.ana, 0, get("1:best"), "note: "+filepath.Join(dir, "best.pt")+" differs")
	wantFileText(t, "0.1\n", dir, "best.pt")

	questions := 0
	if shown, code := s.ana.converse(func() string { questions++; return "all" }, get("2")...); code != 0 || questions != 1 {
		t.Errorf("answering all: exit code %d after %d questions\n%s", code, questions, shown)
	}
	wantFileText(t, "0.2\n", dir, "best.pt")
	wantFileText(t, "0.2\n", dir, "preds/a.txt")
}

func (s selectionLab) change(t *testing.T) {
	wantOutput(t, s.ana, 0, say("run --hold --name more --project vit --no-code --gpus 0 --set lr=[0.4,0.5] -- echo {lr}"), "4-5")
	wantOutput(t, s.ana, 0, say("run --hold --name lr=0.4 --no-code -- true"), "6")
	wantOutput(t, s.bob, 0, say("run --hold --project vit --no-code -- true"), "7")
	for _, c := range []struct{ line, want string }{
		{"tag 1 paper,draft", "tagged: 1\n"},
		{"tag tag:paper --mine final", "tagged: 1\n"},
		{"tag lr=0.4 --add named", "tagged: 6\n"}, // a name wins over a filter
		{"tag --text lr=0.4 filtered", "tagged: 4\n"},
		{"priority --sweep more low", "now low: 4-5\n"},
		{"time-limit --user me 2h", "time limit now 2h: 4-6\n"},
		{"resumable --mine no", "resumable now no: 4-6\n"},
		{"cancel 1-9 lr>0.4", "cancelled: 5\n"},
		{"cancel --mine", "cancelled: 4, 6\n"},
	} {
		if out, errs, code := s.ana.cvlab(say("%s", c.line)...); out != c.want || code != 0 || (errs != "" && !strings.HasPrefix(c.line, "priority")) {
			t.Errorf("cvlab %s: exit code %d, printed %q and %q; want only %q", c.line, code, out, errs, c.want)
		}
	}
	wantOutput(t, s.ana, exitFailed, say("cancel --mine"), "running, pending or held")
	wantOutput(t, s.ana, exitUsage, say("cancel all"), "--mine")
	wantOutput(t, s.ana, 0, say("retry --sweep more"), "back in the queue: 4-5")
	wantOutput(t, s.ana, 0, say("wait --mine"))
	wantOutput(t, s.ana, 0, say("delete --sweep more --dry-run"), "2 runs: 4-5")
	wantOutput(t, s.ana, exitUsage, say("delete 1 preds -y"), "takes no paths")
	wantOutput(t, s.ana, exitUsage, say("delete 1 lr=0.1 -y"), "takes no paths")
	s.waitStatus(s.m, 7, fsm.Held)
}

func (s selectionLab) others(t *testing.T) {
	account, err := user.Current()
	s.must(err)
	admin := account.Username // the node's own token acts under this name
	waiting := func(u *person) { wantOutput(t, u, 0, say("run --no-code --project lab --after 7 -- true")) }
	wantOutput(t, s.ana, 0, append(say("run --no-code --project lab --gpus 0 --"), "sleep", "600"), "8")
	s.waitStatus(s.m, 8, fsm.Running)
	waiting(s.ana)  // 9
	waiting(s.ana)  // 10
	waiting(s.root) // 11

	wantDialog(t, s.ana, "n", 0, say("move 10-11 --mine top"), "Moved 10 past 9", "!Apply")
	wantDialog(t, s.root, "n", 0, say("tag --mine own"), "tagged: 11", "!Apply")
	wantDialog(t, s.root, "n", 0, say("tag 9 one"), "tagged: 9", "!Apply")
	wantDialog(t, s.root, "n", exitFailed, say("cancel 1-11"), "ana: 3 runs (8-10)", "bob: 1 run (7)", admin+" (you): 1 run (11)", "nothing was changed")
	wantDialog(t, s.root, "n", exitFailed, say("delete --user ana lr=0.2"), "ana: 1 run (2)", "nothing was deleted")
	wantDialog(t, s.root, "n", 0, say("hold --user ana -y"), "held: 9-10", "!Apply")
	wantOutput(t, s.ana, 0, say("why 9"), "Held by "+admin)
	wantOutput(t, s.root, 0, say("release --project lab"), "released: 9-10", "!Apply")

	// A run that arrives during the question was not confirmed.
	shown, code := s.root.converse(func() string { waiting(s.bob); return "y" }, say("cancel --project lab")...)
	checkOutput(t, say("cancel --project lab"), shown, code, 0, []string{`Apply "cancel" to 4 runs?`, "cancelled: 8-11\n"})
	s.waitStatus(s.m, 8, fsm.Cancelled)
	s.waitStatus(s.m, 12, fsm.Pending)
	for _, id := range []int{8, 9} {
		wantOutput(t, s.ana, 0, say("why %d", id), "cancelled by "+admin)
		wantOutput(t, s.ana, 0, say("show %d", id), "cancelled by "+admin)
	}
	_, err = s.m.client().Cancel(t.Context(), 12, "maintenance")
	s.must(err)
	wantOutput(t, s.bob, 0, say("why 12"), "cancelled by "+admin+": maintenance")
}
