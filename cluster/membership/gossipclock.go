package membership

import (
	"encoding/binary"
	"time"

	"github.com/hashicorp/memberlist"
)

// AckPayload implements memberlist.PingDelegate. The response to a probe carries this machine's
// clock.
func (d delegate) AckPayload() []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(d.Clocks.Wall().UnixNano()))
}

// NotifyPingComplete implements memberlist.PingDelegate.
func (d delegate) NotifyPingComplete(other *memberlist.Node, rtt time.Duration, payload []byte) {
	if len(payload) == 8 {
		now := time.Now()
		d.Clocks.Note(other.Name, time.Unix(0, int64(binary.BigEndian.Uint64(payload))).Add(rtt/2), now)
	}
}

// clockReport returns the report that carries this machine's clock in a full state exchange, so
// that the clock is known as soon as two machines meet.
func (g *Gossip) clockReport(now time.Time) Heard {
	return Heard{Report{Kind: KindState, Start: uint64(g.Clocks.Wall().UnixNano()), Node: g.Self}, now}
}

// tellsClock reports whether r was created by clockReport.
func (r Report) tellsClock() bool { return r.Kind == KindState && len(r.Payload) == 0 && r.Seq == 0 }
