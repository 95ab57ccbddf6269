package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// preview says what a submission would make, and makes nothing.
func (p *program) preview(ctx context.Context, c *client.Client, r api.AddRequest, code string, at submittedCommand, with []string) error {
	made, err := c.Preview(ctx, r)
	if err != nil {
		return err
	}
	if code != "" {
		s, err := p.snapshot(ctx, code, at, with)
		if err != nil {
			return err
		}
		defer s.close()
		fmt.Fprintf(p.stderr, "would ship %s: %s\n", plain(code), plain(s.Summary()))
	}
	if p.json {
		return p.printJSON(made)
	}
	p.warn(made.Warnings)
	p.noteSecrets(made.Secrets)
	each := ""
	if made.Count > 1 {
		each = "each "
	}
	fmt.Fprintf(p.stdout, "would add %s to project %s, %son %s\n", counted(made.Count, "experiment"), plain(made.Project), each, plain(deviceText(made.Spec.Device)))
	if made.Fits != nil {
		fmt.Fprintln(p.stdout, plain(start(*made.Fits, made.Count)))
	}
	if s := made.Search; s != nil {
		fmt.Fprintln(p.stdout)
		p.printSearchPlan(s)
		if s.Seed == nil {
			fmt.Fprint(p.stdout, "\nthe values are examples, since the search names no seed:")
		}
	}
	if made.Count > 1 {
		fmt.Fprintln(p.stdout)
		for _, e := range made.Experiments {
			fmt.Fprintf(p.stdout, "%4d  %s\n", e.Ordinal+1, plain(params(e.Params)))
		}
	}
	if more := made.Count - len(made.Experiments); more > 0 {
		fmt.Fprintf(p.stdout, "and %d more\n", more)
	}
	if len(made.Experiments) > 0 {
		p.printFirst(made.Experiments[0], made.Count)
	}
	return nil
}

// printFirst shows what the first experiment is given; the others differ in the values that were listed.
func (p *program) printFirst(e api.PreviewItem, count int) {
	of := ""
	if count > 1 {
		of = " of the first"
	}
	if len(e.Command) > 0 {
		fmt.Fprintf(p.stdout, "\ncommand%s: %s\n", of, plain(strings.Join(e.Command, " ")))
	}
	if e.Config != "" {
		fmt.Fprintf(p.stdout, "\nconfig%s:\n%s\n", of, plainLines(strings.TrimRight(e.Config, "\n")))
	}
}

// start says how many could start at once, and what the others would wait for.
func start(f api.Fits, count int) string {
	switch {
	case f.Now >= count && count == 1:
		return "it could start now"
	case f.Now >= count:
		return "all could start now"
	case f.Now > 0:
		return fmt.Sprintf("%d could start now; %s", f.Now, f.Waiting)
	}
	return "would wait: " + f.Waiting
}

// deviceText writes a device as people say it.
func deviceText(device string) string {
	if rest, ok := strings.CutPrefix(device, "auto"); ok {
		return "any GPU" + rest
	}
	return device
}

// fill completes a config with what its agent asks for, and says what it has added.
func (p *program) fill(ctx context.Context, c *client.Client, r *api.AddRequest) error {
	if r.Config == "" {
		return usage("--fill is for configs of cvlab-kit, not for commands")
	}
	made, err := c.Preview(ctx, *r)
	if err != nil {
		return err
	}
	if made.Proposal == nil {
		fmt.Fprintln(p.stderr, "nothing to add: the config has what its agent asks for, or no machine has a cvlab-kit that could tell")
		return nil
	}
	for _, change := range made.Proposal.Changes {
		fmt.Fprintf(p.stderr, "added: %s\n", plain(change))
	}
	r.Config, r.Set = made.Proposal.Config, nil
	return nil
}
