package results

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/health"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/ui/api"
)

// Telemetry keeps what this machine measured of itself: every second of ten minutes, every ten seconds of two hours, every
// minute of a day. That is about half a megabyte for eight GPUs, whatever happens. Minutes are written to disk now and then,
// so a restart forgets at most keepEvery of them.
type Telemetry struct {
	reading func() gpu.Reading
	path    string // of the minutes
	logger  *slog.Logger

	mu    sync.Mutex
	rings [3]ring
}

// moment is one measurement, or the mean of several.
type moment struct {
	At   int64 // seconds since 1970
	CPU  float32
	Used float64 // bytes of memory
	GPUs []gpuMoment
}

// gpuMoment is the part of one card; a card that does not answer has NaN.
type gpuMoment struct {
	UUID, Name                      string
	Index                           int
	Utilization, Temperature, Power float32
	MemoryUsed                      float64 // bytes
}

// ring holds the newest moments of one resolution.
type ring struct {
	step int64 // seconds
	most int
	list []moment
}

func newRings() [3]ring {
	return [3]ring{{step: 1, most: 600}, {step: 10, most: 720}, {step: 60, most: 1440}}
}

// keepEvery is how often the minutes are written to disk.
const keepEvery = 10 * time.Minute

// NewTelemetry returns a Telemetry with the history that is stored at path.
func NewTelemetry(reading func() gpu.Reading, path string, logger *slog.Logger) *Telemetry {
	t := &Telemetry{reading: reading, path: path, logger: logger, rings: newRings()}
	if err := t.load(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		logger.Warn("could not load this machine's telemetry history", "error", err)
	}
	return t
}

// Run measures once a second until ctx ends.
func (t *Telemetry) Run(ctx context.Context) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	kept := time.Now()
	for {
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), t.keep())
		case now := <-tick.C:
			t.add(momentOf(t.reading(), now))
			if now.Sub(kept) >= keepEvery {
				kept = now
				if err := t.keep(); err != nil {
					t.logger.DebugContext(ctx, "could not save the telemetry history", "error", err)
				}
			}
		}
	}
}

func momentOf(r gpu.Reading, now time.Time) moment {
	m := moment{At: now.Unix(), CPU: float32(r.Host.CPU), Used: float64(r.Host.MemoryUsed)}
	for _, g := range r.GPUs {
		c := gpuMoment{
			UUID: g.UUID, Name: g.Name, Index: g.Index, Utilization: float32(g.Utilization), Temperature: float32(g.Temperature),
			Power: float32(g.Power), MemoryUsed: float64(g.MemoryUsed),
		}
		if g.State != gpu.OK { // the figures are those of before
			nan := float32(math.NaN())
			c.Utilization, c.Temperature, c.Power, c.MemoryUsed = nan, nan, nan, math.NaN()
		}
		m.GPUs = append(m.GPUs, c)
	}
	return m
}

// add takes a moment in, and the mean of the last ones wherever a longer step is over.
func (t *Telemetry) add(m moment) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.rings {
		r := &t.rings[i]
		if i > 0 {
			finer := &t.rings[i-1]
			if n := len(r.list); n > 0 && m.At/r.step == r.list[n-1].At/r.step {
				return // its step is not over yet
			}
			m = mean(finer.list, m.At-r.step)
		}
		r.list = append(r.list, m)
		if len(r.list) >= 2*r.most { // moved seldom
			r.list = append([]moment(nil), r.list[len(r.list)-r.most:]...)
		}
	}
}

// mean sums up the moments after a time, at the newest's. A card's missing figures count for nothing.
func mean(list []moment, after int64) moment {
	newest := list[len(list)-1]
	out := moment{At: newest.At, GPUs: make([]gpuMoment, len(newest.GPUs))}
	copy(out.GPUs, newest.GPUs)
	var cpu, used average
	cards := make([][4]average, len(out.GPUs))
	for i := len(list) - 1; i >= 0 && list[i].At > after; i-- {
		cpu.add(float64(list[i].CPU))
		used.add(list[i].Used)
		for j := range min(len(out.GPUs), len(list[i].GPUs)) {
			c := &list[i].GPUs[j]
			if c.UUID != out.GPUs[j].UUID {
				continue
			}
			for k, v := range [4]float64{float64(c.Utilization), float64(c.Temperature), float64(c.Power), c.MemoryUsed} {
				cards[j][k].add(v)
			}
		}
	}
	out.CPU, out.Used = float32(cpu.value()), used.value()
	for j := range out.GPUs {
		c, a := &out.GPUs[j], &cards[j]
		c.Utilization, c.Temperature, c.Power, c.MemoryUsed = float32(a[0].value()), float32(a[1].value()), float32(a[2].value()), a[3].value()
	}
	return out
}

// Utilization returns the mean utilization of each of the GPUs during a recent span of up to ten
// minutes, between 0 and 1. It omits those that report none.
func (t *Telemetry) Utilization(uuids []string, span time.Duration) (shares []float64) {
	gpus := t.reading().GPUs
	t.mu.Lock()
	defer t.mu.Unlock()
	list := t.rings[0].list
	if len(list) == 0 {
		return nil
	}
	for _, g := range mean(list, list[len(list)-1].At-max(1, int64(span.Seconds()))).GPUs {
		known := slices.ContainsFunc(gpus, func(now gpu.GPU) bool { return now.UUID == g.UUID && !now.LoadUnknown })
		if share := float64(g.Utilization) / 100; known && slices.Contains(uuids, g.UUID) && !math.IsNaN(share) {
			shares = append(shares, share)
		}
	}
	return shares
}

type average struct {
	sum float64
	n   int
}

func (a *average) add(v float64) {
	if !math.IsNaN(v) {
		a.sum += v
		a.n++
	}
}

func (a *average) value() float64 {
	if a.n == 0 {
		return math.NaN()
	}
	return a.sum / float64(a.n)
}

// keep writes the minutes to disk, whole or not at all.
func (t *Telemetry) keep() error {
	t.mu.Lock()
	minutes := t.rings[2].newest(0)
	t.mu.Unlock()
	var b bytes.Buffer
	if err := gob.NewEncoder(&b).Encode(minutes); err != nil {
		return fmt.Errorf("save telemetry history: %w", err)
	}
	return atomicfile.Write(t.path, b.Bytes(), 0o600)
}

func (t *Telemetry) load() error {
	data, err := os.ReadFile(t.path)
	if err != nil {
		return err
	}
	var minutes []moment
	if err := gob.NewDecoder(bytes.NewReader(data)).Decode(&minutes); err != nil {
		return fmt.Errorf("read %s: %w", t.path, err)
	}
	t.rings[2].list = minutes
	return nil
}

// newest gives what is kept of a ring, from a time on.
func (r *ring) newest(from int64) []moment {
	list := r.list[max(0, len(r.list)-r.most):]
	for len(list) > 0 && list[0].At < from {
		list = list[1:]
	}
	return list
}

// history answers for the last hours: 0 is ten minutes second by second, up to 2 every ten seconds, more every minute.
func (t *Telemetry) history(hours int) api.History {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := &t.rings[0]
	switch {
	case hours > 2:
		r = &t.rings[2]
	case hours > 0:
		r = &t.rings[1]
	}
	from := int64(0)
	if hours > 0 {
		from = time.Now().Add(-time.Duration(hours) * time.Hour).Unix()
	}
	return shownHistory(r.newest(from))
}

// shownHistory turns moments into lists of figures. A card that came or went has gaps.
func shownHistory(list []moment) api.History {
	h := api.History{Times: []api.Number{}, CPU: []api.Number{}, Memory: []api.Number{}, GPUs: []api.GPUHistory{}}
	at := map[string]int{}
	for i, m := range list {
		h.Times = append(h.Times, api.Number(m.At))
		h.CPU = append(h.CPU, api.Number(health.Tenths(float64(m.CPU))))
		h.Memory = append(h.Memory, api.Number(math.Round(m.Used)))
		for _, c := range m.GPUs {
			j, known := at[c.UUID]
			if !known {
				j = len(h.GPUs)
				at[c.UUID] = j
				h.GPUs = append(h.GPUs, api.GPUHistory{UUID: c.UUID, Index: c.Index, Name: c.Name})
			}
			g := &h.GPUs[j]
			g.Fill(i)
			g.Utilization = append(g.Utilization, api.Number(health.Tenths(float64(c.Utilization))))
			g.MemoryUsed = append(g.MemoryUsed, api.Number(math.Round(c.MemoryUsed)))
			g.Temperature = append(g.Temperature, api.Number(health.Tenths(float64(c.Temperature))))
			g.Power = append(g.Power, api.Number(health.Tenths(float64(c.Power))))
		}
	}
	for j := range h.GPUs {
		h.GPUs[j].Fill(len(list))
	}
	return h
}

// History implements api.Charts.
func (c *Charts) History(ctx context.Context, node string, hours int) (api.History, error) {
	if node == c.Self {
		return c.Telemetry.history(hours), nil
	}
	var h api.History
	err := c.Peers.GetJSON(ctx, node, "/history", url.Values{"hours": {strconv.Itoa(hours)}}, &h)
	return h, err
}

func (c *Charts) serveHistory(w http.ResponseWriter, r *http.Request) {
	hours, err := strconv.Atoi(r.URL.Query().Get("hours"))
	if err != nil {
		http.Error(w, "hours must be a number", http.StatusBadRequest)
		return
	}
	peer.Respond(w, c.Telemetry.history(hours))
}
