package results

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/health"
	"github.com/deveronica/cvlab/ui/curves"
)

// systemEvery is how often a run's own system figures are noted in its first hour; afterwards once a minute, so that a run of
// a month has a file of a few megabytes.
const (
	systemEvery  = 10 * time.Second
	systemSeldom = time.Minute
)

// noteSystem appends to a run's files what its cards and its machine do, so that the figures live as long as its results.
func noteSystem(runs string, a *fsm.Attempt, r gpu.Reading, now time.Time) error {
	line := map[string]any{
		"_step": math.Round(now.Sub(a.StartedAt).Seconds()), "_timestamp": now.Unix(),
		"cpu": health.Tenths(r.Host.CPU), "memory": r.Host.MemoryUsed,
	}
	for _, g := range r.GPUs {
		if g.State == gpu.OK && slices.Contains(a.GPUs, g.UUID) {
			line["gpu"+strconv.Itoa(g.Index)] = map[string]any{
				"utilization": g.Utilization, "memory_used": g.MemoryUsed, "temperature": health.Tenths(g.Temperature), "power": health.Tenths(g.Power),
			}
		}
	}
	data, err := json.Marshal(line)
	if err != nil {
		return fmt.Errorf("record system metrics: %w", err)
	}
	if err := appendTo(runs, a, curves.SystemFile, append(data, '\n')); err != nil {
		return fmt.Errorf("record system metrics: %w", err)
	}
	return nil
}

// appendTo appends to a file in the directory of an attempt. The directory is the job's, so no link
// is followed and no pipe is waited for.
func appendTo(runs string, a *fsm.Attempt, name string, data []byte) error {
	// The job may also have replaced the directory itself, so it is opened from the one above.
	root, err := os.OpenRoot(filepath.Join(runs, strconv.FormatUint(a.Experiment, 10)))
	if err != nil {
		return err
	}
	defer root.Close()
	own, err := root.OpenRoot(strconv.Itoa(a.Number))
	if err != nil {
		return err
	}
	defer own.Close()
	f, err := own.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0o644)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file", name)
	}
	if err == nil {
		_, err = f.Write(data)
	}
	return errors.Join(err, f.Close())
}

// systemDue says whether a run's figures are to be noted again.
// A run gets none in its first second: they would show what ran before it, and would hold up the end of a short job.
func (c *Charts) systemDue(a *fsm.Attempt, last, now time.Time) bool {
	if ran := now.Sub(a.StartedAt); ran >= 0 && ran < chartsEvery { // below 0, this machine's clock is behind
		return false
	}
	every := systemEvery
	if now.Sub(a.StartedAt) > time.Hour {
		every = systemSeldom
	}
	// While a node replays its log or catches up, the state shows attempts that ended long ago.
	return now.Sub(last) >= every-chartsEvery/2 && slices.Contains(c.Running(), a.Token.String())
}
