//go:build full

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
)

// retiredWord matches the words that only the API keeps. The IDs of some tokens begin with
// "node-".
var retiredWord = regexp.MustCompile(`(?i)\b(experiments?\b|nodes?\s)`)

// Every table fits a real terminal of 80 and of 120 columns, also with long and wide names.
func storyTables(t *testing.T, l *lab, m *machine) {
	long := strings.Repeat("폐결절-segmentation-", 3) + "v2"
	script := `for i in 1 2 3; do echo "Epoch $i/3 ` + strings.Repeat("auxiliary_", 5) + `loss: 0.${i}125 val_acc: 0.${i}{seed}25"; done; : {weight_decay}`
	first := m.added(t, "--project", long, "--name", long, "--device", "cpu", "--set", "seed=[1, 2]", "--set", "weight_decay=[0.000125, 0.0005]", "--", "sh", "-c", script)
	m.must("wait", "--sweep", first)
	failed := m.added(t, "--project", long, "--device", "cpu", "--", "sh", "-c", "echo KeyError: "+strings.Repeat("no_such_key_", 12)+" >&2; exit 1")
	l.ended(m, failed, fsm.Failed)
	held := m.added(t, "--project", long, "--name", long, "--hold", "--set", "lr=[1, 2, 3]", "--", "echo", "{lr}")
	defer m.must("cancel", "--project", long, "--status", "held")
	report := filepath.Join(l.dir, "report.md")
	l.must(os.WriteFile(report, []byte("# "+long+" "+long+"\n"), 0o644))
	m.must("report", "save", report)
	m.must("view", "save", long, "/queue?text="+strings.Repeat("lr%3C0.01+", 12))
	l.eventually(30*time.Second, "the sweep's results", func() bool {
		out, _, _ := m.cvlab("sweep", first)
		return strings.Contains(out, "MEAN OVER SEED") && strings.Contains(out, "counted  4 completed\n")
	})

	u := newPerson(t, "CVLAB_DATA_DIR="+m.Dir, "TERM=xterm", "NO_COLOR=", "LC_ALL=C.UTF-8")
	for _, width := range []int{80, 120} {
		for command := range strings.SplitSeq(fmt.Sprintf("queue,queue --all,queue --all --unfold,queue --sweep %[1]s --sort best.val_acc,"+
			"mine --since -1d,show %[1]s,show %[2]s,sweep,sweep %[1]s,table %[1]s,metrics %[1]s,files %[1]s,diff %[1]s %[2]s,"+
			"project list,project show %[3]s,machine list,cluster,gpu timeline,gpu fair-share,gpu usage --by project,"+
			"limit,user list,token list,report list,view list", first, failed, long), ",") {
			output := u.onTerminalOf(width, strings.Fields(command)...)
			wantTablesFit(t, width, command, output)
			if word := retiredWord.FindString(term.Unstyle(output)); word != "" {
				t.Errorf("cvlab %s says %q on a terminal:\n%s", command, word, output)
			}
		}
		for _, id := range []string{first, failed, held} {
			if got := u.onTerminalOf(width, "why", id); strings.Count(got, "\n") > 4 || strings.HasPrefix(got, "cvlab:") {
				t.Errorf("cvlab why %s at %d columns: want at most four lines:\n%s", id, width, got)
			}
		}
	}

	if got := term.Unstyle(u.onTerminalOf(120, "queue", "--mine")); !strings.Contains(got, "\nsweep "+held+" ") || !strings.Contains(got, "3 held") {
		t.Errorf("the sweep is not folded into one row:\n%s", got)
	}
	if got := u.onTerminalOf(80, "why", failed, "--details"); !strings.Contains(got, "cvlab shell --like "+failed) {
		t.Errorf("cvlab why --details is not complete:\n%s", got)
	}
	for command := range strings.SplitSeq(fmt.Sprintf("queue --sweep %[1]s,show %[1]s,show %[2]s,why %[2]s --details,sweep %[1]s,"+
		"table %[1]s,metrics %[1]s,files %[1]s --all,diff %[1]s %[2]s,project show %[3]s,cluster,limit,user list", first, failed, long), ",") {
		wantSameWordsInPipe(t, u, strings.Fields(command))
	}
	for _, setting := range []string{"NO_COLOR=1", "TERM=dumb"} {
		plain := newPerson(t, "CVLAB_DATA_DIR="+m.Dir, "TERM=xterm", "NO_COLOR=", setting)
		if got := plain.onTerminalOf(80, "queue"); strings.Contains(got, "\x1b") || !strings.Contains(got, "STATUS") {
			t.Errorf("with %s the terminal got %q", setting, got)
		}
	}
	if out, _, _ := u.cvlab("queue", "--mine"); strings.Count(out, long+"  lr=") != 3 || strings.Contains(out, "\x1b") {
		t.Errorf("a pipe does not get every experiment in full:\n%s", out)
	}
}

// passingTime matches the values that change between two commands.
var passingTime = regexp.MustCompile(`\b(\d+m)?\d+s( ago)?\b|\bnow\b`)

// columnName matches a word of a table's header.
var columnName = regexp.MustCompile(`^[A-Z]{2,}$`)

// wantSameWordsInPipe checks that a pipe gets the words of a wide terminal, without colors and
// without the hints at the end. Only the pipe has the columns that are empty.
func wantSameWordsInPipe(t *testing.T, u *person, args []string) {
	t.Helper()
	words := func(text string) []string {
		all := strings.Fields(passingTime.ReplaceAllString(text, "-"))
		return slices.DeleteFunc(all, func(word string) bool { return word == "-" })
	}
	var piped, shown string
	for range 3 { // a measurement may arrive between two commands
		out, notes, _ := u.cvlab(args...)
		piped = out + notes
		shown = term.Unstyle(u.onTerminalOf(500, args...))
		rest := words(shown)
		same := piped != "" && !strings.Contains(piped, "\x1b")
		for _, word := range words(piped) {
			if len(rest) > 0 && rest[0] == word {
				rest = rest[1:]
			} else if !columnName.MatchString(word) {
				same = false
			}
		}
		onlyHintsLeft := len(rest) == 0 || strings.Contains(strings.ReplaceAll(shown, "\r", ""), "\n\n"+rest[0])
		if same && onlyHintsLeft {
			return
		}
	}
	t.Errorf("cvlab %s prints on a terminal:\n%s\nand in a pipe:\n%s", args, shown, piped)
}

// wantTablesFit checks that output has a table, and that all tables fit the width. A table begins
// with a header of several bold cells, and ends before an empty line.
func wantTablesFit(t *testing.T, width int, command, output string) {
	t.Helper()
	tables := 0
	inside := false
	for line := range strings.SplitSeq(output, "\n") {
		if !inside && strings.Count(line, "\x1b[1m") > 1 {
			tables++
			inside = true
		}
		if inside = inside && line != ""; inside && term.Columns(line) > width {
			t.Errorf("cvlab %s: a line is wider than %d columns:\n%s", command, width, line)
		}
	}
	if tables == 0 {
		t.Errorf("cvlab %s printed no table:\n%s", command, output)
	}
}
