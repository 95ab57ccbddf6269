package node

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// machines answers how the nodes feel and why experiments wait. Health reports go to the leader, so the leader answers from what
// it heard; the others ask it, and fall back to what gossip told them.
type machines struct {
	member healthSource
	peers  *peers
	keeper attemptStatus // of this machine's own attempts
	logger *slog.Logger
	kept   planCache[map[string]sched.Kept]
	spans  planCache[map[string][]api.Span]
	health healthCache
}

// healthSource is the cluster member as machines needs it.
type healthSource interface {
	leadership
	State() *fsm.State
	// Now is the cluster's time, whatever this machine's clock says; WrongClocks are the machines whose clock says something else.
	Now() time.Time
	WrongClocks() map[string]cluster.WrongClock
	// Health gives what each node said last.
	Health() []membership.Health
	// Follows says whether a node takes the leader's entries, Missing who is heard and does not.
	Follows(node string) bool
	Unavailable() []cluster.Unavailable
}

// askLeader bounds how long a page waits for the leader before it shows what this node knows itself.
const askLeader = time.Second

// ask gets an answer from the leader; false means: answer from here.
func (m *machines) ask(ctx context.Context, path string, query url.Values, v any) bool {
	id, known := m.member.Leader()
	if !known || id == m.member.ID() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askLeader)
	defer cancel()
	if err := m.peers.getJSON(ctx, id, path, query, v); err != nil {
		m.logger.DebugContext(ctx, "the leader did not answer; answering from here", "path", path, "error", err)
		return false
	}
	return true
}

// Health gives the planner's view of every node that was heard.
func (m *machines) Health() map[string]sched.Health {
	v := m.member.State().View()
	heard := map[string]sched.Health{}
	for _, h := range m.member.Health() {
		n := v.Node(h.Node)
		if n == nil || n.Removed {
			continue
		}
		health, err := m.health.of(n, h.Payload)
		if err != nil {
			continue
		}
		health.Heard, health.Unreached = h.Heard, !m.member.Follows(h.Node)
		heard[h.Node] = health
	}
	return heard
}

func (m *machines) input() sched.Input {
	return sched.Input{View: m.member.State().View(), Now: m.member.Now(), Health: m.Health()}
}

// Reasons implements api.Machines.
func (m *machines) Reasons(ctx context.Context, ids []uint64) map[uint64]message.Message {
	if len(ids) == 0 {
		return nil
	}
	query := url.Values{}
	for _, id := range ids {
		query.Add("id", strconv.FormatUint(id, 10))
	}
	var reasons map[uint64]message.Message
	if m.ask(ctx, "/reasons", query, &reasons) {
		return reasons
	}
	if _, known := m.member.Leader(); !known {
		reasons = map[uint64]message.Message{}
		for _, id := range ids {
			reasons[id] = noLeader()
		}
		return reasons
	}
	return m.localReasons(ids)
}

func noLeader() message.Message { return message.New("plan.no_leader") }

func (m *machines) localReasons(ids []uint64) map[uint64]message.Message {
	return sched.Reasons(m.input(), ids)
}

// Why implements api.Machines.
func (m *machines) Why(ctx context.Context, id uint64) (api.Explanation, error) {
	var x api.Explanation
	if m.ask(ctx, "/why", url.Values{"id": {strconv.FormatUint(id, 10)}}, &x) {
		return x, nil
	}
	x = m.localWhy(id)
	if _, known := m.member.Leader(); !known && x.Status == fsm.Pending {
		x = api.Explanation{ID: id, Status: x.Status, Nodes: x.Nodes, GPUs: x.GPUs, Blocking: x.Blocking} // no time or hint holds without a leader
		x.Sentence = x.Codes.Say("sentence", noLeader())
	}
	return x, nil
}

func (m *machines) localWhy(id uint64) api.Explanation {
	in := m.input()
	x, w := present.Explanation(in, id)
	if x.Estimate == nil { // health reports tell of progress before the state does
		if x.Estimate = estimate(w, heardProgress(m.member)); x.Estimate != nil {
			x.Estimate.At = in.Now.Add(time.Duration(x.Estimate.Seconds * float64(time.Second)))
		}
	}
	return x
}

// Devices implements api.Machines.
func (m *machines) Devices(ctx context.Context) ([]api.Device, time.Duration) {
	var devices []api.Device
	asked := time.Now()
	if m.ask(ctx, "/devices", nil, &devices) {
		return devices, time.Since(asked)
	}
	return m.localDevices(), 0
}

func (m *machines) localDevices() []api.Device {
	heard := map[string]membership.Health{}
	for _, h := range m.member.Health() {
		heard[h.Node] = h
	}
	v, missing, clocks := m.member.State().View(), m.member.Unavailable(), m.member.WrongClocks()
	devices := []api.Device{}
	for n := range v.Nodes() {
		h, ok := heard[n.ID]
		d := device(v, n, h, ok)
		if i := slices.IndexFunc(missing, func(m cluster.Unavailable) bool { return m.Node == n.ID }); i >= 0 && d.State == "active" {
			d.State = cluster.Unreachable
			if m := missing[i]; !m.Stuck {
				d.Warnings = append(d.Warnings, d.Codes.Say(fmt.Sprintf("warnings.%d", len(d.Warnings)), cluster.Firewalled(n.Name, m.Closed, n.HTTP, n.Mesh, n.Gossip)))
			}
		}
		if c, wrong := clocks[n.ID]; wrong {
			d.Warnings = append(d.Warnings, d.Codes.Say(fmt.Sprintf("warnings.%d", len(d.Warnings)), c.Sentence))
		}
		devices = append(devices, d)
	}
	present.MarkKept(devices, m.keptGPUs(v))
	tellFaults(v, m.member.Now(), devices)
	return devices
}

// How old the last word of a node may be. Within activeFor it may get work (the seed's rule); after silentFor it is most
// likely off, which decides nothing: only people read this word.
const (
	activeFor = 3 * time.Second
	silentFor = 30 * time.Second
)

func device(v fsm.View, n *fsm.Node, h membership.Health, heard bool) api.Device {
	d := api.Device{ID: n.ID, Name: n.Name, State: "lost", GPUs: []api.GPU{}}
	var b healthReport
	if heard {
		age := h.Heard.Seconds()
		d.LastHeard = &age
		switch {
		case h.Heard <= activeFor:
			d.State = "active"
		case h.Heard <= silentFor:
			d.State = "stale"
		}
		b, _ = decodeHealthReport(h.Payload) // one that cannot be read says nothing, as if it had not come
		d.DiskState = string(diskOf(h.Payload))
	}
	d.CPU = api.CPU{Cores: b.Cores, Utilization: b.CPU}
	d.Memory = api.Space{Used: b.Mem[0] * mib, Total: b.Mem[1] * mib}
	d.Disk = api.Space{Used: (b.Disk[1] - min(b.Disk[0], b.Disk[1])) * mib, Total: b.Disk[1] * mib}
	for _, g := range n.GPUs {
		d.GPUs = append(d.GPUs, card(v, g, b))
	}
	b.show(&d, v, h.Heard, heard)
	return d
}

// card is one GPU of the registry with what its machine last said of it.
func card(v fsm.View, g fsm.GPU, b healthReport) api.GPU {
	c := api.GPU{UUID: g.UUID, Index: g.Index, Name: g.Name, MemoryTotal: g.Memory, State: string(b.unsaid()), Processes: []api.GPUProcess{}}
	gb, ok := b.gpu(g.Index)
	if !ok {
		return c
	}
	c.MemoryUsed, c.MemoryTotal, c.SharedMemory = gb.Used*mib, gb.Total*mib, gb.Shared
	c.Utilization, c.Temperature, c.Power = float64(gb.Utilization), gb.Temperature, gb.Power
	for _, p := range gb.Foreign {
		c.Processes = append(c.Processes, api.GPUProcess{PID: p.PID, Name: p.Name, User: p.User, Memory: p.Used * mib, Experiment: p.Experiment})
	}
	switch {
	case gb.state() != gpu.OK:
		c.State = string(gb.state())
	case v.Holder(g.UUID) != nil:
		c.State = "busy"
	case len(gb.Foreign) > 0:
		c.State = "foreign"
	default:
		c.State = "idle"
	}
	return c
}
