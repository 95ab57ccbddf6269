package display

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// Row is one row of the queue: an experiment, or the listed experiments of a sweep.
type Row struct {
	// Members are in the order of the list.
	Members []api.Experiment
	// Sweep describes the whole sweep of a folded row. It is nil if the server did not report it.
	Sweep *api.Sweep
}

// BySweep groups the experiments of each sweep at the position of its first experiment.
func BySweep(list []api.Experiment) (groups [][]api.Experiment) {
	at := map[uint64]int{}
	for _, e := range list {
		key := *cmp.Or(e.Sweep, &e.ID)
		i, seen := at[key]
		if !seen {
			i = len(groups)
			at[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], e)
	}
	return groups
}

// Fold returns one row for each sweep and for each other experiment.
func Fold(list []api.Experiment, sweeps []api.Sweep) (rows []Row) {
	for _, members := range BySweep(list) {
		row := Row{Members: members}
		if i := slices.IndexFunc(sweeps, func(s api.Sweep) bool { return row.Folded() && s.ID == *members[0].Sweep }); i >= 0 {
			row.Sweep = &sweeps[i]
		}
		rows = append(rows, row)
	}
	return rows
}

// Unfold returns one row for each experiment.
func Unfold(list []api.Experiment) (rows []Row) {
	for i := range list {
		rows = append(rows, Row{Members: list[i : i+1]})
	}
	return rows
}

// Sweeps fetches the sweeps that Fold needs for a list. They only supplement the rows, so the
// result is empty if the request fails.
func Sweeps(ctx context.Context, c *client.Client, list []api.Experiment) []api.Sweep {
	if len(BySweep(list)) == len(list) {
		return nil
	}
	finished := slices.ContainsFunc(list, func(e api.Experiment) bool { return e.Sweep != nil && e.Status.Ended() })
	found, err := c.Sweeps(ctx, "", "", !finished)
	if err != nil {
		return nil
	}
	return found.Sweeps
}

// Folded reports whether the row stands for several experiments.
func (r Row) Folded() bool { return len(r.Members) > 1 }

// IDs returns the IDs of the row's experiments in ascending order.
func (r Row) IDs() (ids []uint64) {
	for _, e := range r.Members {
		ids = append(ids, e.ID)
	}
	slices.Sort(ids)
	return ids
}

// Lead returns the experiment that represents the row: one with a problem, or else the first of the
// most active status.
func (r Row) Lead() api.Experiment {
	rank := func(e api.Experiment) int {
		if e.Conditions.Worst().Severity == api.SeverityError {
			return -1
		}
		return slices.Index([]fsm.Status{fsm.Running, fsm.Pending, fsm.Held, fsm.Failed, fsm.Completed, fsm.Cancelled}, e.Status)
	}
	return slices.MinFunc(r.Members, func(a, b api.Experiment) int { return rank(a) - rank(b) })
}

// Name returns the name of the row's experiment or sweep.
func (r Row) Name() string {
	switch {
	case r.Sweep != nil:
		return cmp.Or(r.Sweep.Label, r.Sweep.Name)
	case r.Folded():
		return withoutParams(r.Members[0])
	}
	return Label(r.Members[0])
}

// noteWidth limits the other notes in a column that wraps reasons for waiting.
const noteWidth = 60

// waits reports whether the row's note gives a reason for waiting.
func (r Row) waits() bool {
	e := r.Lead()
	return e.Reason != "" && (e.Status == fsm.Pending || e.Status == fsm.Held)
}

func (r Row) note() string {
	if r.Folded() {
		return r.summary()
	}
	return ShortNote(r.Lead())
}

// QueueTable returns a table of rows for the output of ios. If title is not empty, the table
// has a further column with that title and the value of each row's lead.
func QueueTable(ios *term.IO, rows []Row, now time.Time, title string, value func(api.Experiment) string) *term.Table {
	header := []string{"ID", "NAME", "PARAMS", title, "STATUS", "PRIORITY", "USER", "MACHINE", "SINCE", "EXPECTED", "DISK", "NOTE"}
	t := term.NewTable(ios.Stdout, header...).Truncated("NAME", "MACHINE")
	var leads []api.Experiment
	reasons := 0 // the width of the longest reason for waiting
	for _, r := range rows {
		leads = append(leads, r.Lead())
		if r.waits() {
			reasons = max(reasons, term.Columns(r.note()))
		}
	}
	t.Keep("NOTE", reasons)
	if reasons == 0 {
		t.Truncated("NOTE") // a reason wraps instead
	}
	// Experiments of one sweep differ only in their parameters, which then need a column.
	unfolded := len(BySweep(leads)) < len(leads)
	if slices.ContainsFunc(leads, func(e api.Experiment) bool { return e.User != leads[0].User }) {
		t.Optional("DISK", "PRIORITY", "SINCE", "MACHINE", "NOTE", "USER", "EXPECTED", "")
	} else {
		t.Optional("DISK", "PRIORITY", "USER", "SINCE", "MACHINE", "NOTE", "EXPECTED", "")
	}
	if !unfolded || !slices.ContainsFunc(leads, func(e api.Experiment) bool { return len(e.Params) > 0 }) {
		t.Optional("PARAMS")
	}
	for i, r := range rows {
		cells := r.cells(now)
		params := ""
		figure := ""
		if unfolded && !r.Folded() && leads[i].Sweep != nil {
			cells[1] = withoutParams(leads[i])
			params = Params(leads[i].Params)
		}
		if note := &cells[len(cells)-1]; t.Width > 0 && reasons > 0 && !r.waits() {
			*note = term.Ellipsize(*note, noteWidth)
		}
		if title != "" {
			figure = value(leads[i])
		}
		t.Row(slices.Insert(cells, 2, params, figure)...)
		if r.Folded() {
			t.Paint(term.Bold, "ID", "NAME")
		}
	}
	return t
}

func (r Row) cells(now time.Time) []string {
	e := r.Lead()
	id := term.ID(e.ID)
	where := Where(e)
	left := Expected(e, now)
	if r.Folded() {
		id = "sweep " + term.ID(*e.Sweep)
		where = r.nodes()
		if e.Status == fsm.Running {
			left = r.left(now)
		}
	}
	priority := "-" // so that the column appears only if it distinguishes rows
	if e.Priority != fsm.Normal {
		priority = e.Priority.String()
	}
	return []string{id, r.Name(), Condition(e), priority, e.User, where, Since(e, now), left, r.disk(), r.note()}
}

// left returns the remaining time of a running sweep.
func (r Row) left(now time.Time) string {
	if r.Sweep == nil || !r.Sweep.ExpectedEnd.Known() || Unreachable(r.Lead()) {
		return "-"
	}
	return r.Sweep.ExpectedEnd.LeftText(now) + " left"
}

// nodes lists the machines of the experiments that have the lead's status.
func (r Row) nodes() string {
	var names []string
	status := r.Lead().Status
	for _, e := range r.Members {
		if e.Status == status {
			names = append(names, e.Nodes...)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > 2 {
		return term.Count(len(names), "machine")
	}
	return cmp.Or(strings.Join(names, ", "), "-")
}

func (r Row) disk() string {
	var size uint64
	for _, e := range r.Members {
		if e.FilesDeleted == nil {
			size += e.DiskBytes
		}
	}
	switch {
	case size > 0:
		return term.Size(size)
	case r.Members[0].FilesDeleted != nil:
		return "deleted"
	}
	return "-"
}

// summary counts a folded row's experiments by condition, beginning with that of the lead, and adds
// the lead's reason unless it is making progress.
func (r Row) summary() string {
	lead := r.Lead()
	counts := map[string]int{}
	order := []string{Condition(lead)}
	for _, e := range r.Members {
		condition := Condition(e)
		counts[condition]++
		if !slices.Contains(order, condition) {
			order = append(order, condition)
		}
	}
	for i, condition := range order {
		order[i] = fmt.Sprintf("%d %s", counts[condition], condition)
	}
	text := strings.Join(order, ", ")
	if r.Sweep != nil && r.Sweep.Total > len(r.Members) {
		text += fmt.Sprintf(" of %d", r.Sweep.Total)
	}
	if note := ShortNote(lead); note != "" && Condition(lead) != string(fsm.Running) {
		text += "; " + note
	}
	return text
}

// Unreachable reports whether an experiment was last known to run on a machine that has since
// stopped reporting.
func Unreachable(e api.Experiment) bool {
	return e.Conditions.Has(api.ConditionUnreachable)
}

// outOfContact also covers an experiment that its machine reports as frozen.
func outOfContact(e api.Experiment) bool {
	return Unreachable(e) || e.Conditions.Has(api.ConditionFrozen)
}

// Condition is like Status, but does not call an experiment running while its machine is out of
// contact.
func Condition(e api.Experiment) string {
	switch {
	case e.Cancelling:
	case outOfContact(e):
		return "offline"
	case e.StoppedEarly:
		return "stopped early"
	}
	return Status(e)
}

// Expected returns an experiment's remaining time or the time until it starts, or "-" if unknown.
func Expected(e api.Experiment, now time.Time) string {
	switch {
	case outOfContact(e):
	case e.Status == fsm.Running && e.ExpectedEnd != nil:
		return e.ExpectedText(now)
	case e.Status == fsm.Pending && e.ExpectedStart.Known() && e.Paused != nil:
		return "continues in " + e.ExpectedStart.LeftText(now)
	case e.Status == fsm.Pending && e.ExpectedStart.Known():
		return "starts in " + e.ExpectedStart.LeftText(now)
	}
	return "-"
}

var aside = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(` \([^()]*\)`) })

// ShortNote is Note without the details that cvlab why and cvlab show add.
func ShortNote(e api.Experiment) string {
	switch {
	case e.Status == fsm.Failed && e.Message != "":
		line, _, _ := strings.Cut(e.Message, "\n")
		return withConditions(e, line)
	case e.Reason == "":
		return Note(e)
	}
	note := Note(e)
	for aside().MatchString(note) { // parentheses may nest
		note = aside().ReplaceAllString(note, "")
	}
	note, _, _ = strings.Cut(note, ". ")
	return note
}
