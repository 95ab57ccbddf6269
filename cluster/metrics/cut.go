package metrics

import (
	"math"
	"path"
	"slices"
)

// Cut specifies where a later attempt took over the curves of an earlier one. The earlier attempt's
// points from there on are superseded.
type Cut struct {
	// Steps maps each series key to the later attempt's first step.
	Steps map[string]float64 `json:"steps"`
	// Resumed is set if the later attempt is known to have resumed from a checkpoint of the earlier
	// one. Otherwise this is inferred from its steps.
	Resumed bool `json:"resumed,omitempty"`
	// Later is set if the later attempt resumed from a checkpoint of the very attempt being cut.
	Later *Later `json:"later,omitempty"`
}

// least is the minimum number of points before a cut that is inferred from steps alone. A single
// point may just result from time-based logging.
const least = 2

// at returns the step at which a series is cut: its own entry in Steps, or else the earliest one
// among the series of the same file.
func (c Cut) at(s *Series, all []Series) float64 {
	if step, known := c.Steps[s.Key]; known {
		return step
	}
	first := math.Inf(1)
	for i := range all {
		if step, known := c.Steps[all[i].Key]; known && all[i].File == s.File && !placeholder(&all[i], all) {
			first = min(first, step)
		}
	}
	if math.IsInf(first, 1) && !c.Resumed {
		return math.Inf(-1)
	}
	return first
}

// Before lists the series as they were before a cut, omitting empty ones. shift maps a key to the
// number of steps that precede those of a later attempt that restarted its step count.
func (r *Run) Before(cut Cut) (left []Series, shift map[string]float64, err error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	all := r.seriesLocked()
	again, err := r.recount(all, cut)
	if err != nil {
		return nil, nil, err
	}
	for i := range all {
		s := all[i]
		if s.File == SystemFile {
			continue
		}
		end := cut.at(&s, all)
		if on, is := again[s.Key]; is {
			end = on.end
		}
		if len(again) > 0 {
			if shift == nil {
				shift = map[string]float64{}
			}
			if _, continues := cut.Steps[s.Key]; continues || again[s.Key] != (recounted{}) {
				shift[s.Key] = again[s.Key].shift
			}
		}
		kept, err := r.cut(&s, end)
		if err != nil {
			return nil, nil, err
		}
		if kept && (cut.Resumed || s.All.N >= least) {
			left = append(left, s)
		}
	}
	judge(left)
	return left, shift, nil
}

// cut truncates a series to the points before step and reports whether any remain.
func (r *Run) cut(s *Series, step float64) (bool, error) {
	if s.All.To < step && s.All.From < step {
		return true, nil
	}
	parts := s.parts
	s.parts = nil
	for _, p := range parts {
		c, err := r.column(p)
		if err == nil {
			c.n, err = c.before(step)
		}
		if err != nil || c.n == 0 {
			return len(s.parts) > 0, err
		}
		all, t, err := c.sum()
		if err != nil {
			return false, err
		}
		p.n = c.n
		s.extend(p, &all, t)
	}
	return true, nil
}

// extend appends a part to a series.
func (s *Series) extend(p part, all *Bucket, t trail) {
	if len(s.parts) == 0 {
		s.All, s.trail = *all, t
	} else {
		s.Unsorted = s.Unsorted || all.From < s.All.To
		s.All.add(all)
		s.trail.add(t)
	}
	s.parts = append(s.parts, p)
}

// supersede drops the points of a series from step on, because a later event file repeats them.
func (r *Run) supersede(s *Series, step float64) {
	short := *s
	if _, err := r.cut(&short, step); err == nil { // otherwise drawing the series reports the error
		*s = short
	}
}

// follow appends what a file has of a series. A file that was begun later and starts in the middle
// of the series is that of a resumed program.
func (r *Run) follow(s *Series, k *key, file *source) {
	if len(s.parts) > 0 && s.All.From < k.All.From && k.All.From < s.All.To {
		if first, err := r.points(&Series{parts: []part{{column: k.Column, n: k.N}}}, 0, 1); err == nil && len(first) > 0 && first[0].Wall > s.All.Wall {
			r.supersede(s, k.All.From)
		}
	}
	s.extend(part{k.Column, k.N, file.Clock}, &k.All.Bucket, k.Trail)
	s.Unsorted, s.erratic = s.Unsorted || k.Unsorted, s.erratic || k.Erratic
	s.Stepped = s.Stepped || k.Stepped
	s.extremes = append(s.extremes, extreme{k.All.Min, file.File, k.MinLine}, extreme{k.All.Max, file.File, k.MaxLine})
}

// Later describes an attempt that resumed from a checkpoint of the attempt being cut. Its program
// may restart its step count, in which case only timestamps show where its curves belong.
type Later struct {
	// Written is when the checkpoint was written. Began and Ended are when the earlier attempt ran.
	// All are Unix times in seconds.
	Written float64 `json:"written"`
	Began   float64 `json:"began"`
	Ended   float64 `json:"ended"`
	// First holds the first values of the later attempt's series, by key. They show whether it
	// trained from scratch after all.
	First map[string][]float64 `json:"first"`
}

// clockNoise is the tolerance, in seconds, between the timestamps of two files written
// consecutively. File system clocks have limited resolution.
const clockNoise = 0.01

// placeholder reports whether a series is logged at step 0 on every start, as Lightning's hp_metric
// or a parameter count is. It says nothing about where an attempt resumed.
func placeholder(s *Series, all []Series) bool {
	return path.Base(s.Key) == "hp_metric" || s.All.To == 0 && worth(s.Key) >= worthless &&
		slices.ContainsFunc(all, func(o Series) bool { return o.File != SystemFile && o.All.To > 0 })
}

// nearby is the number of values examined on each side of the checkpoint.
const nearby = 4

// reached is the state of a series at the time of the checkpoint.
type reached struct {
	*Series
	again bool    // the later attempt restarts its step count
	n     int64   // points up to the checkpoint
	last  float64 // step of the last such point
	gap   float64 // distance between steps
}

// recounted describes how to continue a series whose step count restarted.
type recounted struct {
	end   float64 // points at or after this step are superseded
	shift float64 // the later attempt's step 1 is step shift+1
}

// recount finds the series whose step count the later attempt restarted although it resumed from a
// checkpoint.
func (r *Run) recount(all []Series, cut Cut) (map[string]recounted, error) {
	if cut.Later == nil || len(cut.Later.First) == 0 {
		return nil, nil
	}
	var list []reached
	again := false
	for i := range all {
		s := &all[i]
		if s.File == SystemFile || placeholder(s, all) {
			continue
		}
		c, err := r.countTo(s, cut.Later)
		if err != nil {
			return nil, err
		}
		first, known := cut.Steps[s.Key]
		c.again = !known || first <= s.All.From
		again = again || known && c.again
		if c.n > 0 {
			list = append(list, c)
		}
	}
	if !again || len(list) == 0 {
		return nil, nil
	}
	if fresh, err := r.learnedFromScratch(list, cut.Later); err != nil || fresh {
		return nil, err
	}
	found := map[string]recounted{}
	for _, c := range list {
		if !c.again {
			continue
		}
		// Shift a series measured every fifth epoch by the same amount as one measured every epoch.
		lead := c
		for _, o := range list {
			if o.again && o.n > lead.n && math.Abs(o.last-c.last) < c.gap {
				lead = o
			}
		}
		found[c.Key] = recounted{end: math.Nextafter(lead.last, math.Inf(1)), shift: lead.last + lead.gap - lead.All.From}
	}
	return found, nil
}

// countTo determines how far a series had advanced when the checkpoint was written.
func (r *Run) countTo(s *Series, l *Later) (reached, error) {
	c := reached{Series: s, gap: 1}
	for _, p := range s.parts {
		points, err := r.column(p)
		if err != nil {
			return c, err
		}
		n, err := p.until(points, l)
		if err != nil {
			return c, err
		}
		c.n += n
	}
	near, err := r.points(s, max(0, c.n-2), c.n+1)
	if err != nil || c.n == 0 {
		return c, err
	}
	at := int(min(c.n, 2)) - 1
	c.last = near[at].To
	if at == 0 && len(near) > 1 {
		at = 1 // first point: take the step size from the next
	}
	if at > 0 && near[at].To > near[at-1].To {
		c.gap = near[at].To - near[at-1].To
	}
	return c, nil
}

// until returns the number of points of a column that were written before the checkpoint.
func (p part) until(c column, l *Later) (int64, error) {
	var s scratch
	var err error
	at := func(i int64) Bucket {
		if err1 := c.read(&s, 0, i, i+1); err1 != nil {
			err = err1
			return Bucket{}
		}
		return s.list[0]
	}
	if c.n == 0 {
		return 0, nil
	}
	if len(p.clock) < 2 && math.IsNaN(at(0).Wall) { // no timestamps: assume evenly spaced steps
		share := min(max((l.Written-l.Began)/(l.Ended-l.Began), 0), 1)
		if math.IsNaN(share) {
			share = 1
		}
		return int64(math.Round(share * float64(c.n))), err
	}
	if len(p.clock) < 2 {
		return c.search(func(p Point) bool { return p.Wall > l.Written+clockNoise })
	}
	step := p.clock.step(l.Written + clockNoise)
	n, err1 := c.before(math.Nextafter(step, math.Inf(1)))
	if err1 != nil {
		return 0, err1
	}
	if n > 0 && n < c.n { // times between polls are estimates; checkpoints follow a step
		if before, after := at(n-1).To, at(n).To; after-step < (after-before)/4 {
			n++
		}
	}
	return n, err
}

// points reads a range of points of a series by index.
func (r *Run) points(s *Series, from, to int64) ([]Bucket, error) {
	var list []Bucket
	var read scratch
	for _, p := range s.parts {
		c, err := r.column(p)
		if err == nil {
			err = c.read(&read, 0, max(from, 0), min(to, p.n))
		}
		if err != nil {
			return nil, err
		}
		list = append(list, read.list...)
		from, to = from-p.n, to-p.n
	}
	return list, nil
}

// learnedFromScratch reports whether the later attempt's first values resemble the earlier
// attempt's first values rather than those at its checkpoint. If so, the program did not load the
// checkpoint.
func (r *Run) learnedFromScratch(list []reached, l *Later) (bool, error) {
	anew, on := 0, 0
	for _, c := range list {
		first := l.First[c.Key]
		if len(first) == 0 || worth(c.Key) > worthless {
			continue
		}
		if repeats(c.First, first) {
			return true, nil
		}
		n := int64(len(first))
		start, err := r.points(c.Series, 0, n)
		if err != nil {
			return false, err
		}
		near, err := r.points(c.Series, max(0, c.n-nearby), c.n+nearby)
		if err != nil {
			return false, err
		}
		began, _ := level(start)
		was, noise := level(near)
		if !(math.Abs(began-was) > 3*noise) {
			continue // a flat curve is inconclusive
		}
		is := 0.0
		for _, v := range first {
			is += v / float64(n)
		}
		if math.Abs(is-began) < math.Abs(is-was) {
			anew++
		} else {
			on++
		}
	}
	return anew > 0 && anew >= on, nil
}

// level returns the mean of the values and their noise around the trend.
func level(list []Bucket) (mean, noise float64) {
	values := make([]float64, 0, len(list))
	for i := range list {
		if list[i].Finite > 0 {
			values = append(values, list[i].Last)
			mean += list[i].Last
		}
	}
	mean /= float64(len(values))
	if len(values) < 3 {
		return mean, 0
	}
	steps := float64(len(values) - 1)
	trend := (values[len(values)-1] - values[0]) / steps
	for i := range values[1:] {
		off := values[i+1] - values[i] - trend
		noise += off * off
	}
	return mean, math.Sqrt(noise / steps / 2)
}
