package metrics

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
)

// ErrNoSeries is returned by Chart for a key that the run does not have.
var ErrNoSeries = errors.New("the run has no such metric")

// MaxBuckets is the most that one chart may ask for.
const MaxBuckets = 20_000

// Window is the part of a series that a chart wants.
type Window struct {
	// From and To are the first and last step.
	From, To float64
	// Want is how many buckets there may be, 1 to MaxBuckets.
	Want int
	// Smoothing is how much of the moving mean each value leaves as it was, 0 (no mean is wanted) to MaxSmoothing.
	Smoothing float64
}

// Chart gives a window of a series in buckets, in the order in which the run wrote them.
func (r *Run) Chart(key string, w Window) ([]Bucket, error) {
	list := r.Series()
	i := slices.IndexFunc(list, func(s Series) bool { return s.Key == key })
	if i < 0 {
		list = append(list, Series{Key: key})
		i = len(list) - 1
	}
	return r.Draw(list[i], w)
}

// Draw is Chart for a series of the list. It gives ErrNoSeries if its file was written anew since.
func (r *Run) Draw(s Series, w Window) ([]Bucket, error) {
	if w.Want < 1 || w.Want > MaxBuckets || !(w.Smoothing >= 0 && w.Smoothing <= MaxSmoothing) {
		return nil, fmt.Errorf("chart of %q: %d points with smoothing %v; use 1 to %d points and smoothing from 0 to %v", s.Key, w.Want, w.Smoothing, MaxBuckets, MaxSmoothing)
	}
	if len(s.parts) == 0 {
		return nil, fmt.Errorf("chart of %q: %w", s.Key, ErrNoSeries)
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	parts := make([]Part, len(s.parts))
	for i, p := range s.parts {
		whole := r.columns[p.column]
		if whole == nil || whole.n < p.n {
			return nil, fmt.Errorf("chart of %q: %w", s.Key, ErrNoSeries)
		}
		c := column{dir: whole.dir, id: whole.id, n: p.n}
		buckets, err := c.chart(new(scratch), w.From, w.To, w.Want)
		if err == nil && w.Smoothing > 0 {
			err = c.smooth(buckets, w.Smoothing)
		}
		if err != nil {
			return nil, fmt.Errorf("chart of %q: %w", s.Key, err)
		}
		if len(p.clock) > 0 {
			for i := range buckets {
				buckets[i].Wall = p.clock.at(buckets[i].To)
			}
		}
		parts[i] = Part{buckets, p.n}
	}
	return Join(parts, w.Want, w.Smoothing), nil
}

// Part is the chart of one of several pieces of a series that follow each other. N is how many points the whole piece has.
type Part struct {
	Buckets []Bucket
	N       int64
}

// Join makes one chart of the pieces of a series, with at most want buckets. The moving mean goes on from one piece to the next.
func Join(parts []Part, want int, smoothing float64) []Bucket {
	if len(parts) == 1 {
		return parts[0].Buckets
	}
	var all []Bucket
	before, mean := int64(0), math.NaN() // of the pieces before
	for _, p := range parts {
		last := mean
		for _, b := range p.Buckets {
			if smoothing > 0 {
				b.Smooth = carried(mean, before, b.Smooth, b.End, smoothing)
				last = b.Smooth
			}
			b.End += before
			all = append(all, b)
		}
		before, mean = before+p.N, last
	}
	if len(all) <= want {
		return all
	}
	return shrink(all, want)
}

// carried gives the moving mean of before+n values from the means of the first ones and of the n newest.
func carried(first float64, before int64, newest float64, n int64, weight float64) float64 {
	if before == 0 || math.IsNaN(first) {
		return newest
	}
	total := func(n int64) float64 { return (1 - math.Pow(weight, float64(n))) / (1 - weight) }
	old := math.Pow(weight, float64(n)) * total(before)
	if math.IsNaN(newest) {
		return first
	}
	return (first*old + newest*total(n)) / (old + total(n))
}

// MaxSmoothing is the greatest weight of the moving mean; with 1 nothing would ever move.
const MaxSmoothing = 0.999

// forgotten is the weight from which on a value no longer counts in a moving mean.
const forgotten = 1e-12

// smoothPiece is how many points are read at once.
const smoothPiece = 8192

// smooth fills in the moving mean at the end of each bucket: of all finite values before, the one k places back weighs
// weight^k. It goes over the points themselves, so it does not depend on how many buckets there are or where the window begins.
func (c *column) smooth(buckets []Bucket, weight float64) error {
	if len(buckets) == 0 {
		return nil
	}
	f, err := os.Open(c.path(0))
	if err != nil {
		return fmt.Errorf("smooth series: %w", err)
	}
	defer f.Close()
	var (
		reach      = int64(math.Ceil(math.Log(forgotten) / math.Log(weight)))
		in         = bufio.NewReaderSize(f, smoothPiece*pointSize)
		at         int64
		sum, total float64
	)
	for i := range buckets {
		b := &buckets[i]
		if b.End-reach > at {
			at, sum, total = b.End-reach, 0, 0
			if _, err := f.Seek(at*pointSize, io.SeekStart); err != nil {
				return fmt.Errorf("smooth series: %w", err)
			}
			in.Reset(f)
		}
		for at < b.End {
			n := min(b.End-at, smoothPiece)
			data, err := in.Peek(int(n) * pointSize)
			if err != nil {
				return fmt.Errorf("smooth series: %w", err)
			}
			for i := 16; i < len(data); i += pointSize {
				if v := getFloat(data[i:]); finite(v) {
					sum, total = sum*weight+v, total*weight+1
				}
			}
			at += n
			if _, err := in.Discard(len(data)); err != nil {
				return fmt.Errorf("smooth series: %w", err)
			}
		}
		b.Smooth = sum / total // NaN before the first finite value
	}
	return nil
}
