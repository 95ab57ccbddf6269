package cluster

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// clockWait is how long a new leader waits for the other members' clocks before it uses its own.
// They arrive with the first gossip.
const clockWait = time.Second

// clusterClock provides the cluster's time, even if this machine's clock is wrong.
type clusterClock struct {
	id       string
	log      *slog.Logger
	tuning   Tuning
	gossip   *membership.Gossip
	state    *fsm.State
	clocks   *membership.Clocks
	compared atomic.Bool // with most members' clocks, or timed out
}

// Now returns the cluster's time, even if this machine's clock is wrong.
func (c *clusterClock) Now() time.Time { return c.clocks.Now(c.clockState()).UTC() }

// Ends returns the expiry time of something that is valid for life from now. It counts from the
// state's time if that is ahead, because the state would otherwise treat it as already expired.
func (c *clusterClock) Ends(life time.Duration) time.Time {
	now := c.Now()
	if dated := c.state.View().Time(); dated.After(now) {
		now = dated
	}
	return now.Add(life).UTC()
}

func (c *clusterClock) readClocks() membership.Reading { return c.clocks.Read(c.clockState()) }

// clockState returns the number of members and the state's time.
func (c *clusterClock) clockState() (members int, dated time.Time) {
	v := c.state.View()
	for range v.Nodes() {
		members++
	}
	if members > 0 {
		dated = v.Time()
	}
	return members, dated
}

// compareClocks waits, once after startup, until the clocks of most members are known.
func (c *clusterClock) compareClocks(ctx context.Context) {
	if c.compared.Load() {
		return
	}
	limit := time.NewTimer(clockWait)
	defer limit.Stop()
	for {
		clocks := c.clocks.News()
		members := c.gossip.News()
		if c.knowsClocks() {
			break
		}
		select {
		case <-clocks:
			continue
		case <-members:
			continue
		case <-limit.C:
		case <-ctx.Done():
			return
		}
		break
	}
	c.compared.Store(true)
}

// knowsClocks reports whether most members have sent their clocks.
func (c *clusterClock) knowsClocks() bool {
	members, known := 0, 0
	for n := range c.state.View().Nodes() {
		members++
		if n.ID == c.id || c.clocks.Knows(n.ID) {
			known++
		}
	}
	return members == 0 || 2*known > members
}

// watchClock logs locally when this machine's clock becomes wrong, and when it is correct again.
func (c *clusterClock) watchClock(ctx context.Context) error {
	wrong := false
	for {
		news := c.clocks.News()
		r := c.readClocks()
		switch own := r.Ahead[""]; {
		case own.Abs() > membership.ClockTolerance && !wrong:
			wrong = true
			c.log.Warn("this machine's clock is wrong; the cluster ignores it, but local file timestamps are affected. Fix it with: sudo timedatectl set-ntp true",
				"shows", c.clocks.Wall().UTC(), "others", r.Now.UTC())
		case own.Abs() <= membership.ClockTolerance && wrong:
			wrong = false
			c.log.Info("this machine's clock is correct again")
		}
		select {
		case <-news:
		case <-ctx.Done():
			return nil
		}
	}
}

// keepClock resets a state whose time is in the future to the time of most clocks, once they have
// agreed for long enough. After a power cut, some clocks are wrong until they sync with a time
// server.
func (c *clusterClock) keepClock(ctx context.Context, commit func(context.Context, fsm.Entry) (fsm.Result, error)) error {
	tick := time.NewTicker(c.tuning.ClockSteady / 4)
	defer tick.Stop()
	var since time.Time
	for {
		now := time.Now()
		r := c.readClocks()
		switch {
		case !r.Certain || !c.state.View().DatedAhead(r.Now):
			since = time.Time{}
		case since.IsZero():
			since = now
		case now.Sub(since) >= c.tuning.ClockSteady:
			since = time.Time{}
			if r, err := commit(ctx, fsm.Entry{By: c.id, Command: &fsm.SetClock{}}); err != nil || r.Refused() {
				c.log.Warn("the cluster's clock is ahead and could not be set back; retrying", "error", err, "why", r.Message)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// WrongClock describes a machine whose clock is far from most others.
type WrongClock struct {
	Ahead    time.Duration // negative when it is behind
	Sentence message.Message
}

// WrongClocks returns the wrong clocks among the live members, keyed by node ID.
func (c *clusterClock) WrongClocks() map[string]WrongClock {
	r := c.readClocks()
	wrong := map[string]WrongClock{}
	for n := range c.state.View().Nodes() {
		key := n.ID
		if n.ID == c.id {
			key = ""
		} else if m, met := c.gossip.Member(n.ID); !met || !m.Alive {
			continue
		}
		ahead := r.Ahead[key]
		if ahead.Abs() <= membership.ClockTolerance {
			continue
		}
		code := "cluster.clock_ahead"
		switch {
		case !r.Certain:
			code = "cluster.clocks_differ"
		case ahead < 0:
			code = "cluster.clock_behind"
		}
		wrong[n.ID] = WrongClock{ahead, message.New(code, "node", n.Name, "span", lengthOf(ahead.Abs()))}
	}
	return wrong
}

// lengthOf formats a duration in its largest unit.
func lengthOf(d time.Duration) message.Message {
	const day = 24 * time.Hour
	for _, u := range []struct {
		code string
		of   time.Duration
	}{{"cluster.years", 365 * day}, {"cluster.days", day}, {"cluster.hours", time.Hour}, {"cluster.minutes", time.Minute}} {
		if n := int(d / u.of); n > 0 {
			return message.New(u.code, "n", n)
		}
	}
	return message.New("cluster.seconds", "n", int(d/time.Second))
}
