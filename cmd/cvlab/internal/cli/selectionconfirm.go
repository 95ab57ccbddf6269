package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// NewChange is like NewSelection, for a command that changes runs. It also adds --yes.
func (env *Env) NewChange(c *cobra.Command) *Selection {
	s := env.NewSelection(c)
	c.Flags().BoolVarP(&s.Yes, "yes", "y", false, "do not ask before changing other people's runs")
	return s
}

// Confirmed returns the runs that a command changes. statuses are those that the change applies
// to, or none for all. If a selector or a range includes other people's runs, it asks first on a
// terminal, and returns exactly the runs that the user has seen.
func (s *Selection) Confirmed(ctx context.Context, args []string, statuses ...fsm.Status) (Runs, error) {
	r, err := s.Require(ctx, args)
	if err != nil {
		return r, err
	}
	r = r.Among(statuses...)
	if !r.HasSelector() && !r.hasRange {
		return r, nil
	}
	c, err := s.env.Connect()
	if err != nil {
		return r, err
	}
	affected := r
	if !r.HasSelector() {
		affected.Status = statuses
	}
	o, err := s.owners(ctx, c, affected)
	switch {
	case err != nil || o.me == "":
		return r, err
	case o.includeOthers():
		return s.ask(ctx, o)
	case r.HasSelector() && r.User == "":
		r.User = o.me // somebody else's run may have come to match since
	}
	return r, nil
}

func (s *Selection) ask(ctx context.Context, o owners) (Runs, error) {
	fmt.Fprint(s.env.Stderr, o)
	agreed, err := s.env.Confirm(ctx, fmt.Sprintf("Apply %q to %s?", s.cmd.Name(), term.Count(len(o.runs), "run")))
	if err != nil {
		return Runs{}, err
	}
	if !agreed {
		return Runs{}, errors.New("nothing was changed\nTo select only your own runs, use --mine")
	}
	var confirmed Runs
	for _, e := range o.runs {
		confirmed.IDs = append(confirmed.IDs, e.ID)
	}
	return confirmed, nil
}

// ShowOwners says whose runs ids are, if some are other people's. It is for a command that asks a
// question of its own next.
func (s *Selection) ShowOwners(ctx context.Context, c *client.Client, ids []uint64) error {
	o, err := s.owners(ctx, c, Runs{IDs: ids})
	if err == nil && o.includeOthers() {
		fmt.Fprint(s.env.Stderr, o)
	}
	return err
}

// owners describes whose runs a command would change.
type owners struct {
	me   string
	runs []api.Experiment
}

// owners lists r for a question. It returns the zero value if there is nothing to ask: with --yes,
// without a terminal, or if the caller can change only her own runs.
func (s *Selection) owners(ctx context.Context, c *client.Client, r Runs) (owners, error) {
	if s.Yes || !s.env.CanAsk() {
		return owners{}, nil
	}
	me, err := c.Me(ctx)
	if err != nil || !me.Role.Allows(fsm.Admin) || r.User == me.User {
		return owners{}, err
	}
	runs, err := r.List(ctx, c)
	return owners{me: me.User, runs: runs}, err
}

// includeOthers reports whether any of the runs is not the caller's.
func (o owners) includeOthers() bool {
	return slices.ContainsFunc(o.runs, func(e api.Experiment) bool { return e.User != o.me })
}

// String returns a heading and a line for each user, with the IDs of her runs.
func (o owners) String() string {
	byUser := map[string][]uint64{}
	for _, e := range o.runs {
		byUser[e.User] = append(byUser[e.User], e.ID)
	}
	text := "This includes other people's runs:\n"
	for _, user := range slices.Sorted(maps.Keys(byUser)) {
		label := term.Plain(user)
		if user == o.me {
			label += " (you)"
		}
		text += fmt.Sprintf("  %s: %s (%s)\n", label, term.Count(len(byUser[user]), "run"), display.Ranges(byUser[user]))
	}
	return text
}
