package membership

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

const (
	// ClockTolerance is how far a clock may differ from most others before it counts as wrong.
	ClockTolerance = 10 * time.Second
	// clockMemory is how long the clock of an offline machine still counts.
	clockMemory = time.Hour
)

// Oldest returns a time before the first release that compares clocks. A clock that shows an
// earlier time has a dead battery.
func Oldest() time.Time { return time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC) }

// Clocks compares this machine's clock with those of the other members, so that no wrong clock
// timestamps cluster events. The members send their clocks in responses to gossip probes and in
// full state exchanges. It is safe for concurrent use.
type Clocks struct {
	Wall func() time.Time // this machine's clock

	mu     sync.Mutex
	others map[string]clockReading
	// certain is the last time on which most clocks agreed. It is extrapolated with the monotonic
	// clock.
	certain clockReading
	changed chan struct{} // closed when a clock is first seen or is adjusted
}

// clockReading is the time that a clock showed at a moment. at has a monotonic reading.
type clockReading struct{ shows, at time.Time }

func (s clockReading) now(moment time.Time) time.Time { return s.shows.Add(moment.Sub(s.at)) }

func NewClocks(wall func() time.Time) *Clocks {
	if wall == nil {
		wall = time.Now
	}
	return &Clocks{Wall: wall, others: map[string]clockReading{}, changed: make(chan struct{})}
}

// Note records the time that another machine's clock showed at a moment.
func (c *Clocks) Note(node string, shows, moment time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, known := c.others[node]
	c.others[node] = clockReading{shows, moment}
	if known && before.now(moment).Sub(shows).Abs() < ClockTolerance/10 {
		return
	}
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *Clocks) News() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

func (c *Clocks) Knows(node string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, known := c.others[node]
	return known
}

// Reading is the cluster's time as seen by this machine.
type Reading struct {
	Now time.Time
	// Certain reports whether most of the cluster's clocks agree on Now.
	Certain bool
	// Ahead is each known clock's offset from Now. This machine's key is "".
	Ahead map[string]time.Duration
}

// Read returns the cluster's time: this machine's clock if it agrees with most others, and
// otherwise theirs. If no majority agrees, as with two machines, it uses the clock closest to the
// extrapolated last certain time, or else to the state's time.
func (c *Clocks) Read(members int, dated time.Time) Reading {
	c.mu.Lock()
	defer c.mu.Unlock()
	moment := time.Now()
	own := c.Wall().Round(0)
	var r Reading
	r.Now, r.Certain = c.agreed(moment, own, members, dated)
	r.Ahead = map[string]time.Duration{"": own.Sub(r.Now)}
	for node, s := range c.others {
		r.Ahead[node] = s.now(moment).Round(0).Sub(r.Now)
	}
	return r
}

// Now returns only the time that Read would return. It is called for every request.
func (c *Clocks) Now(members int, dated time.Time) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, _ := c.agreed(time.Now(), c.Wall().Round(0), members, dated)
	return now
}

func (c *Clocks) agreed(moment, own time.Time, members int, dated time.Time) (now time.Time, certain bool) {
	all := append(make([]time.Time, 0, 1+len(c.others)), own)
	for node, s := range c.others {
		if moment.Sub(s.at) > clockMemory {
			delete(c.others, node)
			continue
		}
		all = append(all, s.now(moment).Round(0))
	}
	if !c.certain.at.IsZero() {
		dated = c.certain.now(moment)
	}
	now, certain = agree(own, all, dated)
	certain = certain && 2*len(all) > members
	if certain {
		c.certain = clockReading{now, moment}
	}
	return now, certain
}

// agree returns the time that most clocks show, or else the time of the clock closest to expected.
func agree(own time.Time, all []time.Time, expected time.Time) (now time.Time, most bool) {
	all = slices.Clone(all)
	slices.SortFunc(all, time.Time.Compare)
	if charged, _ := slices.BinarySearchFunc(all, Oldest(), time.Time.Compare); charged < len(all) {
		all = all[charged:]
	}
	near := func(a, b time.Time) bool { return a.Sub(b).Abs() <= ClockTolerance }
	middle := all[(len(all)-1)/2] // any majority includes the median
	agreed := 0
	for _, t := range all {
		if near(t, middle) {
			agreed++
		}
	}
	if 2*agreed <= len(all) {
		middle = own
		if !expected.IsZero() {
			middle = slices.MinFunc(all, func(a, b time.Time) int { return cmp.Compare(a.Sub(expected).Abs(), b.Sub(expected).Abs()) })
		}
	}
	if near(own, middle) {
		middle = own
	}
	return middle, 2*agreed > len(all) && !middle.Before(Oldest())
}
