package submit

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/results"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// previewUpload notes what u would ship, and returns its closed snapshot, if any.
func previewUpload(ctx context.Context, p *report, u upload) (*ship.Snapshot, error) {
	s, dir, err := u.take(ctx, p.ios)
	if err != nil {
		return nil, err
	}
	p.notes(u.notes(s))
	if s == nil {
		return nil, nil
	}
	p.unshipped = fmt.Sprintf("code %s (%s)", dir, s.Summary())
	return s, s.Close()
}

// printInputs prints the inputs of a preview, with the code that it has not shipped.
func (p *report) printInputs(list []api.ListedInput) {
	if p.unshipped != "" {
		list = slices.DeleteFunc(slices.Clone(list), func(in api.ListedInput) bool { return in.Kind == api.InputCode })
		list = slices.Insert(list, 0, api.ListedInput{Way: api.WayShipped, Sentence: p.unshipped})
	}
	if len(list) > 0 {
		fmt.Fprintln(p.ios.Stdout, "\ninputs:")
	}
	display.InputList(func(way, text string) { fmt.Fprintf(p.ios.Stdout, "  %-12s %s\n", way, term.Plain(text)) }, list)
}

func (p *report) printPreview(made api.Preview) error {
	ios := p.ios
	if ios.JSON {
		return ios.PrintJSON(made)
	}
	p.missed = nil // the list has them
	p.finish("Would use", api.Added{Warnings: made.Warnings, Filled: made.Filled, Supplied: made.Supplied, Secrets: made.Secrets, ChosenFiles: made.Spec.ChosenFiles})
	each := ""
	if made.Count > 1 {
		each = "each "
	}
	fmt.Fprintf(ios.Stdout, "Would add %s to project %s, %son %s\n", term.Count(made.Count, "run"), term.Plain(made.Project), each, term.Plain(display.Device(made.Spec.Device)))
	if m := made.Mistake; m != nil && made.Fits != nil && m.Message == made.Fits.Waiting {
		fmt.Fprintln(ios.Stdout, "But", term.Plain(m.String()))
	} else if made.Fits != nil {
		fmt.Fprintln(ios.Stdout, term.Plain(start(*made.Fits, made.Count)))
		if made.Fits.Now < made.Count {
			fmt.Fprintln(ios.Stdout, term.Plain(made.Fits.StartText(time.Now())))
		}
	}
	p.printInputs(made.Spec.InputList)
	if s := made.Search; s != nil {
		fmt.Fprintln(ios.Stdout)
		results.PrintSearchPlan(ios, s)
		if s.Seed == nil {
			fmt.Fprint(ios.Stdout, "\nExample values (the search has no seed):")
		}
	}
	if made.Count > 1 {
		fmt.Fprintln(ios.Stdout)
		for _, e := range made.Experiments {
			fmt.Fprintf(ios.Stdout, "%4d  %s\n", e.Ordinal+1, term.Plain(display.Params(e.Params)))
		}
	}
	if more := made.Count - len(made.Experiments); more > 0 {
		fmt.Fprintf(ios.Stdout, "and %d more\n", more)
	}
	if len(made.Experiments) > 0 {
		printFirst(ios, made.Experiments[0], made.Count)
	}
	return nil
}

// printFilled prints the settings that were added to a config, and the components that come from a
// library.
func printFilled(ios *term.IO, filled, supplied []string) {
	if len(filled) > 0 {
		fmt.Fprintln(ios.Stderr, "note: cvlab-kit requires settings that the config omits")
	}
	for _, setting := range filled {
		fmt.Fprintf(ios.Stderr, "added: %s\n", term.Plain(setting))
	}
	for _, component := range supplied {
		fmt.Fprintf(ios.Stderr, "supplied: %s, which cvlab-kit lacks\n", term.Plain(component))
	}
}

// printFirst shows what the first experiment is given; the others differ in the values that were
// listed.
func printFirst(ios *term.IO, e api.PreviewItem, count int) {
	of := ""
	if count > 1 {
		of = " of the first run"
	}
	if len(e.Command) > 0 {
		fmt.Fprintf(ios.Stdout, "\ncommand%s: %s\n", of, term.Plain(strings.Join(e.Command, " ")))
	}
	if e.Config != "" {
		fmt.Fprintf(ios.Stdout, "\nconfig%s:\n%s\n", of, term.PlainLines(strings.TrimRight(e.Config, "\n")))
	}
}

// start says how many could start at once, and what the others would wait for.
func start(f api.Fits, count int) string {
	switch {
	case f.Now >= count && count == 1:
		return "It could start now"
	case f.Now >= count:
		return "All could start now"
	case f.Now > 0:
		return fmt.Sprintf("%d could start now; %s", f.Now, f.Waiting)
	}
	return "Would wait: " + f.Waiting
}

// fill completes a config with what its agent asks for, and says what it has added.
func fill(ctx context.Context, ios *term.IO, c *client.Client, r *api.AddRequest) error {
	if r.Config == "" {
		return exitcode.Usagef("--fill applies only to cvlab-kit configs, not to commands")
	}
	made, err := c.Preview(ctx, *r)
	if err != nil {
		return err
	}
	if made.Proposal == nil {
		fmt.Fprintln(ios.Stderr, "Nothing to fill in: the config has all keys that its agent requires, or no machine has cvlab-kit to check it")
		return nil
	}
	for _, change := range made.Proposal.Changes {
		fmt.Fprintf(ios.Stderr, "added: %s\n", term.Plain(change))
	}
	r.Config = made.Proposal.Config
	r.Set = nil
	return nil
}
