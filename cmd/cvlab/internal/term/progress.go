package term

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
)

const (
	// progressDelay keeps operations that finish quickly silent.
	progressDelay = 500 * time.Millisecond
	redrawEvery   = 100 * time.Millisecond
	// logEvery is the shortest time between two lines about one task in a file or pipe.
	logEvery = 10 * time.Second
	// maxBars keeps the bars on one screen: the cursor cannot move up past the first row.
	maxBars = 16
)

// Task is the state of one long operation, such as a copy to one machine.
type Task struct {
	// Label identifies the task between updates.
	Label string
	// Done and Total count bytes. A Total of 0 means unknown, and shows no bar.
	Done, Total int64
	// Left is the remaining time, or 0 if it is unknown.
	Left time.Duration
	// Note is additional text, such as "1200 files" or "waiting for gpu1".
	Note string
}

// Progress shows running tasks: as bars that are redrawn in place on a terminal, and as occasional
// plain lines otherwise. It shows nothing for the first half second. It is safe for concurrent use.
type Progress struct {
	w        io.Writer
	terminal bool
	width    func() int
	now      func() time.Time

	mu     sync.Mutex
	next   time.Time // of the next output
	drawn  int       // rows on the terminal
	logged map[string]string
}

// NewProgress returns a Progress that writes to w, usually standard error. Call Clear before
// printing anything else.
func NewProgress(w io.Writer) *Progress {
	return &Progress{
		w: w, terminal: CanRedraw(w), width: func() int { return Width(w) },
		now: time.Now, next: time.Now().Add(progressDelay),
	}
}

// Update replaces the displayed tasks. It limits its own output, so it may be called at any rate.
func (p *Progress) Update(tasks ...Task) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.now()
	if now.Before(p.next) {
		return
	}
	if p.terminal {
		p.next = now.Add(redrawEvery)
		p.draw(tasks)
		return
	}
	p.next = now.Add(logEvery)
	logged := make(map[string]string, len(tasks))
	for _, t := range tasks {
		logged[t.Label] = t.status()
		if logged[t.Label] != p.logged[t.Label] {
			fmt.Fprintf(p.w, "%s: %s\n", Plain(t.Label), logged[t.Label])
		}
	}
	p.logged = logged
}

// Clear erases the bars from the terminal. A later Update draws them again.
func (p *Progress) Clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.draw(nil)
}

// draw replaces the rows on the terminal in one write, which avoids flicker.
func (p *Progress) draw(tasks []Task) {
	var out strings.Builder
	if p.drawn > 0 {
		fmt.Fprintf(&out, "\r\x1b[%dA\x1b[J", p.drawn)
	}
	shown := tasks[:min(len(tasks), maxBars)]
	labelWidth := 0
	for _, t := range shown {
		labelWidth = max(labelWidth, Columns(Plain(t.Label)))
	}
	var rows []string
	for _, t := range shown {
		row := Plain(t.Label)
		row += strings.Repeat(" ", labelWidth-Columns(row)+2)
		if t.Total > 0 {
			row += Bar(float64(t.percent())) + " "
		}
		rows = append(rows, row+t.status())
	}
	if more := len(tasks) - len(shown); more > 0 {
		rows = append(rows, fmt.Sprintf("and %d more", more))
	}
	width := p.width()
	for _, row := range rows {
		if width > 0 {
			row = Ellipsize(row, width-1) // a wrapped row would not be erased
		}
		out.WriteString(row + "\n")
	}
	p.drawn = len(rows)
	if out.Len() > 0 {
		fmt.Fprint(p.w, out.String())
	}
}

// percent rounds down, so that 100 means finished.
func (t Task) percent() int {
	return int(min(max(100*float64(t.Done)/float64(t.Total), 0), 100))
}

func (t Task) status() string {
	var parts []string
	switch done := uint64(max(t.Done, 0)); {
	case t.Total > 0:
		total := uint64(t.Total)
		parts = append(parts, fmt.Sprintf("%d%%, %s of %s", t.percent(), Size(min(done, total)), Size(total)))
	case done > 0:
		parts = append(parts, Size(done))
	}
	if t.Left > 0 {
		parts = append(parts, Duration(max(t.Left, time.Second))+" left")
	}
	if t.Note != "" {
		parts = append(parts, Plain(t.Note))
	}
	return strings.Join(parts, ", ")
}
