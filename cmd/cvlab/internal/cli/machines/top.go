package machines

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	xterm "golang.org/x/term"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func topCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "top",
		Short: "Monitor GPUs, the queue and experiment output",
		Long: `Show the machines and their GPUs, the queue, and the output of one experiment, refreshed every
second. Select an experiment with the arrow keys or j and k. Press q to quit.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			in, isFile := env.Stdin.(*os.File)
			out, shows := env.Stdout.(*os.File)
			if !isFile || !shows || !term.IsTerminal(in) || !term.IsTerminal(out) {
				return exitcode.Usagef("top requires a terminal. In scripts, use cvlab devices and cvlab queue")
			}
			c, err := env.ConnectAll(cmd.Context())
			if err != nil {
				return err
			}
			return top(cmd.Context(), env.IO, c, in, out)
		},
	}
}

// topEvery is how often top looks; the health reports it shows come as often.
const topEvery = time.Second

// top draws until somebody ends it. It has the terminal for itself and gives it back as it was.
func top(ctx context.Context, ios *term.IO, c *client.Client, in, out *os.File) error {
	restore, err := term.RawKeys(in)
	if err != nil {
		return fmt.Errorf("set up the terminal: %w", err)
	}
	fmt.Fprint(ios.Stdout, "\x1b[?1049h\x1b[?25l") // the other screen, without a cursor
	defer func() {
		fmt.Fprint(ios.Stdout, "\x1b[?25h\x1b[?1049l")
		restore()
	}()
	var b board
	for {
		if err := b.look(ctx, c); err != nil && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		for due := time.Now().Add(topEvery); time.Now().Before(due); {
			width, height, err := xterm.GetSize(int(out.Fd()))
			if err != nil || width == 0 || height == 0 {
				width, height = 80, 24 // a serial line does not know
			}
			if _, err := io.WriteString(ios.Stdout, "\x1b[H"+b.draw(width, height)); err != nil {
				return err
			}
			typed, err := term.ReadKeys(in, time.Until(due))
			switch {
			case ctx.Err() != nil:
				return context.Cause(ctx)
			case err != nil:
				return err
			}
			before, ends := b.chosen, b.typed(typed)
			switch {
			case ends:
				return nil
			case b.chosen != before:
				due = time.Now() // its output is not here yet
			}
		}
	}
}

// typed does what the keys say; several may come at once. It is true when one of them ends it.
func (b *board) typed(keys string) (ends bool) {
	for keys != "" {
		key := keys[:1]
		if strings.HasPrefix(keys, "\x1b[") && len(keys) > 2 {
			key = keys[:3]
		}
		keys = keys[len(key):]
		switch key {
		case "q", "\x03", "\x1b":
			return true
		case "j", "\x1b[B":
			b.choose(1)
		case "k", "\x1b[A":
			b.choose(-1)
		}
	}
	return false
}

// board is what top knows.
type board struct {
	status  api.ClusterStatus
	devices []api.Device
	free    api.Availability
	queue   api.Queue
	chosen  uint64 // experiment whose output is shown; 0 for none
	output  []byte
	err     error // why it could not be told anew
}

// Most of what a screen shows; how much of it fits is decided when it is drawn.
const topRows, topOutput = 100, 100

// look asks for everything anew. What could not be told stays as it was.
func (b *board) look(ctx context.Context, c *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 5*topEvery)
	defer cancel()
	status, err := c.Cluster(ctx)
	if err == nil {
		b.status = status
		b.devices, err = c.Devices(ctx)
	}
	if err == nil {
		b.queue, err = c.Queue(ctx, api.QueueQuery{Status: []fsm.Status{fsm.Running, fsm.Pending, fsm.Held}, Sort: "queue", Limit: topRows})
	}
	if err == nil {
		b.free = display.Availability(ctx, c)
		b.choose(0)
		b.output = nil
		if b.chosen != 0 {
			b.output = tail(ctx, c, b.chosen)
		}
	}
	b.err = err
	return err
}

// tail gives the end of an experiment's output; there is none before it starts.
func tail(ctx context.Context, c *client.Client, id uint64) []byte {
	body, err := c.Logs(ctx, id, client.LogOptions{Tail: topOutput})
	if err != nil {
		return nil
	}
	defer body.Close()
	text, err := io.ReadAll(io.LimitReader(body, 1<<20))
	if err != nil {
		return nil
	}
	return text
}

// choose moves the choice by some rows. What has left the list gives way to the first row.
func (b *board) choose(by int) {
	rows := b.queue.Experiments
	if len(rows) == 0 {
		b.chosen = 0
		return
	}
	at := slices.IndexFunc(rows, func(e api.Experiment) bool { return e.ID == b.chosen })
	b.chosen = rows[min(max(at, 0)+max(by, -max(at, 0)), len(rows)-1)].ID
}

// draw fills a screen: a line on the cluster, the GPUs, the queue, and the end of the chosen experiment's output in what is
// left. Each line ends by clearing the rest of its row.
func (b *board) draw(width, height int) string {
	third := max(1, (height-4)/3)
	lines := []string{b.headline(), display.AvailabilityText(b.free, time.Now())}
	lines = append(lines, fit(b.cards(), third, "GPUs")...)
	lines = append(lines, "")
	lines = append(lines, b.rows(third)...)
	lines = append(lines, "")
	lines = append(lines, b.lastLines(height-len(lines))...)
	var out strings.Builder
	for i := range height {
		line := ""
		if i < len(lines) {
			line = lines[i]
		}
		marked := strings.HasPrefix(line, "> ")
		if marked {
			out.WriteString("\x1b[7m")
		}
		out.WriteString(term.Truncate(line, width))
		if marked {
			out.WriteString("\x1b[0m")
		}
		out.WriteString("\x1b[K")
		if i < height-1 {
			out.WriteString("\r\n")
		}
	}
	return out.String()
}

func (b *board) headline() string {
	if b.err != nil {
		return term.Plain("Refresh failed: " + strings.ReplaceAll(b.err.Error(), "\n", "; "))
	}
	leader := "no leader"
	if b.status.Leader != nil {
		leader = "leader " + b.status.Leader.Name
	}
	words := []string{b.status.Name, term.Count(len(b.status.Nodes), "machine"), leader,
		fmt.Sprintf("%d running, %s", b.queue.Counts[fsm.Running], display.Pending(b.queue.Counts[fsm.Pending], b.queue.Paused))}
	if trouble := cmp.Or(b.status.Trouble, b.status.NoRoom); trouble != "" {
		words = append(words, trouble)
	}
	return term.Plain(strings.Join(words, " · "))
}

// cards has a line for each GPU, and one for each machine without any.
func (b *board) cards() []string {
	var text bytes.Buffer
	t := term.NewTable(&text, "  NODE", "GPU", "MODEL", "", "UTIL", "MEMORY", "TEMP", "RUNS")
	for _, d := range b.devices {
		node := "  " + d.Name
		if d.State != "active" {
			node += " (" + d.State + ")"
		}
		switch {
		case len(d.GPUs) > 0:
		case d.Offline():
			t.Row(node, "-", "CPU", "", "-", "-", "", display.IDs(d.Running))
		default:
			t.Row(node, "-", "CPU", term.Bar(d.CPU.Utilization), fmt.Sprintf("%.0f%%", d.CPU.Utilization), term.Size(d.Memory.Used)+" of "+term.Size(d.Memory.Total), "", display.IDs(d.Running))
		}
		for _, g := range d.GPUs {
			if d.Offline() {
				t.Row(node, fmt.Sprint(g.Index), g.Name, "", "-", "-", "-", cmp.Or(holders(g), "offline"))
				continue
			}
			runs := cmp.Or(holders(g), g.State)
			t.Row(node, fmt.Sprint(g.Index), g.Name, term.Bar(g.Utilization), fmt.Sprintf("%.0f%%", g.Utilization), term.Size(g.MemoryUsed)+" of "+term.Size(g.MemoryTotal),
				fmt.Sprintf("%.0f°C", g.Temperature), runs)
		}
	}
	return flushed(t, &text)
}

// rows is the part of the queue around the chosen experiment, with a header.
func (b *board) rows(room int) []string {
	if len(b.queue.Experiments) == 0 {
		return []string{"  The queue is empty. Submit an experiment: cvlab run config.yaml"}
	}
	var text bytes.Buffer
	now := time.Now()
	t := term.NewTable(&text, "  ID", "NAME", "STATUS", "USER", "NODE", "SINCE", "EXPECTED", "NOTE")
	for _, e := range b.queue.Experiments {
		mark := "  "
		if e.ID == b.chosen {
			mark = "> "
		}
		t.Row(mark+term.ID(e.ID), display.Name(e), display.Status(e), e.User, display.Where(e), display.Since(e, now), cmp.Or(e.ExpectedText(now), "-"), display.Note(e))
	}
	lines := flushed(t, &text)
	at := slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(l, "> ") })
	shown := min(max(1, room-1), len(lines)-1)
	begin := min(max(1, at-shown/2), len(lines)-shown)
	return append(lines[:1:1], lines[begin:begin+shown]...)
}

// colours are what of a run's output has no place among other lines.
var colours = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\x1b\[[0-9;:]*m`) })

// lastLines is the end of the output, as a terminal would show it after carriage returns.
func (b *board) lastLines(room int) []string {
	if b.chosen == 0 || room < 2 {
		return nil
	}
	lines := []string{fmt.Sprintf("Output of experiment %d (↑ ↓ select, q quit)", b.chosen)}
	all := strings.Split(strings.TrimRight(string(b.output), "\r\n"), "\n")
	for _, line := range all[max(0, len(all)-room+1):] {
		line = strings.TrimRight(line, "\r")
		line = line[strings.LastIndexByte(line, '\r')+1:]
		lines = append(lines, "  "+term.Plain(colours().ReplaceAllString(strings.ReplaceAll(line, "\t", "    "), "")))
	}
	return lines
}

func flushed(t *term.Table, text *bytes.Buffer) []string {
	_ = t.Flush() // a buffer takes everything
	return strings.Split(strings.TrimRight(text.String(), "\n"), "\n")
}

// fit leaves out the last lines when there are too many, and says so.
func fit(lines []string, room int, what string) []string {
	if len(lines) <= room {
		return lines
	}
	room = max(room, 2)
	return append(lines[:room-1:room-1], fmt.Sprintf("  … and %d more %s: cvlab devices", len(lines)-room+1, what))
}
