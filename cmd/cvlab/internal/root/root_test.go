package root

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/clitest"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/help"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// execute runs a command line that needs no server.
func execute(line string) (string, error) {
	var out bytes.Buffer
	root := New(cli.NewEnv(&term.IO{Stdout: &out, Stderr: &out}))
	root.SetArgs(strings.Fields(line))
	err := root.Execute()
	return out.String(), err
}

// allCommands returns the visible commands of a new tree.
func allCommands() []*cobra.Command {
	all := []*cobra.Command{New(cli.NewEnv(&term.IO{}))}
	for i := 0; i < len(all); i++ {
		all = append(all, slices.DeleteFunc(slices.Clone(all[i].Commands()), func(c *cobra.Command) bool { return c.Hidden })...)
	}
	return all
}

func TestCommands(t *testing.T) {
	all := allCommands()
	for _, c := range all[1:] {
		if c.Short == "" || strings.HasSuffix(c.Short, ".") {
			t.Errorf("%s: Short is %q, want a phrase without a period", c.CommandPath(), c.Short)
		}
		if !c.Runnable() && !c.HasSubCommands() && c.Name() != "example" {
			t.Errorf("%s does nothing", c.CommandPath())
		}
		if c.Parent() == c.Root() && c.GroupID == "" {
			t.Errorf("no help lists %s; add it to nouns.go", c.CommandPath())
		}
	}
}

func TestOverviewFitsOneScreen(t *testing.T) {
	text, err := execute("--help")
	if err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(text, "\n"); lines > 51 {
		t.Errorf("%d lines, want at most 51; shorten the summaries that wrap:\n%s", lines, text)
	}
	if !regexp.MustCompile(`(?s)\n  dev .*\n  run .*\n  queue .*\n  cancel .*\n  machine .*\n  admin `).MatchString(text) {
		t.Errorf("the commands are not in order of use:\n%s", text)
	}
}

// Only example commands may exceed 80 columns, since wrapping would break them.
func TestHelpWrapsAndListsEveryFlag(t *testing.T) {
	for _, c := range allCommands() {
		var out bytes.Buffer
		if err := help.Write(&out, c); err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(out.String(), "\n") {
			isExample := strings.HasPrefix(line, "  ") && strings.Contains(c.Long+"\n"+c.Example, line) && !strings.Contains(line, "  # ")
			if term.Columns(line) > 80 && !isExample {
				t.Errorf("%s: too wide: %s", c.CommandPath(), line)
			}
		}
		count := 0
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if count++; !f.Hidden && !strings.Contains(out.String(), "--"+f.Name) {
				t.Errorf("%s: the help lacks --%s", c.CommandPath(), f.Name)
			}
		})
		if count > 14 && strings.Contains(out.String(), "\nFlags:") {
			t.Errorf("%s has %d flags; group them in flaggroups.go", c.CommandPath(), count)
		}
	}
}

func TestUsageErrors(t *testing.T) {
	for line, want := range map[string]string{
		"ps":                  `Unknown command "ps". Did you mean queue?`,
		"ps --all":            `Unknown command "ps". Did you mean queue?`,
		"lsit":                `Unknown command "lsit". Did you mean cvlab dataset list or cvlab machine list or cvlab notify list?`,
		"resport":             `Unknown command "resport". Did you mean report?`,
		"lgos":                `Unknown command "lgos". Did you mean logs?`,
		"drian":               `Unknown command "drian". Did you mean cvlab machine drain?`,
		"sinfo":               `Unknown command "sinfo". Did you mean cvlab machine list?`,
		"fair-share":          `Unknown command "fair-share". Did you mean cvlab gpu fair-share?`,
		"machine lsit":        `Unknown command "lsit". Did you mean list?`,
		"machine rm gpu1":     `Unknown command "rm". Did you mean remove?`,
		"kill 3":              `Unknown command "kill". Did you mean cancel?`,
		"drain gpu1 --now":    `Unknown command "drain". Did you mean cvlab machine drain?`,
		"node drain gpu1":     `Unknown command "node". Did you mean cvlab machine drain?`,
		"runs retry 3":        `Unknown command "runs". Did you mean retry?`,
		"admin upgrade":       `Unknown command "upgrade". Did you mean cvlab upgrade?`,
		"run --nodes 2":       "unknown flag: --nodes. Did you mean --machines? See cvlab run --help",
		"run --environment x": "unknown flag: --environment. Did you mean --python? See cvlab run --help",
		"admin nonsense":      `Unknown command "nonsense". See cvlab admin --help`,
		"run --gpu 2":         "unknown flag: --gpu. Did you mean --gpus or --gpu-memory? See cvlab run --help",
		"logs 3 --nonsense":   "unknown flag: --nonsense. See cvlab logs --help",
		"run --machine m1":    "unknown flag: --machine. Choose a machine with --device MACHINE, or their number with --machines",
		"logs":                "Missing run ID. Usage: cvlab logs ID",
		"project set p":       "Missing --metric, --read, --unread, --keep or --share-code, or a default: --python or --on-resume. Usage: cvlab project set [NAME] [flags]",
		"project list p":      `Unexpected argument "p". Usage: cvlab project list`,
	} {
		if _, err := execute(line); err == nil || err.Error() != want || cli.ExitCode(err) != exitcode.Usage {
			t.Errorf("cvlab %s: got %v, want the usage error %s", line, err, want)
		}
	}
}

func TestVersionFlag(t *testing.T) {
	for _, format := range []string{"", " --json"} {
		want, err := execute("version" + format)
		if err != nil || !strings.Contains(want, cli.Version()) {
			t.Fatalf("cvlab version%s: %q, %v", format, want, err)
		}
		if got, err := execute("--version" + format); err != nil || got != want {
			t.Errorf("cvlab --version%s: got %q, %v; want %q", format, got, err, want)
		}
	}
}

func TestCommandsComplete(t *testing.T) {
	for line, want := range map[string]string{"machine dra": "drain\t", "machine drain --no": "--now\t", "retr": "retry\t"} {
		if got, err := execute("__complete " + line); err != nil || !strings.HasPrefix(got, want) {
			t.Errorf("completing %q: got %q, %v; want %q", line, got, err, want)
		}
	}
}

// helpOf returns what a help flag prints for a command.
func helpOf(t *testing.T, c *cobra.Command, flag string) string {
	t.Helper()
	text, err := execute(strings.TrimPrefix(c.CommandPath(), "cvlab") + " " + flag)
	if err != nil {
		t.Fatalf("%s %s: %v", c.CommandPath(), flag, err)
	}
	return text
}

func TestShortHelpFitsOneScreen(t *testing.T) {
	needs.Slow(t)
	flag, rare := regexp.MustCompile(`(?m)^  (-\w, )?--`), regexp.MustCompile(`(?m)^  --(resume|preemptible|no-snapshot) `)
	for _, c := range allCommands() {
		text := helpOf(t, c, "-h")
		height := 0
		for line := range strings.Lines(text) {
			height += 1 + (term.Columns(strings.TrimRight(line, "\n"))-1)/80
		}
		own, _, _ := strings.Cut(text, "Global flags:")
		if height > 40 || len(flag.FindAllString(own, -1)) > 12 || rare.MatchString(text) {
			t.Errorf("%s -h: want at most 40 lines and 12 everyday flags:\n%s", c.CommandPath(), text)
		}
		if text != helpOf(t, c, "--help") && !strings.HasSuffix(text, c.CommandPath()+" --help\n") {
			t.Errorf("%s -h does not point to --help:\n%s", c.CommandPath(), text)
		}
	}
	if text, _ := execute("run --help -- ls -h"); !rare.MatchString(text) {
		t.Errorf("run --help is not the full help:\n%s", text)
	}
}

func TestHelpUsesOneWordPerConcept(t *testing.T) {
	needs.Slow(t)
	old := regexp.MustCompile(`(?i)\b(experiments?|nodes?|unreachable|ckpt ls|cvlab media)\b`)
	accountRule := regexp.MustCompile(`person\|node|\n  node  |or\s+node\s+for`)
	for _, c := range allCommands() {
		text := helpOf(t, c, "--help")
		if found := old.FindAllString(accountRule.ReplaceAllString(text, ""), -1); found != nil {
			t.Errorf("the help of %s says %q", c.CommandPath(), found)
		}
		if shown := strings.Contains(text, "\n  --data "); shown && !slices.Contains(localCommands, strings.TrimPrefix(c.CommandPath(), "cvlab ")) {
			t.Errorf("the help of %s shows --data", c.CommandPath())
		}
	}
}

func TestMistakenDataFlag(t *testing.T) {
	clitest.AtHome(t)
	_, err := execute("run --data " + t.TempDir() + " -- true")
	if cli.ExitCode(err) != exitcode.Unreachable || !strings.Contains(err.Error(), "--dataset NAME or --local-data DIR") {
		t.Errorf("got %v, want the flags for training data", err)
	}
}
