package trainings

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/executor/lib/outlog"
)

// writer is a process that has written to a file from an offset on, which is -1 if it is unknown.
type writer struct {
	*process
	from int64
}

// layout says who has written what in an attempt.
type layout struct {
	leaders []*process
	writers map[string][]writer // by file, in order
	claimed map[string]bool     // the files that any process is known to have written
	edited  map[string]bool     // those in which no line ends where their only writer has stopped
	gap     outlog.Gap
}

func (r *Reader) layoutOf(ctx context.Context, leaders []*process) *layout {
	l := &layout{leaders: leaders, writers: map[string][]writer{}, claimed: map[string]bool{}, edited: map[string]bool{}}
	if len(leaders) == 0 {
		return l
	}
	times, err := r.files.Open(ctx, runs.OutputTimes)
	if err == nil {
		defer times.Close()
		l.gap = outlog.RecordedGap(times)
	}
	for _, p := range r.processes.all {
		for name := range p.Files {
			l.claimed[name] = true
		}
		for _, s := range p.Streams {
			l.claimed[s.File] = true
		}
	}
	reached := map[string]int64{}
	for _, p := range leaders {
		for _, s := range p.Streams {
			from := l.visible(s.File, s.From)
			if from < 0 {
				from = r.findAnchor(ctx, p, s.File, reached[s.File], times)
			}
			if p.Scores {
				reached[s.File] = max(reached[s.File], from+1)
			}
			l.writers[s.File] = append(l.writers[s.File], writer{p, from})
		}
		for name, opened := range p.Files {
			l.writers[name] = append(l.writers[name], writer{p, opened.From})
		}
	}
	for file, writers := range l.writers {
		if size := writers[0].Sizes[file]; size > 0 && len(writers) == 1 && isOwnFile(file) {
			l.edited[file] = !bytes.ContainsAny(r.text(ctx, file, size-1, size), "\r\n")
		}
	}
	return l
}

// isGone reports whether a file has been moved or removed.
func (r *Reader) isGone(ctx context.Context, file string) bool {
	if !isOwnFile(file) {
		return false
	}
	f, err := r.files.Open(ctx, file)
	if err == nil {
		f.Close()
	}
	return errors.Is(err, fs.ErrNotExist)
}

func (l *layout) visible(file string, offset int64) int64 {
	if file == runs.Output {
		return l.gap.Visible(offset)
	}
	return offset
}

// findAnchor returns where the output of a process begins that reaches a file through a terminal or
// a filter, or -1. times may be nil.
func (r *Reader) findAnchor(ctx context.Context, p *process, file string, after int64, times *runs.Reader) int64 {
	const searched = 1 << 20
	if at, found := r.anchors[p.ID+file]; found {
		return at
	}
	if len(p.Anchors) == 0 || p.activity() < printsScores {
		return -1
	}
	from := after
	if times != nil && file == runs.Output {
		marks, _ := outlog.ReadTimes(times, times.Size, outlog.Gap{}, from, searched) // they only narrow the search
		for _, m := range marks {
			if metrics.Seconds(m.At) < max(p.Began-fileClockLag, p.AnchorAt-1) {
				from = m.End
			}
		}
	}
	text := r.text(ctx, file, from, from+searched)
	// The first line may be the anchor of the process before.
	skipped := 0
	if from == after && from > 0 {
		skipped = bytes.IndexByte(text, '\n') + 1
	}
	for _, anchor := range p.Anchors {
		if i := bytes.Index(text[skipped:], []byte(anchor)); i >= 0 {
			r.anchors[p.ID+file] = from + int64(bytes.LastIndexByte(text[:skipped+i], '\n')+1)
			return r.anchors[p.ID+file]
		}
	}
	return -1
}

// fileClockLag is the number of seconds by which the time of a file may precede that of the write.
const fileClockLag = 0.01

// text returns a part of a file, or as much as can be read.
func (r *Reader) text(ctx context.Context, file string, from, to int64) []byte {
	f, err := r.files.Open(ctx, file)
	if err != nil {
		return nil
	}
	defer f.Close()
	text := make([]byte, max(0, min(to, f.Size)-from))
	n, _ := f.ReadAt(text, from)
	return text[:n]
}

// tail returns the last bytes of a section, and their offset.
func (r *Reader) tail(ctx context.Context, s metrics.Section, size int64) ([]byte, int64) {
	if f, err := r.files.Open(ctx, s.File); err == nil {
		s.From = max(s.From, min(s.To, f.Size)-size)
		f.Close()
	}
	return r.text(ctx, s.File, s.From, min(s.To, s.From+size)), s.From
}

// sectionOf returns the part of a file that only p has written, which may be empty. mixed is set if
// another process has written there at the same time.
func (l *layout) sectionOf(p *process, file string) (s metrics.Section, mixed bool) {
	writers := l.writers[file]
	at := slices.IndexFunc(writers, func(w writer) bool { return w.process == p })
	if at < 0 {
		return s, false
	}
	s = metrics.Section{File: file, From: writers[at].from, To: metrics.NoEnd}
	if size, known := p.Sizes[file]; known && !l.edited[file] {
		s.To = l.visible(file, size)
	}
	for i, w := range writers {
		switch {
		case w.overlaps(p) && w.disturbs(p):
			return metrics.Section{}, true
		case i > at && w.from < 0 && w.Counts && w.Ended > 0 && w.Stdout == file && s.To == metrics.NoEnd:
			return metrics.Section{}, true // it is unknown where the next one begins
		case i > at && w.from >= 0 && w.Began >= p.end():
			s.To = min(s.To, w.from) // nothing is left if it has overwritten the file
		}
	}
	if s.From < 0 || s.To <= s.From {
		return metrics.Section{}, false
	}
	return s, false
}

// disturbs reports whether what p writes would be taken for the values of another process.
func (p *process) disturbs(o *process) bool {
	isSibling := p.Program == o.Program && p.Scores
	return isSibling || p.activity() >= min(o.activity(), countsEpochs)
}

// outputsOf returns the parts of files that have the output of a process, and then those of the
// logs that it has opened itself or that are among its files, as after "mv train.log seed1.log".
func (l *layout) outputsOf(p *process, files map[string]metrics.Section) (streams, logs []metrics.Section, mixed bool) {
	for _, stream := range p.Streams {
		s, isMixed := l.sectionOf(p, stream.File)
		mixed = mixed || isMixed
		if s.File != "" {
			streams = append(streams, s)
		}
	}
	var own []metrics.Section
	for _, name := range slices.Sorted(maps.Keys(p.Files)) {
		if s, _ := l.sectionOf(p, name); s.File != "" {
			own = append(own, s)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if !l.claimed[name] {
			own = append(own, files[name])
		}
	}
	logs = slices.Concat(
		filter(own, func(s metrics.Section) bool { return isLog(s.File) }),
		filter(own, func(s metrics.Section) bool { return mayBeLog(s.File) }),
	)
	const maxLogs = 4
	return streams, logs[:min(len(logs), maxLogs)], mixed
}

// mayBeLog reports whether only its content can show that a file is a log.
func mayBeLog(name string) bool {
	return path.Ext(name) == ".txt" && !isLog(name) && !formats.OwnedByWandb(name)
}

func isLog(name string) bool {
	ext := path.Ext(name)
	hasName := ext == ".log" || ext == ".out" || (ext == ".txt" && formats.NamedLikeLog(name))
	return hasName && !formats.OwnedByWandb(name)
}

// isOverwritten reports whether another execution of a program has spoiled one of its logs.
func (l *layout) isOverwritten(p *process) bool {
	for name, opened := range p.Files {
		spoils := func(w writer) bool {
			return w.Program == p.Program && (w.overlaps(p) || (w.Began > p.Began && w.from <= opened.From))
		}
		if formats.Holds(name) && slices.ContainsFunc(l.writers[name], spoils) {
			return true
		}
	}
	return false
}

// writtenAlone returns the files of a process that no other has written while it ran.
func (l *layout) writtenAlone(p *process) []string {
	return filter(slices.Collect(maps.Keys(p.Files)), func(name string) bool {
		return !slices.ContainsFunc(l.writers[name], func(w writer) bool { return w.overlaps(p) })
	})
}

// isParallel reports whether another training may have run beside a process.
func (l *layout) isParallel(p *process) bool {
	return slices.ContainsFunc(l.leaders, func(o *process) bool { return o.overlaps(p) && o.disturbs(p) })
}

// selectionOf returns the metrics files of a process. Those whose writer the hooks have not seen
// belong to the process that ran when they changed last.
func (l *layout) selectionOf(p *process, found []runs.File) metrics.Selection {
	isAlone := !l.isParallel(p)
	x := metrics.Selection{Files: map[string]metrics.Section{}, Found: found, Stores: isAlone, Since: p.Began - fileClockLag, Until: p.Ended}
	for _, f := range found {
		s, _ := l.sectionOf(p, f.Path)
		if !l.claimed[f.Path] && isAlone && x.Covers(metrics.Seconds(f.Modified)) && f.Path != metrics.SystemFile {
			s = metrics.Section{File: f.Path, To: metrics.NoEnd}
		}
		// The others have lost their version of the file, so all are read from what they have
		// printed.
		replacesSibling := func(w writer) bool {
			return w.Began < p.Began && w.Program == p.Program && w.Scores && w.from >= s.From
		}
		if s.File != "" && !slices.ContainsFunc(l.writers[f.Path], replacesSibling) {
			x.Files[f.Path] = s
		}
	}
	return x
}
