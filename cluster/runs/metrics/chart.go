package metrics

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// ErrNoSeries is returned by Chart for a key that the run does not have.
var ErrNoSeries = errors.New("the run has no such metric")

// MaxBuckets is the maximum number of buckets that one chart may request.
const MaxBuckets = 20_000

// Window is the part of a series that a chart requests.
type Window struct {
	// From and To are the first and last step.
	From, To float64
	// Want is the maximum number of buckets, from 1 to MaxBuckets.
	Want int
	// Smoothing is the weight that the moving average retains at each value, from 0 (disabled) to
	// MaxSmoothing.
	Smoothing float64
}

// Draw returns a window of a series as buckets, in the order in which the run wrote them. It
// returns ErrNoSeries if the file has been rewritten since the series was listed.
func (r *Run) Draw(s Series, w Window) ([]Bucket, error) {
	if w.Want < 1 || w.Want > MaxBuckets || !(w.Smoothing >= 0 && w.Smoothing <= MaxSmoothing) {
		return nil, fmt.Errorf("chart of %q: %d points with smoothing %v; use 1 to %d points and smoothing from 0 to %v", s.Key, w.Want, w.Smoothing, MaxBuckets, MaxSmoothing)
	}
	if len(s.parts) == 0 {
		return nil, fmt.Errorf("chart of %q: %w", s.Key, ErrNoSeries)
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	parts := make([]drawn, len(s.parts))
	for i, p := range s.parts {
		c, err := r.column(p)
		if err != nil {
			return nil, fmt.Errorf("chart of %q: %w", s.Key, err)
		}
		buckets, err := c.chart(new(scratch), w.From, w.To, w.Want)
		if err == nil && w.Smoothing > 0 {
			err = c.smooth(buckets, w.Smoothing)
		}
		if err != nil {
			return nil, fmt.Errorf("chart of %q: %w", s.Key, err)
		}
		for i := range buckets {
			b := &buckets[i]
			if b.End -= p.skip; math.IsNaN(b.Wall) {
				b.Wall = p.clock.at(b.To - p.steps)
			}
		}
		parts[i] = drawn{buckets, p.len()}
	}
	return joinDrawn(parts, w.Want, w.Smoothing), nil
}

// Between visits the points of a series whose position, a step or an epoch, is from low to high.
func (r *Run) Between(s *Series, position func(formats.Point) float64, low, high float64, visit func(formats.Point)) error {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, p := range s.parts {
		c, err := r.column(p)
		from := p.skip
		to := p.n
		if err == nil && !s.Unsorted && !s.erratic {
			if from, err = c.search(func(p formats.Point) bool { return position(p) >= low }); err == nil {
				to, err = c.search(func(p formats.Point) bool { return position(p) > high })
			}
		}
		if err == nil {
			err = c.scan(from, to, func(p formats.Point) {
				if at := position(p); at >= low && at <= high {
					visit(p)
				}
			})
		}
		if err != nil {
			return fmt.Errorf("read %q: %w", s.Key, err)
		}
	}
	return nil
}

// Points returns the points of a series with indexes in [from, to), each as a bucket.
func (r *Run) Points(s *Series, from, to int64) ([]Bucket, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.points(s, from, to)
}

// drawn is the chart of one part of a series. N is the total number of points in the part.
type drawn struct {
	Buckets []Bucket
	N       int64
}

// joinDrawn merges the pieces of a series into one chart with at most want buckets. The moving
// average carries over from one piece to the next.
func joinDrawn(parts []drawn, want int, smoothing float64) []Bucket {
	if len(parts) == 1 {
		return parts[0].Buckets
	}
	var all []Bucket
	before := int64(0)
	mean := math.NaN() // of the preceding pieces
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
		before += p.N
		mean = last
	}
	if len(all) <= want {
		return all
	}
	return shrink(all, want)
}

// carried returns the moving average of before+n values, given the averages of the first before
// values and of the n newest.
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

// MaxSmoothing is the maximum weight of the moving average. At 1 the average would never change.
const MaxSmoothing = 0.999

// forgotten is the weight below which a value is ignored in a moving average.
const forgotten = 1e-12

// smoothPiece is the number of points per read.
const smoothPiece = 8192

// smooth sets the moving average at the end of each bucket. Among the preceding finite values, the
// one k places back has weight weight^k. It iterates over the raw points, so the result does not
// depend on the number of buckets or the start of the window.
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
		if from := max(b.End-reach, c.skip); from > at {
			at = from
			sum = 0
			total = 0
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
				if v := getFloat(data[i:]); formats.Finite(v) {
					sum = sum*weight + v
					total = total*weight + 1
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
