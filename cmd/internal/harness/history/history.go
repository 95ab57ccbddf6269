// Package history records what jobs and clients observe during a fault test, and checks those
// records against cvlab's guarantees (G1 to G5 in cmd/faulttest/DESIGN.md).
package history

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Event is one line of a history: attempt of experiment was alive in process pid at a time.
type Event struct {
	Experiment   uint64
	Attempt, seq int
	At           int64 // nanoseconds since boot
	PID          int
	Last         bool
	code         int // of the exit, when last
}

// History is what the jobs testified, in the order in which it was written.
type History []Event

func (h History) extend(text string) (History, error) {
	for line := range strings.Lines(text) {
		s, err := parseEvent(line)
		if err != nil {
			return h, err
		}
		h = append(h, s)
	}
	return h, nil
}

// Reader reads a history that grows, each line once.
type Reader struct {
	File string

	mu   sync.Mutex
	seen int64 // bytes
	h    History
}

// Read gives everything that was testified so far.
func (l *Reader) Read() (History, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f, err := os.Open(l.File)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the history: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.NewSectionReader(f, l.seen, 1<<40))
	if err != nil {
		return nil, fmt.Errorf("read the history: %w", err)
	}
	whole := bytes.LastIndexByte(text, '\n') + 1
	if l.h, err = l.h.extend(string(text[:whole])); err != nil {
		return nil, err
	}
	l.seen += int64(whole)
	return l.h[:len(l.h):len(l.h)], nil
}

// Since gives the sights after a time.
func (h History) Since(at int64) History {
	var out History
	for _, s := range h {
		if s.At > at {
			out = append(out, s)
		}
	}
	return out
}

// LongestGap is the longest time between two sights of one attempt that follow each other.
func (h History) LongestGap() time.Duration {
	var longest int64
	for i := 1; i < len(h); i++ {
		longest = max(longest, h[i].At-h[i-1].At)
	}
	return time.Duration(longest)
}

func parseEvent(line string) (Event, error) {
	f := strings.Fields(line)
	if len(f) != 6 {
		return Event{}, fmt.Errorf("read the history: %q does not have 6 fields", line)
	}
	experiment, err1 := strconv.ParseUint(f[0], 10, 64)
	attempt, err2 := strconv.Atoi(f[1])
	seq, err3 := strconv.Atoi(f[2])
	at, err4 := strconv.ParseInt(f[3], 10, 64)
	pid, err5 := strconv.Atoi(f[4])
	s := Event{Experiment: experiment, Attempt: attempt, seq: seq, At: at, PID: pid, Last: f[5] != "-"}
	var err6 error
	if s.Last {
		s.code, err6 = strconv.Atoi(f[5])
	}
	if err := errors.Join(err1, err2, err3, err4, err5, err6); err != nil {
		return Event{}, fmt.Errorf("read the history: %q: %w", line, err)
	}
	return s, nil
}

// Of gives the sights of one attempt.
func (h History) Of(experiment uint64, attempt int) History {
	var out History
	for _, s := range h {
		if s.Experiment == experiment && s.Attempt == attempt {
			out = append(out, s)
		}
	}
	return out
}

// Attempts gives the attempts of an experiment that were seen to run, in order.
func (h History) Attempts(experiment uint64) []int {
	seen := map[int]bool{}
	for _, s := range h {
		if s.Experiment == experiment {
			seen[s.Attempt] = true
		}
	}
	return slices.Sorted(maps.Keys(seen))
}

// CheckAttempts is G2: an attempt is one process, and an attempt begins after the one before it was seen last.
func (h History) CheckAttempts() error {
	type key struct {
		experiment uint64
		attempt    int
	}
	lives := map[key]History{}
	for _, s := range h {
		k := key{s.Experiment, s.Attempt}
		lives[k] = append(lives[k], s)
	}
	order := slices.SortedFunc(maps.Keys(lives), func(a, b key) int {
		return cmp.Or(cmp.Compare(a.experiment, b.experiment), cmp.Compare(a.attempt, b.attempt))
	})
	var all []error
	for i, k := range order {
		life := lives[k]
		for n, s := range life {
			switch {
			case s.PID != life[0].PID:
				all = append(all, fmt.Errorf("G2: attempt %d of experiment %d ran as process %d and as %d", k.attempt, k.experiment, life[0].PID, s.PID))
			case s.seq != n+1:
				all = append(all, fmt.Errorf("G2: attempt %d of experiment %d wrote sequence number %d, want %d", k.attempt, k.experiment, s.seq, n+1))
			default:
				continue
			}
			break
		}
		if i == 0 || order[i-1].experiment != k.experiment {
			continue
		}
		before := lives[order[i-1]]
		if end := before[len(before)-1].At; life[0].At <= end {
			all = append(all, fmt.Errorf("G2: attempt %d of experiment %d started %d ms before attempt %d was last seen",
				k.attempt, k.experiment, (end-life[0].At)/1e6, order[i-1].attempt))
		}
	}
	return errors.Join(all...)
}

// CheckExit is G3: the recorded exit code is the one the process ended with.
func (h History) CheckExit(experiment uint64, attempt int, recorded *int) error {
	life := h.Of(experiment, attempt)
	switch {
	case len(life) == 0:
		return fmt.Errorf("G3: attempt %d of experiment %d was never seen to run", attempt, experiment)
	case !life[len(life)-1].Last:
		return fmt.Errorf("G3: attempt %d of experiment %d was not seen to exit normally", attempt, experiment)
	case recorded == nil:
		return fmt.Errorf("G3: no exit code of attempt %d of experiment %d is recorded; it exited with %d", attempt, experiment, life[len(life)-1].code)
	case *recorded != life[len(life)-1].code:
		return fmt.Errorf("G3: attempt %d of experiment %d exited with %d, but %d is recorded", attempt, experiment, life[len(life)-1].code, *recorded)
	}
	return nil
}

// CheckOutput is G4: the stored output holds every printed line once, in order.
func (h History) CheckOutput(experiment uint64, attempt int, output string) error {
	due := 1
	for line := range strings.Lines(output) {
		if due == 1 && attempt > 1 && strings.HasPrefix(line, "cvlab: ") {
			continue // a note about the files of earlier attempts
		}
		if strings.TrimRight(line, " x\n") != fmt.Sprintf("line %d", due) || !strings.HasSuffix(line, "\n") {
			return fmt.Errorf("G4: the output of attempt %d of experiment %d has %.40q, want line %d", attempt, experiment, line, due)
		}
		due++
	}
	if printed := len(h.Of(experiment, attempt)); due-1 != printed {
		return fmt.Errorf("G4: the output of attempt %d of experiment %d has %d lines, but %d were printed", attempt, experiment, due-1, printed)
	}
	return nil
}

// Listed is an experiment as a node lists it. Every submission is named after its idempotency key.
type Listed struct {
	ID   uint64
	Name string
}

// CheckKeys is G1: on this node every acknowledged key is one experiment, the one that was acknowledged, and no key is two.
func CheckKeys(node string, acknowledged map[string]uint64, listed []Listed) error {
	ids := map[string][]uint64{}
	for _, x := range listed {
		ids[x.Name] = append(ids[x.Name], x.ID)
	}
	var all []error
	for _, key := range slices.Sorted(maps.Keys(ids)) {
		if len(ids[key]) > 1 {
			all = append(all, fmt.Errorf("G1: on %s key %s belongs to experiments %v", node, key, ids[key]))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(acknowledged)) {
		if want := acknowledged[key]; !slices.Contains(ids[key], want) {
			all = append(all, fmt.Errorf("G1: on %s experiment %d is lost, although key %s was acknowledged (the key has experiments %v)", node, want, key, ids[key]))
		}
	}
	return errors.Join(all...)
}

// Newest is the last sight of an experiment, zero if there is none.
func (h History) Newest(experiment uint64) Event {
	for _, s := range slices.Backward(h) {
		if s.Experiment == experiment {
			return s
		}
	}
	return Event{}
}
