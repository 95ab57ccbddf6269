package supervisor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/outlog"
	"golang.org/x/sys/unix"
)

// outputRoom keeps room ahead of the end of a job's output, so that a disk that has filled up does not make the next print
// fail and with it a training of days. It also drops the middle of an output that is too large for
// the disk, or for which no more space can be reserved; see package outlog.
type outputRoom struct {
	out  *os.File
	path string
	log  *slog.Logger

	ahead    int64 // bytes to have beyond the end
	reserved int64 // the file has the blocks up to here
	hole     span  // given up
	fast     bool  // the last look found that half of the reserve was used
	full     bool
	off      bool // the file system cannot
}

// span is a part of a file, in bytes; to is not in it.
type span struct{ from, to int64 }

const (
	// mostAhead is what is kept on a disk of at least 64 times that: more than a job prints between two looks.
	mostAhead = 16 << 20
	block     = outlog.Block
	// maxOutput bounds the work of those who read or replicate an output, however large the disk is.
	maxOutput = 4 << 30

	// What is kept is of use only when the disk is full. Nobody fills one faster than fillRate (bytes a second), so there is time until
	// then: 50 ms with 1 GB free, and at most 10 s, for a user's own limit is not seen from here.
	fillRate      = 20e9
	mostLook      = 50 * time.Millisecond
	restLook      = 10 * time.Second
	firstRoomLook = 200 * time.Millisecond
)

func newOutputRoom(out *os.File, path string, log *slog.Logger) *outputRoom {
	r := &outputRoom{out: out, path: path, log: log, ahead: mostAhead}
	if disk, err := diskbudget.MeasureFile(out); err == nil {
		r.ahead = min(r.ahead, disk.Total/64)
	}
	r.ahead = max(r.ahead/block*block, block)
	return r
}

// run looks until ctx ends, when nobody writes any more. It has a goroutine of its own: a disk that hangs must not keep the lease from being enforced.
func (r *outputRoom) run(ctx context.Context) {
	// Most short jobs have ended before a roomy disk could fill up.
	if r.pause() >= firstRoomLook && backoff.Sleep(ctx, firstRoomLook) != nil {
		return
	}
	for !r.off {
		if err := r.look(); err != nil {
			r.log.Warn("reserve space for the output", "error", err)
		}
		if backoff.Sleep(ctx, r.pause()) != nil {
			r.release()
			return
		}
	}
}

// pause is how long the disk cannot become full.
func (r *outputRoom) pause() time.Duration {
	disk, err := diskbudget.MeasureFile(r.out)
	if err != nil {
		return mostLook
	}
	pause := fillTime(float64(disk.Free))
	if r.fast {
		return min(pause, fillTime(maxOutput))
	}
	return pause
}

// tooLarge reports whether an output of this size must be truncated. An endless output thus never
// takes much more than a third of the space that it found.
func (r *outputRoom) tooLarge(size int64) bool {
	limit := int64(maxOutput)
	if disk, err := diskbudget.MeasureFile(r.out); err == nil {
		limit = min(limit, disk.Free/2)
	}
	return size-(r.hole.to-r.hole.from) > max(limit, 4*r.ahead)
}

func fillTime(free float64) time.Duration {
	return min(max(time.Duration(free/fillRate*float64(time.Second)), mostLook), restLook)
}

// look takes room when half of it is used.
func (r *outputRoom) look() error {
	info, err := r.out.Stat()
	if err != nil {
		return fmt.Errorf("inspect the output: %w", err)
	}
	size := info.Size()
	if size < r.hole.to { // the job has truncated the file, as "> /dev/stderr" does
		r.hole, r.reserved = span{}, 0
	}
	if r.fast = r.reserved > 0 && size+r.ahead/2 >= r.reserved; !r.fast && r.reserved > 0 {
		return nil
	}
	if r.tooLarge(size) {
		err = r.giveUpMiddle(size)
	}
	if err == nil {
		err = r.take(size)
	}
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		if !r.full {
			r.full = true
			r.log.Warn("the disk is full; output continues in its reserved space", "bytes", r.reserved-size)
		}
		if err = r.giveUpMiddle(size); err == nil {
			err = r.take(size)
		}
		if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
			return nil // nothing of its own is left to give; what was kept is still there
		}
	}
	if err != nil {
		r.off = true // said once; the job is no worse off than without
		return err
	}
	r.full = false
	return nil
}

// take makes the blocks up to a good way beyond the end the file's own, without changing its size.
func (r *outputRoom) take(size int64) error {
	to := size + r.ahead
	if err := unix.Fallocate(int(r.out.Fd()), unix.FALLOC_FL_KEEP_SIZE, size, to-size); err != nil {
		return fmt.Errorf("reserve %d bytes: %w", to-size, err)
	}
	r.reserved = to
	return nil
}

// giveUpMiddle frees what lies between the first and the newest part, and says so in the output itself, at the place.
func (r *outputRoom) giveUpMiddle(size int64) error {
	from, to := outlog.Head(r.ahead), (size-r.ahead)/block*block
	start := max(from+block, r.hole.to)
	if to-start < block {
		return nil
	}
	// Not through the job's descriptor: what is written to that goes to the end.
	f, err := OpenRegular(r.path, os.O_WRONLY)
	if err != nil {
		return fmt.Errorf("mark the discarded output: %w", err)
	}
	defer f.Close()
	// The note comes first, so that no reader takes the hole for output. A full copy-on-write file
	// system accepts it only afterwards.
	note := outlog.Note(from, to)
	_, noteErr := f.WriteAt(note, from)
	if err := unix.Fallocate(int(r.out.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, start, to-start); err != nil {
		return fmt.Errorf("discard the middle of the output: %w", err)
	}
	if r.hole == (span{}) { // an endless output would fill this log too
		r.log.Warn("the output is too large for the disk; discarding its middle", "from", from, "to", to)
	}
	r.hole = span{from, to}
	if noteErr != nil {
		if _, err := f.WriteAt(note, from); err != nil {
			return fmt.Errorf("mark the discarded output: %w", err)
		}
	}
	return nil
}

// release gives back what lies beyond the end.
func (r *outputRoom) release() {
	if r.reserved == 0 {
		return
	}
	info, err := r.out.Stat()
	if err == nil {
		err = r.out.Truncate(info.Size())
	}
	if err != nil {
		r.log.Warn("release the output's reserved space", "error", err)
	}
}

// recordTimes records when the output grows, until ctx ends. If that fails, the job runs without
// timestamps.
func (s *standing) recordTimes(ctx context.Context, work *sync.WaitGroup) {
	output, err := OpenRegular(filepath.Join(s.path, LogFile), os.O_RDONLY)
	if err != nil {
		s.log.Warn("the output gets no timestamps", "error", err)
		return
	}
	times, err := OpenRegular(filepath.Join(s.path, TimesFile), os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err != nil {
		s.log.Warn("the output gets no timestamps", "error", errors.Join(err, output.Close()))
		return
	}
	recorder := outlog.NewRecorder(output, times)
	work.Go(func() {
		if err := errors.Join(recorder.Run(ctx), times.Close(), output.Close()); err != nil {
			s.log.Warn("some of the output has no timestamps", "error", err)
		}
	})
}
