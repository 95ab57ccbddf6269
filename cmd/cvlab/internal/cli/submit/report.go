package submit

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// report prints what happens to a submission: each warning once and as early as possible, and at
// the end one line with everything that the runs get.
type report struct {
	ios *term.IO
	// uses holds the parts of that line, and warned the warnings that are already printed.
	uses, warned []string
	// missed names the files that stay behind although the runs may need them.
	missed []string
	// unshipped describes the code that a preview has read, but not uploaded.
	unshipped string
	// repeated is set if the previous submission had the same directory and notes.
	repeated bool
	// followed is set if the command goes on to show the output.
	followed bool
	// preview returns the warnings that the submission will get. It may be nil.
	preview func() (api.Preview, error)
}

// newReport returns a report that also shows the snapshots for which c's submissions wait.
func newReport(ios *term.IO, c *client.Client) *report {
	p := &report{ios: ios}
	c.OnSnapshot = func(ctx context.Context, scan api.Scan) error {
		_, err := p.awaitSnapshot(ctx, c, scan)
		return err
	}
	return p
}

func (p *report) use(format string, args ...any) {
	p.uses = append(p.uses, fmt.Sprintf(format, args...))
}

func (p *report) useSnapshot(name string, scan api.Scan) {
	if tree := scan.Trees[0]; scan.Unchanged {
		p.use("environment %s (unchanged)", name)
	} else {
		p.use("environment %s (%s, %s, %s new)", name, term.Count(int(tree.Files), "file"), term.Size(uint64(tree.Bytes)), term.Size(uint64(tree.NewBytes)))
	}
}

// useDatasets adds the datasets, each version once with all of its paths.
func (p *report) useDatasets(inputs []api.Input) {
	at := map[string]int{}
	for _, in := range inputs {
		if i, seen := at[in.Tree]; seen {
			p.uses[i] += " and at " + in.Path
		} else if in.Kind == string(fsm.TreeDataset) {
			at[in.Tree] = len(p.uses)
			p.use("dataset %s", display.Input(in))
		}
	}
}

// notesOnce prints the notes about the code, unless the previous submission has printed the same.
func (p *report) notesOnce(notes []string) {
	if dir, err := os.UserCacheDir(); err == nil {
		file := filepath.Join(dir, "cvlab", "last-notes")
		sum := sha256.Sum256(fmt.Appendln(nil, ship.Resolve("."), notes))
		p.repeated = head(file, sha256.Size) == string(sum[:])
		_, noHome := os.Stat(filepath.Dir(dir)) // a missing home must not be created
		if noHome == nil && !p.repeated && !p.ios.JSON && os.MkdirAll(filepath.Dir(file), 0o700) == nil {
			_ = os.WriteFile(file, sum[:], 0o600) // at worst, the notes are repeated
		}
	}
	if !p.repeated {
		p.notes(notes)
	}
}

func (p *report) notes(notes []string) {
	for _, note := range notes {
		fmt.Fprintf(p.ios.Stderr, "note: %s\n", term.Plain(note))
	}
}

// warn prints the warnings that are new.
func (p *report) warn(warnings []api.Problem) {
	for _, w := range warnings {
		if !slices.Contains(p.warned, w.String()) {
			p.warned = append(p.warned, w.String())
			display.PrintWarnings(p.ios, []api.Problem{w})
		}
	}
}

// warnEarly prints the server's warnings before a long wait.
func (p *report) warnEarly() {
	if p.preview == nil || p.ios.JSON {
		return
	}
	made, _ := p.preview() // the submission reports the error
	p.preview = nil
	p.warn(made.Warnings)
}

// finish prints the remaining warnings, what the server has added or chosen, and the summary.
func (p *report) finish(verb string, a api.Added) {
	if p.ios.JSON {
		return
	}
	p.warn(a.Warnings)
	printFilled(p.ios, a.Filled, a.Supplied)
	for _, f := range a.ChosenFiles {
		fmt.Fprintf(p.ios.Stderr, "file: %s\n", term.Plain(display.ChosenFile(f)))
	}
	if scan := a.Snapshot; scan != nil {
		p.useSnapshot(scan.Node+":"+scan.Path, *scan)
	}
	p.useDatasets(a.Inputs)
	if len(a.Secrets) > 0 {
		p.use("secrets: %s", api.SecretsText(a.Secrets))
	}
	if len(p.missed) > 0 {
		p.use("left behind: %s (to ship one: --with PATH)", ship.List(p.missed))
	}
	if len(p.uses) > 0 {
		fmt.Fprintln(p.ios.Stderr, verb, term.Plain(strings.Join(p.uses, "; ")))
	}
}

// printAdded prints the new experiments on standard output.
func (p *report) printAdded(a api.Added, key string) error {
	if p.ios.JSON {
		return p.ios.PrintJSON(struct {
			api.Added
			Key string `json:"key"`
		}{a, key})
	}
	hint := "View the queue: cvlab queue"
	switch n := len(a.Experiments); {
	case n == 1:
		e := a.Experiments[0]
		name := term.Plain(cmp.Or(e.Label, e.Name))
		fmt.Fprintf(p.ios.Stdout, "run %d added to the queue: %s%s\n", e.ID, name, p.inProject(e))
		hint = fmt.Sprintf("Follow its output: cvlab logs -f %d", a.Experiments[0].ID)
	case n > 1:
		added := fmt.Sprintf("runs %d-%d added to the queue (%d total)", a.Experiments[0].ID, a.Experiments[n-1].ID, n)
		fmt.Fprintln(p.ios.Stdout, added+p.inProject(a.Experiments[0]))
	}
	if !p.repeated && !p.followed {
		p.ios.Hint("%s", hint)
	}
	return nil
}
