package machines

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Draw implements term.View.
func (b *board) Draw(frame *term.Buffer, height int) []string {
	footer := b.footer(frame)
	footer = footer[max(len(footer)-height, 0):]
	room := max(height-len(footer), 0)
	var lines []string
	switch b.pane {
	case overviewPane:
		lines = b.overview(frame, room)
	case gpuPane:
		lines = b.gpus(frame)
		lines = append(lines[:1:1], b.scrolled(lines[1:], room-1)...)
	default:
		lines = append([]string{b.detailTitle(frame)}, b.scrolled(b.detailLines(frame, true), room-1)...)
	}
	screen := make([]string, room, room+len(footer))
	copy(screen, lines)
	return append(screen, footer...)
}

// scrolled returns the visible lines of a pane.
func (b *board) scrolled(lines []string, room int) []string {
	room = min(max(room, 0), len(lines))
	b.page = max(room-1, 1)
	b.scroll = min(b.scroll, len(lines)-room)
	start := b.scroll
	if b.pane == logPane {
		start = len(lines) - room - b.scroll
	}
	return lines[start : start+room]
}

// footer returns a question, the outcome of an action, or the keys.
func (b *board) footer(frame *term.Buffer) (lines []string) {
	style := term.Faint
	text := "↑↓ scroll  l log  w why  c cancel  q back"
	switch row := b.confirming; {
	case row != nil:
		what := "run " + term.ID(row.Lead().ID)
		if row.Folded() {
			what = fmt.Sprintf("%d runs of sweep %d", len(row.Members), *row.Lead().Sweep)
		}
		style = term.Yellow
		text = fmt.Sprintf("Cancel %s (%s) by %s? [y/N]", what, term.Ellipsize(row.Name(), 30), row.Lead().User)
	case b.notice != "":
		style = term.Yellow
		text = b.notice
	case b.pane == overviewPane:
		text = "↑↓ select  →← unfold/fold  l log  w why  c cancel  g GPUs  q quit"
	case b.pane == gpuPane:
		text = "↑↓ scroll  q back"
	}
	for _, line := range term.Wrap(term.Plain(text), frame.Width) {
		lines = append(lines, term.Paint(frame, style, line))
	}
	return lines
}

// Heights of the parts of the overview, including their titles.
const minQueueLines, minPreviewLines = 6, 4

// overview returns a headline, the GPUs, the queue, and a preview of the selection in the remaining
// room.
func (b *board) overview(frame *term.Buffer, room int) []string {
	lines := b.headlines(frame)
	rows := b.rows()
	if gpus := b.gpus(frame); len(gpus) > 1 {
		// The GPUs get all lines that the queue does not need, but a long queue gets a third.
		left := room - len(lines) - 2
		fits := left - min(len(rows)+1, max(minQueueLines, left/3))
		if fits >= 3 && len(gpus) > fits {
			more := fmt.Sprintf("%s: press g", term.Count(len(gpus)-fits+1, "more GPU"))
			gpus = append(gpus[:fits-1], term.Paint(frame, term.Faint, more))
		}
		if len(gpus) <= fits {
			lines = append(append(lines, ""), gpus...)
		}
	}
	lines = append(lines, "")
	if len(rows) == 0 {
		return append(lines, "The queue is empty. Submit a run: cvlab run config.yaml")
	}
	left := room - len(lines)
	if shared := max(left/2, 2*minQueueLines); left-shared > minPreviewLines {
		left = shared
	}
	lines = append(lines, b.queueLines(frame, rows, left)...)
	left = room - len(lines) - 1
	if left < minPreviewLines-1 {
		return lines
	}
	preview := b.detailLines(frame, false)
	if !b.subject().why {
		preview = preview[max(len(preview)-left+1, 0):]
	}
	return slices.Concat(lines, []string{"", b.detailTitle(frame)}, preview)
}

func (b *board) headlines(frame *term.Buffer) []string {
	machines := term.Count(len(b.devices), "machine") + " online"
	if silent := slices.DeleteFunc(slices.Clone(b.devices), func(d api.Device) bool { return !display.Silent(d) }); len(silent) > 0 {
		machines = fmt.Sprintf("%d of %s offline", len(silent), term.Count(len(b.devices), "machine"))
	}
	counts := fmt.Sprintf(" · %s · %d running, %s", machines, b.queue.Counts[fsm.Running], display.Pending(b.queue.Counts[fsm.Pending], b.queue.Paused))
	lines := []string{term.Paint(frame, term.Bold, term.Ellipsize(b.status.Name, frame.Width/4)) + term.PaintStates(frame, counts)}
	if trouble := cmp.Or(b.status.Trouble, b.status.NoRoom); trouble != "" {
		return append(lines, term.Paint(frame, term.Red, term.Ellipsize(trouble, frame.Width)))
	}
	if free := display.AvailabilityText(b.free, time.Now()); free != "" {
		return append(lines, term.Ellipsize(free, frame.Width))
	}
	return lines
}

func (b *board) gpus(frame *term.Buffer) []string {
	t := display.GPUTable(&term.IO{Stdout: frame}, b.devices, b.queue.Experiments, time.Now())
	t.OneLine = true
	return t.Lines()
}

// queueLines returns the header and the rows around the selected one.
func (b *board) queueLines(frame *term.Buffer, rows []display.Row, room int) []string {
	const mark, noMark = "> ", "  "
	inner := &term.Buffer{Width: max(frame.Width-len(mark), 1), Color: frame.Color}
	t := display.QueueTable(&term.IO{Stdout: inner}, rows, time.Now(), "", nil)
	t.OneLine = true
	table := t.Lines()
	at := b.position(rows)
	shown := min(max(room-1, 1), len(rows))
	b.page = shown
	first := min(max(at-shown/2, 0), len(rows)-shown)
	lines := []string{noMark + table[0]}
	for i := first; i < first+shown; i++ {
		if line := table[i+1]; i == at {
			lines = append(lines, term.Paint(frame, term.Reverse, mark+term.Unstyle(line)))
		} else {
			lines = append(lines, noMark+line)
		}
	}
	return lines
}

func (b *board) detailTitle(frame *term.Buffer) string {
	s := b.subject()
	title := fmt.Sprintf("Log of run %d", s.id)
	if s.why {
		title = fmt.Sprintf("Status of run %d", s.id)
	}
	if i := slices.IndexFunc(b.queue.Experiments, func(e api.Experiment) bool { return e.ID == s.id }); i >= 0 {
		title += ": " + display.Label(b.queue.Experiments[i])
	} else {
		title += " (finished)"
	}
	if b.pane == logPane && b.scroll > 0 {
		title = "Paused while scrolled · " + title
	}
	return term.Paint(frame, term.Bold, term.Ellipsize(title, frame.Width))
}

// detailLines returns the explanation, or the log as a terminal would show it after carriage
// returns. Long lines of the log wrap or are cut.
func (b *board) detailLines(frame *term.Buffer, wrap bool) (lines []string) {
	d := b.detail
	switch {
	case d.subject != b.subject():
		return []string{term.Paint(frame, term.Faint, "Loading…")}
	case d.err != nil:
		d.log = d.err.Error()
	case d.why:
		text := &term.Buffer{Width: frame.Width, Color: frame.Color}
		_ = d.explain(&term.IO{Stdout: text}) // writing to a buffer cannot fail
		return text.Lines()
	case d.log == "":
		return []string{term.Paint(frame, term.Faint, "No output yet")}
	}
	for line := range strings.Lines(d.log) {
		line = strings.TrimRight(line, "\r\n")
		line = line[strings.LastIndexByte(line, '\r')+1:]
		line = term.PlainLines(term.Unstyle(line))
		if wrap {
			lines = append(lines, term.Wrap(term.Ellipsize(line, maxLogColumns), frame.Width)...)
		} else {
			lines = append(lines, term.Ellipsize(line, frame.Width))
		}
	}
	return lines
}

// maxLogColumns limits a wrapped line, so that binary output cannot slow down every redraw.
const maxLogColumns = 2000
