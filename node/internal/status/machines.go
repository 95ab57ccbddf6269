// Package status serves what the API shows beyond the replicated state: the condition of the
// cluster and its machines, why experiments are pending, and when they will start.
package status

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/node/internal/health"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// Machines answers how the nodes feel and why experiments wait. Health reports go to the leader, so
// the leader answers from what it heard; the others ask it, and fall back to what gossip told them.
type Machines struct {
	Member healthSource
	Peers  *peer.Client
	Worker orphanKiller // of this machine's own attempts
	Logger *slog.Logger
	kept   planCache[map[string]sched.Kept]
	health health.Cache

	ownOutlook, leaderOutlook planCache[present.Outlook]
}

// healthSource is the cluster member as machines needs it.
type healthSource interface {
	peer.Leadership
	State() *fsm.State
	// Now is the cluster's time, whatever this machine's clock says; WrongClocks are the machines
	// whose clock says something else.
	Now() time.Time
	WrongClocks() map[string]cluster.WrongClock
	// Health gives what each node said last.
	Health() []membership.Health
	// Follows reports whether a node takes the leader's entries, Missing who is heard and does not.
	Follows(node string) bool
	Unavailable() []cluster.Unavailable
}

// Health gives the planner's view of every node that was heard.
func (m *Machines) Health() map[string]sched.Health {
	v := m.Member.State().View()
	heard := map[string]sched.Health{}
	for _, h := range m.Member.Health() {
		n := v.Node(h.Node)
		if n == nil || n.Removed {
			continue
		}
		x, err := m.health.Get(n, h.Payload)
		if err != nil {
			continue
		}
		x.Heard = h.Heard
		x.Unreached = !m.Member.Follows(h.Node)
		heard[h.Node] = x
	}
	return heard
}

func (m *Machines) input() sched.Input {
	return sched.Input{View: m.Member.State().View(), Now: m.Member.Now(), Health: m.Health()}
}

// Reasons implements api.Machines.
func (m *Machines) Reasons(ctx context.Context, ids []uint64) map[uint64]message.Message {
	if len(ids) == 0 {
		return nil
	}
	var reasons map[uint64]message.Message
	if m.Peers.AskLeader(ctx, m.Member, "/reasons", queryOf(ids), &reasons) {
		return reasons
	}
	if _, known := m.Member.Leader(); !known {
		reasons = map[uint64]message.Message{}
		for _, id := range ids {
			reasons[id] = noLeader()
		}
		return reasons
	}
	return m.localReasons(ids)
}

func queryOf(ids []uint64) url.Values {
	query := url.Values{}
	for _, id := range ids {
		query.Add("id", strconv.FormatUint(id, 10))
	}
	return query
}

// Transfers implements api.Machines.
func (m *Machines) Transfers(ctx context.Context, ids []uint64) map[uint64]api.Transfer {
	var transfers map[uint64]api.Transfer
	if m.Peers.AskLeader(ctx, m.Member, "/transfers", queryOf(ids), &transfers) {
		return transfers
	}
	return present.Transfers(m.input(), ids)
}

func noLeader() message.Message { return message.New("plan.no_leader") }

func (m *Machines) localReasons(ids []uint64) map[uint64]message.Message {
	return sched.Reasons(m.input(), ids)
}

// Why implements api.Machines.
func (m *Machines) Why(ctx context.Context, id uint64) (api.Explanation, error) {
	var x api.Explanation
	if m.Peers.AskLeader(ctx, m.Member, "/why", url.Values{"id": {strconv.FormatUint(id, 10)}}, &x) {
		return x, nil
	}
	x = m.localWhy(id)
	if _, known := m.Member.Leader(); !known && x.Status == fsm.Pending {
		x = api.Explanation{ID: id, Status: x.Status, Nodes: x.Nodes, GPUs: x.GPUs, Blocking: x.Blocking} // no time or hint holds without a leader
		x.Sentence = x.Codes.Say("sentence", noLeader())
	}
	return x, nil
}

func (m *Machines) localWhy(id uint64) api.Explanation {
	x, _ := present.Explanation(m.input(), id)
	return x
}

// Devices implements api.Machines.
func (m *Machines) Devices(ctx context.Context) ([]api.Device, time.Duration) {
	var devices []api.Device
	asked := time.Now()
	if m.Peers.AskLeader(ctx, m.Member, "/devices", nil, &devices) {
		return devices, time.Since(asked)
	}
	return m.localDevices(), 0
}

func (m *Machines) localDevices() []api.Device {
	heard := map[string]membership.Health{}
	for _, h := range m.Member.Health() {
		heard[h.Node] = h
	}
	v := m.Member.State().View()
	missing := m.Member.Unavailable()
	clocks := m.Member.WrongClocks()
	devices := []api.Device{}
	for n := range v.Nodes() {
		h, ok := heard[n.ID]
		d := health.Device(v, n, h, ok)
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
	tellFaults(v, m.Member.Now(), devices)
	tellMixedAccounts(v, devices)
	return devices
}

// Mount registers the handlers for other nodes' requests.
func (m *Machines) Mount(mux *http.ServeMux) {
	mux.HandleFunc("GET /reasons", m.reasons)
	mux.HandleFunc("GET /transfers", m.transfers)
	mux.HandleFunc("GET /why", m.why)
	mux.HandleFunc("GET /outlook", m.outlook)
	mux.HandleFunc("GET /devices", m.devices)
	mux.HandleFunc("POST /fits", m.preview)
	mux.HandleFunc("POST /strays/kill", m.killStray)
}

func (m *Machines) reasons(w http.ResponseWriter, r *http.Request) {
	if ids, ok := readIDs(w, r); ok {
		peer.Respond(w, m.localReasons(ids))
	}
}

func (m *Machines) transfers(w http.ResponseWriter, r *http.Request) {
	if ids, ok := readIDs(w, r); ok {
		peer.Respond(w, present.Transfers(m.input(), ids))
	}
}

// readIDs returns the experiments of a request. If one is invalid, it responds with an error.
func readIDs(w http.ResponseWriter, r *http.Request) (ids []uint64, ok bool) {
	for _, text := range r.URL.Query()["id"] {
		id, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			http.Error(w, "id must be a number", http.StatusBadRequest)
			return nil, false
		}
		ids = append(ids, id)
	}
	return ids, true
}

func (m *Machines) why(w http.ResponseWriter, r *http.Request) {
	id, err := strconv.ParseUint(r.URL.Query().Get("id"), 10, 64)
	if err != nil {
		http.Error(w, "id must be a number", http.StatusBadRequest)
		return
	}
	peer.Respond(w, m.localWhy(id))
}

func (m *Machines) devices(w http.ResponseWriter, _ *http.Request) {
	peer.Respond(w, m.localDevices())
}
