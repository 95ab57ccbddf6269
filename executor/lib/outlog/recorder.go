package outlog

import (
	"context"
	"fmt"
	"os"
	"time"
)

// SampleInterval is how often a Recorder samples an output, and so the precision of its timestamps.
const SampleInterval = time.Second

// Recorder writes the times file of an output. The job appends to the output directly, so the
// recorder samples the output's size and modification time instead of seeing each write.
type Recorder struct {
	output, times *os.File

	next   int64 // offset of the next mark; 0 until the header is written
	size   int64 // of the output at the last mark
	gap    Gap
	missed bool // a sample was not recorded, so the next mark spans an unknown time
}

// NewRecorder returns a Recorder that reads output and writes to times, which must be empty. It
// writes the header at once, so that readers know that timestamps will follow.
func NewRecorder(output, times *os.File) *Recorder {
	r := &Recorder{output: output, times: times}
	_ = r.Sample() // the next sample repeats a failed write and reports it
	return r
}

// Run samples the output until ctx ends, and once more then. It continues after a failure, such as
// a full disk, and returns the first error.
func (r *Recorder) Run(ctx context.Context) (first error) {
	tick := time.NewTicker(SampleInterval)
	defer tick.Stop()
	for ended := false; !ended; {
		select {
		case <-ctx.Done():
			ended = true
		case <-tick.C:
		}
		if err := r.Sample(); first == nil {
			first = err
		}
	}
	return first
}

// Sample adds a mark if the output has grown.
func (r *Recorder) Sample() error {
	err := r.sample()
	r.missed = err != nil
	if r.missed {
		return fmt.Errorf("record the time of the output: %w", err)
	}
	return nil
}

func (r *Recorder) sample() error {
	info, err := r.output.Stat()
	if err != nil {
		return err
	}
	size := info.Size()
	if size < r.size { // the job has truncated the file, as "> /dev/stderr" does
		if err := r.times.Truncate(TimesHeaderSize); err != nil {
			return err
		}
		r.next = TimesHeaderSize
		r.size = 0
	}
	if gap := Open(r.output, size).Gap; r.next == 0 || gap != r.gap {
		if _, err := r.times.WriteAt(TimesHeader(gap), 0); err != nil {
			return err
		}
		r.next = max(r.next, TimesHeaderSize)
		r.gap = gap
	}
	if size == r.size {
		return nil
	}
	mark := Mark{End: size, At: info.ModTime()}
	if r.missed {
		mark.At = time.Time{}
	}
	if _, err := r.times.WriteAt(mark.Encode(), r.next); err != nil {
		return err
	}
	r.next += markSize
	r.size = size
	return nil
}
