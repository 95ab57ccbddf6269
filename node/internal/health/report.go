// Package health measures this machine and its attempts, and encodes the result as the health
// report that nodes exchange. It also accounts for the GPU load and memory of each attempt.
package health

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/ui/metrics"
)

// Report is what one machine says of itself, once a second to the leader. Field names are one letter because 8 GPUs should
// fit the 1,100 bytes that the cluster member sends as one packet (with outside processes on all of them it goes over a connection);
// GPUs are named by index, their UUIDs are in the registry.
type Report struct {
	GPUs  []GPUReport `json:"g,omitempty"`
	CPU   float64     `json:"c"`           // percent of all cores
	Mem   [2]uint64   `json:"m"`           // used, total; MiB
	Disk  [2]uint64   `json:"d"`           // free, total; MiB
	Cores int         `json:"n,omitempty"` // number of cores
	Runs  []runReport `json:"r,omitempty"` // how far what runs here is, at most maxRuns
	// Room is how much room the data directory has; empty: enough. Sync is how long its disk takes to make entries durable:
	// 99 of 100 took no longer, in milliseconds.
	Room raftlog.DiskState `json:"o,omitempty"`
	Sync int64             `json:"l,omitempty"`
	// Begins are the attempts in hand that are not started, with how many seconds ago they got on. Not there: nothing is said of them.
	Begins []startReport `json:"b,omitzero"`
	NodeAlerts
}

// NodeAlerts is what people should know of the attempts of a machine. It travels by gossip and is not replicated.
type NodeAlerts struct {
	Frozen []frozenReport `json:"z,omitempty"`
	Strays []orphanReport `json:"y,omitempty"`
	// Warnings are texts, Alerts messages of the catalogue, on what somebody should look after.
	Warnings []string          `json:"w,omitempty"`
	Alerts   []message.Message `json:"v,omitempty"`
	// Astray are experiments on GPUs that they were not given.
	Astray []WrongGPU `json:"a,omitempty"`
	// Missing are the members that this machine, as the leader, cannot count on.
	Missing []cluster.Unavailable `json:"u,omitempty"`
	// Replica is the result of comparing the node's replica with the voters'; older programs send none.
	Replica cluster.ReplicaCheck `json:"replica,omitzero"`
	// Unable is why the machine runs no experiments, if that is not its settings.
	Unable message.Message `json:"q,omitzero"`
}

type startReport struct {
	Token fsm.Token `json:"t"`
	Idle  int64     `json:"i,omitempty"` // seconds; less than 0: it waits for rank 0
}

type frozenReport struct {
	Token fsm.Token `json:"t"`
	Since int64     `json:"s"` // seconds since 1970
	Lease int64     `json:"l"` // seconds
}

type orphanReport struct {
	Token      fsm.Token `json:"t"`
	Experiment uint64    `json:"e"`
	Reason     string    `json:"r"`
}

type runReport struct {
	Experiment uint64 `json:"x"`
	Epoch      int    `json:"e,omitempty"`
	Epochs     int    `json:"t,omitempty"`
	Permille   int    `json:"p,omitempty"`
	Left       int64  `json:"l,omitempty"` // seconds it still needs, about
	Pace       int    `json:"m,omitempty"` // known from so many epochs
}

// maxRuns is how many runs of one machine are told; with eight GPUs it fits the packet.
const maxRuns = 8

// GPUReport is the part of a Report that describes one GPU.
type GPUReport struct {
	Index       int             `json:"i"`
	State       gpu.State       `json:"s,omitempty"` // empty: ok
	Used        uint64          `json:"u"`           // MiB
	Total       uint64          `json:"t"`           // MiB
	Utilization int             `json:"p"`           // percent
	LoadUnknown bool            `json:"n,omitempty"` // the driver does not tell it
	Temperature float64         `json:"k,omitempty"`
	Power       float64         `json:"w,omitempty"`
	Foreign     []processReport `json:"f,omitempty"` // processes that are no experiment's, at most maxForeign
	Shared      bool            `json:"h,omitempty"` // it computes in the machine's memory, which Used and Total are
}

type processReport struct {
	PID  int    `json:"p"`
	User string `json:"u,omitempty"`
	Name string `json:"n,omitempty"`
	Used uint64 `json:"m,omitempty"` // MiB
	// Experiment is the one whose process it is; that has left the GPUs that it was given.
	Experiment uint64 `json:"x,omitempty"`
}

// maxForeign is how many outside processes of one GPU are told; one is enough to know whom to ask.
const maxForeign = 2

const mib = 1 << 20

// tell adds how far what runs here is, in the order of the numbers.
func (b *Report) tell(far map[uint64]metrics.Progress) {
	for _, id := range slices.Sorted(maps.Keys(far)) {
		if p := far[id]; len(b.Runs) < maxRuns {
			b.Runs = append(b.Runs, runReport{Experiment: id, Epoch: p.Epoch, Epochs: p.Epochs, Permille: int(math.Round(1000 * p.Fraction)), Left: int64(p.Left.Seconds()), Pace: p.Pace})
		}
	}
}

// begin adds how what is not started here gets on.
func (b *Report) begin(idle map[fsm.Token]time.Duration) {
	if idle == nil {
		return
	}
	b.Begins = []startReport{}
	for _, token := range slices.SortedFunc(maps.Keys(idle), func(a, b fsm.Token) int { return strings.Compare(a.String(), b.String()) }) {
		b.Begins = append(b.Begins, startReport{Token: token, Idle: int64(idle[token].Seconds())})
	}
}

// NewReport says what was measured. held tells whether an experiment of this machine holds a GPU: what runs on it then
// is the experiment's, what runs on any other GPU is somebody's who went around the queue, or a leftover.
func NewReport(r gpu.Reading, held func(uuid string) bool) Report {
	b := Report{
		CPU: Tenths(r.Host.CPU), Cores: r.Host.Cores,
		Mem:  [2]uint64{r.Host.MemoryUsed / mib, r.Host.MemoryTotal / mib},
		Disk: [2]uint64{r.Host.DiskFree / mib, r.Host.DiskTotal / mib},
	}
	for _, g := range r.GPUs {
		gb := GPUReport{
			Index: g.Index, State: g.State, Used: g.MemoryUsed / mib, Total: g.MemoryTotal / mib,
			Utilization: g.Utilization, Temperature: Tenths(g.Temperature), Power: Tenths(g.Power),
			Shared: g.SharedMemory, LoadUnknown: g.LoadUnknown,
		}
		if gb.State == gpu.OK {
			gb.State = ""
		}
		if !held(g.UUID) {
			gb.Foreign = foreignReports(g.Processes)
		}
		b.GPUs = append(b.GPUs, gb)
	}
	return b
}

// besideShares adds to the report of a reading the foreign processes on shared GPUs, which unlike other held ones could get more work.
func (b *Report) besideShares(r gpu.Reading, use func(uuid string) GPUUse) {
	for i, g := range r.GPUs {
		if foreign := use(g.UUID).foreign; len(foreign) > 0 {
			b.GPUs[i].Foreign = foreignReports(foreign)
		}
	}
}

func foreignReports(processes []gpu.Process) (reports []processReport) {
	for _, p := range processes[:min(len(processes), maxForeign)] {
		reports = append(reports, processReport{PID: p.PID, User: p.User, Name: p.Name, Used: p.MemoryUsed / mib, Experiment: ExperimentOf(p.PID)})
	}
	return reports
}

// ExperimentOf says of which experiment of this machine a process is, by the environment that all of them get; 0 for none.
func ExperimentOf(pid int) uint64 {
	n, _ := strconv.ParseUint(variableOf(pid, "CVLAB_EXPERIMENT"), 10, 64) // 0 for what is no number
	return n
}

// WithDisk adds what the cluster member knows of its disk.
func (b Report) WithDisk(d disk) Report {
	if b.Room = d.Disk(); b.Room == raftlog.DiskOK {
		b.Room = ""
	}
	b.Sync = d.SyncTime().Milliseconds()
	return b
}

// room is the word on the disk of a machine that was heard.
func (b Report) room() raftlog.DiskState { return cmp.Or(b.Room, raftlog.DiskOK) }

// DiskOf reads only that word; what cannot be read says nothing.
func DiskOf(payload []byte) raftlog.DiskState {
	if bytes.HasSuffix(payload, []byte("}")) && !bytes.Contains(payload, []byte(`"o":`)) { // it is asked for each submission
		return raftlog.DiskOK
	}
	b, err := Decode(payload)
	if err != nil {
		return ""
	}
	return b.room()
}

// UnavailableOf reads whom the leader cannot count on; what cannot be read says nothing.
func UnavailableOf(payload []byte) []cluster.Unavailable {
	b, err := Decode(payload)
	if err != nil {
		return nil
	}
	return b.Missing
}

// Tenths rounds to one decimal: fourteen more would cost a packet and tell nobody anything.
func Tenths(x float64) float64 { return math.Round(x*10) / 10 }

// Encode returns the payload that is sent to other nodes.
func (b Report) Encode() ([]byte, error) {
	data, err := json.Marshal(b)
	if err != nil {
		return nil, fmt.Errorf("encode health report: %w", err)
	}
	return data, nil
}

// Decode parses a payload that Encode produced.
func Decode(data []byte) (Report, error) {
	var b Report
	if err := json.Unmarshal(data, &b); err != nil {
		return Report{}, fmt.Errorf("decode health report: %w", err)
	}
	return b, nil
}

// SchedHealth puts a health report into the planner's words, naming GPUs by the UUIDs of the registry.
func (b Report) SchedHealth(n *fsm.Node) sched.Health {
	h := sched.Health{Node: n.ID, CPU: b.CPU / 100, Unable: b.Unable}
	if b.Begins != nil {
		h.Begins = map[fsm.Token]time.Duration{}
	}
	for _, x := range b.Begins {
		h.Begins[x.Token] = time.Duration(x.Idle) * time.Second
	}
	for _, g := range n.GPUs {
		// A card of the inventory that the machine does not speak of is not to be used.
		gh := sched.GPUHealth{UUID: g.UUID, State: string(b.unsaid()), MemoryTotal: g.Memory}
		if gb, ok := b.gpu(g.Index); ok {
			gh = sched.GPUHealth{
				UUID: g.UUID, State: string(gb.state()), MemoryUsed: gb.Used * mib, MemoryTotal: gb.Total * mib,
				Utilization: gb.Utilization, LoadUnknown: gb.LoadUnknown, Foreign: len(gb.Foreign) > 0, Shared: gb.Shared,
			}
			if gh.Foreign {
				gh.ForeignUser, gh.Astray = gb.Foreign[0].User, gb.Foreign[0].Experiment
			}
		}
		h.GPUs = append(h.GPUs, gh)
	}
	return h
}

// unsaid is the state of a card that the machine does not speak of. Where it speaks, but of no card, its driver has not answered yet.
func (b Report) unsaid() gpu.State {
	if b.Cores > 0 && len(b.GPUs) == 0 {
		return gpu.Suspect
	}
	return gpu.Lost
}

func (b Report) gpu(index int) (GPUReport, bool) {
	for _, g := range b.GPUs {
		if g.Index == index {
			return g, true
		}
	}
	return GPUReport{}, false
}

func (g GPUReport) state() gpu.State {
	if g.State == "" {
		return gpu.OK
	}
	return g.State
}
