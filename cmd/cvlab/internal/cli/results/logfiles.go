package results

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api/client"
)

// logFilesInterval is how often a followed run is checked for new log files.
const logFilesInterval = 2 * time.Second

// logFiles leads the reader of an output to the files that trainings print to instead.
type logFiles struct {
	ios     *term.IO
	client  *client.Client
	id      uint64
	options client.LogOptions

	attempt, named int // the number of that attempt's files that have been named
}

// announce names the files that are new since its last call. It returns one to show if that is all
// there is to read. A pipe never gets a file that it has not asked for.
func (l *logFiles) announce(ctx context.Context) (file client.LogOptions, show bool) {
	file = l.options
	if file.File != "" {
		return file, false
	}
	attempt, names, _ := l.client.LogFiles(ctx, l.id, file.Attempt) // the output is useful without
	if attempt > l.attempt {
		l.attempt = attempt
		l.named = 0
	}
	if attempt < l.attempt || len(names) <= l.named {
		return file, false
	}
	names, l.named = names[l.named:], len(names)
	if l.named == 1 && term.IsTerminal(l.ios.Stdout) && l.isOutputEmpty(ctx) {
		file.Attempt = attempt
		file.File = names[0]
		fmt.Fprintf(l.ios.Stderr, "cvlab: showing %s, which the training prints to\n", term.Plain(file.File))
		return file, true
	}
	command := fmt.Sprint("cvlab logs ", l.id)
	if file.Attempt+file.Rank > 0 {
		command += fmt.Sprintf(" --attempt %d --rank %d", attempt, file.Rank)
	}
	for _, name := range names {
		fmt.Fprintf(l.ios.Stderr, "cvlab: a training prints to a file; show it with: %s --file %s\n", command, term.Plain(cmdline.ShellWord(name)))
	}
	return file, false
}

func (l *logFiles) isOutputEmpty(ctx context.Context) bool {
	lines := &lineCounter{Writer: io.Discard}
	err := copyOutput(ctx, l.client, l.id, client.LogOptions{Attempt: l.attempt, Rank: l.options.Rank, Tail: 1}, lines)
	return err == nil && lines.count() == 0
}
