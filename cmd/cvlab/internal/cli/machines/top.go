package machines

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/queue"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func topCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "top",
		Short: "Monitor GPUs, the queue and run output",
		Long: `Show each GPU with its user, the queue, and the output of the selected run, refreshed
every second.

  ↑ ↓ or k j   select a run, or scroll; also Page Up and Page Down
  → ←          unfold or fold a sweep
  l            show the run's log
  w            explain why it is waiting
  c            cancel it, or a folded sweep, after confirmation
  g            show all GPUs
  q or Esc     go back, or quit`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !term.IsTerminal(env.Stdin) || !term.CanRedraw(env.Stdout) {
				return exitcode.Usagef("top requires a terminal. In scripts, use cvlab machine list and cvlab queue --watch")
			}
			c, outdated, err := env.ConnectLive(cmd.Context())
			if err != nil {
				return err
			}
			return env.Live(cmd.Context(), &board{client: c, outdated: outdated, unfolded: map[uint64]bool{}})
		},
	}
}

// Limits on the requests of top.
const (
	topExperiments = 500
	previewLines   = 100
	logLines       = 1000
	logBytes       = 4 << 20
	cancelTimeout  = 10 * time.Second // keys have no effect meanwhile
)

// pane is what fills the screen.
type pane int

const (
	overviewPane pane = iota
	logPane
	whyPane
	gpuPane
)

// board is the state of top. It implements term.View.
type board struct {
	client   *client.Client
	outdated func() error

	snapshot
	// detail is the latest log or explanation.
	detail detail

	pane pane
	// selected is an experiment of the selected row, or 0 if the queue is empty.
	selected uint64
	unfolded map[uint64]bool // by sweep
	// scroll is the distance in lines from a pane's start, or from a log's end.
	scroll int
	// confirming is the row that the user is asked about cancelling. It is a copy, so that a
	// refresh cannot change what the response applies to.
	confirming *display.Row
	notice     string
	page       int // lines that Page Down moves
}

// snapshot is the state of the cluster.
type snapshot struct {
	status  api.ClusterStatus
	devices []api.Device
	free    api.Availability
	queue   api.Queue
	sweeps  []api.Sweep
}

// subject identifies a detail.
type subject struct {
	id  uint64
	why bool
}

type detail struct {
	subject
	log     string
	explain func(*term.IO) error
	err     error
}

// subject returns the detail that the screen needs. The overview explains a waiting experiment, and
// shows the output of a running one.
func (b *board) subject() subject {
	if b.pane == logPane || b.pane == whyPane {
		return subject{b.selected, b.pane == whyPane}
	}
	rows := b.rows()
	if len(rows) == 0 {
		return subject{}
	}
	e := rows[b.position(rows)].Lead()
	return subject{e.ID, e.Status != fsm.Running}
}

// Refresh implements term.View.
func (b *board) Refresh() term.Fetch {
	c := b.client
	wanted := b.subject()
	lines := previewLines
	if b.pane == logPane {
		lines = logLines
	}
	return func(ctx context.Context) (func(), error) {
		s, err := fetchSnapshot(ctx, c)
		if err != nil {
			return nil, err
		}
		d := detail{subject: wanted}
		switch {
		case wanted.id == 0:
		case wanted.why:
			d.explain, d.err = queue.Explain(ctx, c, wanted.id)
		default:
			d.log, d.err = tail(ctx, c, wanted.id, lines)
		}
		return func() { b.update(s, d) }, b.outdated()
	}
}

func fetchSnapshot(ctx context.Context, c *client.Client) (s snapshot, err error) {
	if s.status, err = c.Cluster(ctx); err != nil {
		return s, err
	}
	if s.devices, err = c.Devices(ctx); err != nil {
		return s, err
	}
	unfinished := []fsm.Status{fsm.Running, fsm.Pending, fsm.Held}
	if s.queue, err = c.Queue(ctx, api.QueueQuery{Status: unfinished, Sort: "queue", Limit: topExperiments}); err != nil {
		return s, err
	}
	s.sweeps = display.Sweeps(ctx, c, s.queue.Experiments)
	s.free = display.Availability(ctx, c)
	return s, nil
}

// tail returns the last lines of an experiment's output.
func tail(ctx context.Context, c *client.Client, id uint64, lines int) (string, error) {
	body, err := c.Logs(ctx, id, client.LogOptions{Tail: lines})
	if err != nil {
		return "", err
	}
	defer func() { _ = body.Close() }() // only read
	text, err := io.ReadAll(io.LimitReader(body, logBytes))
	return string(text), err
}

// update stores new data. If the selected experiment has left the queue, the row that takes its
// place is selected. A log or explanation stays with its experiment.
func (b *board) update(s snapshot, d detail) {
	before := b.position(b.rows())
	b.snapshot = s
	if reading := b.pane == logPane && b.scroll > 0 && d.subject == b.detail.subject; !reading {
		b.detail = d // new lines would move a log that is scrolled back
	}
	listed := slices.ContainsFunc(s.queue.Experiments, func(e api.Experiment) bool { return e.ID == b.selected })
	if !listed && b.pane != logPane && b.pane != whyPane {
		b.selectRow(before)
	}
}

// rows returns the rows of the queue.
func (b *board) rows() (rows []display.Row) {
	for _, r := range display.Fold(b.queue.Experiments, b.sweeps) {
		if r.Folded() && b.unfolded[*r.Members[0].Sweep] {
			rows = append(rows, display.Unfold(r.Members)...)
		} else {
			rows = append(rows, r)
		}
	}
	return rows
}

// position returns the index of the selected row, or 0 if there is none.
func (b *board) position(rows []display.Row) int {
	return max(0, slices.IndexFunc(rows, func(r display.Row) bool { return slices.Contains(r.IDs(), b.selected) }))
}

// selectRow selects the row with the given index, or the nearest one.
func (b *board) selectRow(index int) {
	b.selected = 0
	if rows := b.rows(); len(rows) > 0 {
		b.selected = rows[min(max(index, 0), len(rows)-1)].Lead().ID
	}
}

// Key implements term.View.
func (b *board) Key(ctx context.Context, key string) term.Reaction {
	b.notice = ""
	if row := b.confirming; row != nil {
		b.confirming = nil
		if key == "y" || key == "Y" {
			b.notice = b.cancel(ctx, row.IDs())
		}
		return term.Refresh
	}
	switch key {
	case "q", term.KeyEscape:
		if b.pane == overviewPane {
			return term.Quit
		}
		b.pane = overviewPane
	case "j", term.KeyDown:
		return b.move(1)
	case "k", term.KeyUp:
		return b.move(-1)
	case term.KeyPageDown:
		return b.move(b.page)
	case term.KeyPageUp:
		return b.move(-b.page)
	case "g":
		b.pane = gpuPane
		b.scroll = 0
	default:
		return b.act(key)
	}
	return term.Refresh
}

func (b *board) move(by int) term.Reaction {
	switch b.pane {
	case overviewPane:
		b.selectRow(b.position(b.rows()) + by)
		return term.Refresh
	case logPane:
		by = -by
	}
	b.scroll = max(b.scroll+by, 0) // Draw enforces the upper limit
	return term.Redraw
}

// act handles the keys that apply to the selection.
func (b *board) act(key string) term.Reaction {
	row, listed := b.target()
	sweep := uint64(0)
	if listed && b.pane == overviewPane && row.Members[0].Sweep != nil {
		sweep = *row.Members[0].Sweep
	}
	switch {
	case b.selected == 0 || b.pane == gpuPane:
		return term.Redraw
	case sweep != 0 && (key == term.KeyRight || (key == term.KeyEnter && row.Folded())):
		b.unfolded[sweep] = true
	case sweep != 0 && key == term.KeyLeft:
		delete(b.unfolded, sweep)
	case key == "l" || key == term.KeyEnter:
		b.pane = logPane
		b.scroll = 0
		if listed {
			b.selected = row.Lead().ID
		}
	case key == "w":
		// A sweep that is partly running is explained by its first waiting experiment.
		b.pane = whyPane
		b.scroll = 0
		if listed {
			waiting := slices.IndexFunc(row.Members, func(e api.Experiment) bool { return e.Status != fsm.Running })
			b.selected = row.Members[max(waiting, 0)].ID
		}
	case key == "c" && listed:
		b.confirming = &row
	case key == "c":
		b.notice = fmt.Sprintf("Run %d has already finished", b.selected)
	default:
		return term.Redraw
	}
	return term.Refresh
}

// target returns the selected row of the overview, or the one experiment that another pane shows.
// It reports false if that experiment is no longer in the queue.
func (b *board) target() (display.Row, bool) {
	rows := b.rows()
	if b.pane != overviewPane {
		rows = display.Unfold(b.queue.Experiments)
	}
	i := slices.IndexFunc(rows, func(r display.Row) bool { return slices.Contains(r.IDs(), b.selected) })
	if i < 0 {
		return display.Row{}, false
	}
	return rows[i], true
}

// cancel cancels experiments and returns the outcome for the status line.
func (b *board) cancel(ctx context.Context, ids []uint64) string {
	ctx, stop := context.WithTimeout(ctx, cancelTimeout)
	defer stop()
	changed, err := b.client.Bulk(ctx, api.BulkRequest{Action: "cancel", IDs: ids})
	switch {
	case err != nil:
		return "Cannot cancel: " + strings.ReplaceAll(err.Error(), "\n", "; ")
	case changed.Message != "":
		return changed.Message
	}
	return "Cancelled " + display.Ranges(changed.Experiments)
}
