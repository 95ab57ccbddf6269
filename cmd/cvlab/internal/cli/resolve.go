package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

const (
	// NamePrefix marks an argument as a name even if it looks like an ID or a range.
	NamePrefix = "name:"
	// namesPerLookup bounds the response to one lookup, whatever the size of the history.
	namesPerLookup = 200
	// candidatesShown is the number of experiments that an error lists.
	candidatesShown = 8
)

// ExperimentID resolves an experiment's ID or name. A number is always an ID. A name must match
// exactly one experiment, whatever its status and owner, so that no command acts on a guess. Only a
// name needs a request.
func (env *Env) ExperimentID(ctx context.Context, word string) (uint64, error) {
	name, isName := asName(word)
	if !isName {
		return ParseID(word)
	}
	found, err := env.lookUp(ctx, name)
	if err != nil {
		return 0, err
	}
	return found.one(ctx)
}

// ExperimentIDs resolves lists of IDs, ranges and names, such as 3 5-9 or 3,baseline.
func (env *Env) ExperimentIDs(ctx context.Context, args []string) ([]uint64, error) {
	return env.resolveAll(ctx, args, env.ExperimentID)
}

// SweepID resolves a sweep's ID or name, or the name of any of its experiments.
func (env *Env) SweepID(ctx context.Context, word string) (uint64, error) {
	name, isName := asName(word)
	if !isName {
		return ParseID(word)
	}
	found, err := env.lookUp(ctx, name)
	if err != nil {
		return 0, err
	}
	return found.sweep(ctx)
}

// SweepIDs resolves lists of sweeps.
func (env *Env) SweepIDs(ctx context.Context, args []string) ([]uint64, error) {
	return env.resolveAll(ctx, args, env.SweepID)
}

// IsName reports whether an argument is a name rather than a list of IDs and ranges.
func IsName(word string) bool { return strings.Trim(word, "0123456789#,-") != "" }

func asName(word string) (name string, ok bool) {
	name = strings.TrimPrefix(word, NamePrefix)
	return name, IsName(word) && name != ""
}

func (env *Env) resolveAll(ctx context.Context, args []string, resolve func(context.Context, string) (uint64, error)) ([]uint64, error) {
	var all []uint64
	for _, arg := range args {
		words, err := env.splitList(ctx, arg)
		if err != nil {
			return nil, err
		}
		for _, word := range words {
			ids := make([]uint64, 1)
			if IsName(word) {
				ids[0], err = resolve(ctx, word)
			} else {
				ids, err = ParseIDs([]string{word})
			}
			if err != nil {
				return nil, err
			}
			all = append(all, ids...)
		}
	}
	return all, nil
}

// splitList splits an argument at its commas, unless they are part of a name such as lr=1,bs=8.
func (env *Env) splitList(ctx context.Context, arg string) ([]string, error) {
	if name, isName := asName(arg); isName && strings.Contains(name, ",") {
		if found, err := env.lookUp(ctx, name); err != nil || len(found.list) > 0 {
			return []string{arg}, err
		}
	}
	return strings.Split(arg, ","), nil
}

// matches is the result of looking up a name.
type matches struct {
	c     *client.Client
	name  string
	query api.QueueQuery
	list  []api.Experiment // newest first
	total int              // including those that are not in list
}

func (env *Env) lookUp(ctx context.Context, name string) (matches, error) {
	c, err := env.Connect()
	if err != nil {
		return matches{}, err
	}
	m := matches{c: c, name: name, query: api.QueueQuery{Name: name, Text: NameSearch(name), Limit: namesPerLookup}}
	page, err := c.Queue(ctx, m.query)
	m.list = page.Experiments
	m.total = len(m.list)
	if page.Next != "" {
		m.total = count(page)
	}
	return m, err
}

// NameSearch returns a search query that matches at least the names that contain text.
func NameSearch(text string) string {
	// A search cannot contain quotes, and has a limited length.
	text, _, _ = strings.Cut(strings.TrimLeft(text, `"`), `"`)
	text = strings.ToValidUTF8(text[:min(len(text), api.MaxName)], "")
	if text == "" {
		return ""
	}
	return `name:"` + text + `"`
}

func count(page api.Queue) (n int) {
	for _, k := range page.Counts {
		n += k
	}
	return n
}

// one returns the ID of the only match.
func (m matches) one(ctx context.Context) (uint64, error) {
	switch m.total {
	case 0:
		return 0, m.notFound(ctx)
	case 1:
		return m.list[0].ID, nil
	}
	list := candidates(m.list, m.total)
	if m.total > candidatesShown {
		list += "\nList them with: cvlab queue --all --text " + term.Plain(term.ShellLine([]string{m.query.Text}))
	}
	return 0, exitcode.Usagef("%d runs are named %q. Use an ID instead:%s", m.total, m.name, list)
}

// sweep returns the ID of the only sweep with a match.
func (m matches) sweep(ctx context.Context) (uint64, error) {
	var sweeps []api.Experiment // one match of each sweep, with the sweep's ID
	for _, e := range m.list {
		if e.Sweep != nil {
			e.ID = *e.Sweep
		}
		if !slices.ContainsFunc(sweeps, func(x api.Experiment) bool { return x.ID == e.ID }) {
			sweeps = append(sweeps, e)
		}
	}
	if len(sweeps) == 0 {
		return m.sweepOfThatName(ctx)
	}
	unique := len(sweeps) == 1
	if unique && m.total > len(m.list) {
		q := m.query
		q.Sweep = sweeps[0].ID
		q.Limit = 1
		page, err := m.c.Queue(ctx, q)
		if err != nil {
			return 0, err
		}
		unique = count(page) >= m.total
	}
	if unique {
		return sweeps[0].ID, nil
	}
	return 0, exitcode.Usagef("Several sweeps are named %q. Use an ID instead:%s\nList sweeps with: cvlab sweep", m.name, candidates(sweeps, len(sweeps)))
}

// sweepOfThatName finds a sweep whose experiments have names of their own.
func (m matches) sweepOfThatName(ctx context.Context) (uint64, error) {
	all, err := m.c.Sweeps(ctx, "", "", false)
	if err != nil {
		return 0, err
	}
	var ids []string
	var id uint64
	for _, s := range all.Sweeps {
		if s.Name == m.name {
			id = s.ID
			ids = append(ids, term.ID(s.ID))
		}
	}
	switch len(ids) {
	case 0:
		return 0, exitcode.Usagef("No sweep is named %q. List sweeps with: cvlab sweep", m.name)
	case 1:
		return id, nil
	}
	return 0, exitcode.Usagef("Several sweeps are named %q. Use an ID instead: %s", m.name, strings.Join(ids, ", "))
}

// ErrNoSuchName is wrapped by the error for a name that no experiment has.
var ErrNoSuchName = errors.New("No run is named") //nolint:staticcheck // it starts a usage error

// notFound returns an error that lists the experiments whose names contain the unknown one.
func (m matches) notFound(ctx context.Context) error {
	if m.name == "all" {
		return exitcode.Usagef("%w %q. %s", ErrNoSuchName, m.name, selectAllHint)
	}
	if m.query.Text != "" {
		page, err := m.c.Queue(ctx, api.QueueQuery{Text: m.query.Text, Limit: candidatesShown})
		if err == nil && len(page.Experiments) > 0 {
			return exitcode.Usagef("%w %q. Similar names:%s", ErrNoSuchName, m.name, candidates(page.Experiments, count(page)))
		}
	}
	return exitcode.Usagef("%w %q. List runs with: cvlab queue --all", ErrNoSuchName, m.name)
}

// candidates formats the first experiments of list, each on a new line.
func candidates(list []api.Experiment, total int) string {
	list = list[:min(len(list), candidatesShown)]
	var b strings.Builder
	for _, e := range list {
		fmt.Fprintf(&b, "\n  %-6d %-9s  %s", e.ID, e.Status, term.Plain(fmt.Sprintf("%s (%s, %s)", e.Name, e.User, term.Ago(e.CreatedAt, time.Now()))))
	}
	if more := total - len(list); more > 0 {
		fmt.Fprintf(&b, "\n  and %d more", more)
	}
	return b.String()
}
