package results

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
)

// getArgs holds the arguments of a get for several runs.
type getArgs struct {
	runs []string
	// suffix follows each ID, as in 19-21:best. path is a second argument, if there is one.
	suffix string
	path   []string
}

// runSelected downloads the files of one run, or those of several into a directory each.
func (d download) runSelected(cmd *cobra.Command, env *cli.Env, s *cli.Selection, args []string) error {
	ctx := cmd.Context()
	if len(args) == 0 && !s.Given() {
		return cli.UsageError(cmd, "Missing run ID")
	}
	a, several := splitGetArgs(args, s.Given())
	if !several && len(args) > 2 {
		return cli.UsageError(cmd, fmt.Sprintf("Unexpected argument %q", args[2]))
	}
	if !several {
		err := d.runOne(ctx, env, args)
		// The name of a run may look like a list or a filter, and takes precedence.
		if !errors.Is(err, cli.ErrNoSuchName) || !isListOrFilter(args[0]) {
			return err
		}
		a = getArgs{path: args[1:]}
		a.takeRuns(args[0])
	}
	if len(a.path) > 1 {
		return cli.UsageError(cmd, fmt.Sprintf("Unexpected argument %q", a.path[1]))
	}
	ids, err := runsWithFiles(ctx, env, s, a.runs)
	if err != nil {
		return err
	}
	err = forEachRun(ctx, env, ids, func(env *cli.Env, id uint64) error {
		one := d
		one.dir = filepath.Join(d.dir, fmt.Sprintf("cvlab-%d", id))
		return one.run(ctx, env, append([]string{term.ID(id) + a.suffix}, a.path...))
	})
	if err != nil && len(a.path) == 1 && cli.IsFilter(a.path[0]) {
		return fmt.Errorf("%w\nThe last argument is a path. For a filter, use: --text %s", err, cmdline.ShellWord(a.path[0]))
	}
	return err
}

func isListOrFilter(word string) bool { return strings.Contains(word, ",") || cli.IsFilter(word) }

// splitGetArgs separates the leading IDs from the path, and reports whether the form of the
// arguments stands for several runs. In "get 17 100", 100 is a path.
func splitGetArgs(args []string, hasSelector bool) (a getArgs, several bool) {
	for len(args) > 0 && a.suffix == "" {
		end := strings.IndexAny(args[0]+"/", ":/")
		if end == 0 || cli.IsName(args[0][:end]) || (end < len(args[0]) && len(a.runs) > 0) {
			break
		}
		a.runs = append(a.runs, args[0][:end])
		a.suffix = args[0][end:]
		args = args[1:]
	}
	a.path = args
	isList := len(a.runs) > 0 && strings.ContainsAny(a.runs[0], ",-")
	return a, hasSelector || isList || (len(a.runs) > 1 && len(a.runs)+len(a.path) > 2)
}

// takeRuns sets the runs to a list of names or a filter, which may end in :best or :last.
func (a *getArgs) takeRuns(word string) {
	for _, suffix := range []string{":best", ":last"} {
		if runs, found := strings.CutSuffix(word, suffix); found && isListOrFilter(runs) && !strings.HasSuffix(runs, " tag") {
			word = runs
			a.suffix = suffix
			break
		}
	}
	a.runs = []string{word}
}

// runOne downloads the files of one run, and names the command that the user may have meant.
func (d download) runOne(ctx context.Context, env *cli.Env, args []string) error {
	err := d.run(ctx, env, args)
	if len(args) == 2 && !cli.IsName(args[0]+args[1]) && err != nil {
		return fmt.Errorf("%w\nTo download several runs, separate them with commas: cvlab get %s,%s", err, args[0], args[1])
	}
	wholeRun := len(args) == 1 && !strings.ContainsAny(args[0], ":/")
	if err == nil && wholeRun && d.dir != "" && !env.JSON {
		d.hintAtPath(env.IO, args[0])
	}
	return err
}

// hintAtPath tells a user who chose the destination how to get a result without the directories
// around it.
func (d download) hintAtPath(ios *term.IO, run string) {
	entries, _ := os.ReadDir(filepath.Join(d.dir, "code")) // a run without shipped code has none
	if len(entries) == 0 {
		return
	}
	first := max(slices.IndexFunc(entries, os.DirEntry.IsDir), 0)
	ios.Hint("The program's files are in code/, and its output is in .cvlab/.\nTo download only a part, name it: cvlab get %s %s -o %s",
		cmdline.ShellWord(run), cmdline.ShellWord(entries[first].Name()), cmdline.ShellWord(d.dir))
}
