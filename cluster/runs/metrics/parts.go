package metrics

import (
	"math"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
)

// part is a range of a column from which a series is read. A series has one for each event file
// and for each side of an interruption.
type part struct {
	column  int
	skip, n int64 // the points from index skip to index n
	// steps and epochs are added to the positions of its points.
	steps, epochs float64
	// at replaces those positions first, unless it is nil.
	at    *history.Point
	clock clock
}

func (p part) len() int64 { return p.n - p.skip }

// column returns the column of a part, or ErrNoSeries if its file has been rewritten.
func (r *Run) column(p part) (column, error) {
	whole := r.columns[p.column]
	if whole == nil || whole.n < p.n {
		return column{}, ErrNoSeries
	}
	return column{dir: whole.dir, id: whole.id, n: p.n, skip: p.skip, steps: p.steps, epochs: p.epochs, at: p.at}, nil
}

// extend appends a part to a series.
func (s *Series) extend(p part, all *Bucket, t trail) {
	if len(s.parts) == 0 {
		s.All = *all
		s.trail = t
	} else {
		followsRows := int64(s.All.N) == s.unplaced // see placeOpening
		s.Unsorted = s.Unsorted || (all.From < s.All.To && !followsRows)
		s.All.add(all)
		s.trail.add(t)
	}
	s.parts = append(s.parts, p)
}

// extendBy appends the points of parts with indexes in [from, to) to a series, at shifted
// positions.
func (r *Run) extendBy(s *Series, parts []part, from, to int64, shift history.Seam) error {
	for _, p := range parts {
		length := p.len()
		p.skip, p.n = p.skip+max(from, 0), p.skip+min(to, length)
		if shift.Placed > 0 {
			p.at = &shift.At
			p.steps, p.epochs = 0, 0
		}
		p.steps += shift.Steps
		p.epochs += shift.Epochs
		from -= length
		to -= length
		if p.len() <= 0 {
			continue
		}
		c, err := r.column(p)
		if err != nil {
			return err
		}
		all, t, err := c.sum()
		if err != nil {
			return err
		}
		s.extend(p, &all, t)
	}
	return nil
}

// supersede drops the points of a series from step on, because a later event file repeats them.
func (r *Run) supersede(s *Series, step float64) {
	if s.All.To < step && s.All.From < step {
		return
	}
	short := *s
	kept := int64(0)
	for _, p := range s.parts {
		c, err := r.column(p)
		if err != nil {
			return // drawing the series reports the error
		}
		n, err := c.search(func(p formats.Point) bool { return p.Step >= step })
		if kept += n; err != nil || n < p.n {
			break
		}
	}
	short.parts = nil
	if r.extendBy(&short, s.parts, 0, kept, history.Seam{}) == nil {
		*s = short
	}
}

// follow appends what a file has of a series. A file that was begun later and starts in the middle
// of the series is that of a resumed program.
func (r *Run) follow(s *Series, k *key, from *source) {
	own := part{column: k.Column, n: k.N}
	file := from.File
	if from.clockCounts(k) {
		own.clock = r.clocks[file]
	}
	if len(s.parts) > 0 && s.All.From < k.All.From && k.All.From < s.All.To {
		if first, err := r.points(&Series{parts: []part{own}}, 0, 1); err == nil && len(first) > 0 && first[0].Wall > s.All.Wall {
			r.supersede(s, k.All.From)
		}
	}
	s.extend(own, &k.All.Bucket, k.Trail)
	s.Unsorted = s.Unsorted || k.Unsorted
	s.erratic = s.erratic || k.Erratic
	s.Stepped = s.Stepped || k.Stepped
	if k.All.Finite > 0 {
		s.extremes = append(s.extremes, extreme{k.All.Min, r.attempt.Number, file, k.MinLine}, extreme{k.All.Max, r.attempt.Number, file, k.MaxLine})
	}
}

// points reads a range of points of a series by index.
func (r *Run) points(s *Series, from, to int64) ([]Bucket, error) {
	var list []Bucket
	var read scratch
	for _, p := range s.parts {
		c, err := r.column(p)
		if err == nil {
			err = c.read(&read, 0, p.skip+max(from, 0), p.skip+min(to, p.len()))
		}
		if err != nil {
			return nil, err
		}
		list = append(list, read.list...)
		from -= p.len()
		to -= p.len()
	}
	return list, nil
}

// curveBlock is the number of points that a curveReader reads at once.
const curveBlock = 256

// curveReader presents series to package history, which does no I/O. After an error its curves have
// no valid points, so the caller must check err.
type curveReader struct {
	run *Run
	err error
}

// stepTime returns the time of a step whose point has none.
type stepTime func(c clock, step float64) float64

func (cr *curveReader) curve(s *Series, time stepTime) history.Curve {
	parts := s.parts
	blocks := map[[2]int64][]history.Point{}
	curve := history.Curve{At: func(i int64) history.Point {
		at := 0
		for ; i >= parts[at].len(); at++ {
			i -= parts[at].len()
		}
		block := [2]int64{int64(at), i / curveBlock}
		if blocks[block] == nil {
			if len(blocks) >= 64 {
				clear(blocks)
			}
			blocks[block] = cr.read(parts[at], block[1]*curveBlock, time)
		}
		return blocks[block][i%curveBlock]
	}}
	for _, p := range parts {
		curve.Len += p.len()
	}
	return curve
}

func (cr *curveReader) read(p part, from int64, time stepTime) []history.Point {
	list := make([]history.Point, 0, min(curveBlock, p.len()-from))
	c, err := cr.run.column(p)
	if err == nil {
		err = c.scan(p.skip+from, p.skip+from+int64(cap(list)), func(x formats.Point) {
			if math.IsNaN(x.Wall) {
				x.Wall = time(p.clock, x.Step-p.steps)
			}
			list = append(list, history.Point{Step: x.Step, Epoch: x.Epoch, Wall: x.Wall, Value: x.Value})
		})
	}
	if err != nil {
		cr.err = err
	}
	return list[:cap(list)]
}
