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
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/stall"
)

// Report is the status that a machine sends to the leader once a second. JSON field names are one
// letter long so that a report with 8 GPUs fits in the 1,100 bytes that the cluster member sends as
// one packet. (With foreign processes on all of them, it is sent over a connection.) GPUs are
// identified by index; their UUIDs are in the registry.
type Report struct {
	GPUs  []GPUReport `json:"g,omitempty"`
	CPU   float64     `json:"c"`           // percent of all cores
	Mem   [2]uint64   `json:"m"`           // used, total; MiB
	Disk  [2]uint64   `json:"d"`           // free, total; MiB
	Cores int         `json:"n,omitempty"` // number of cores
	Runs  []runReport `json:"r,omitempty"` // progress of local runs, at most maxRuns
	// Room is the free space state of the data directory; empty means enough. Sync is the 99th
	// percentile of the time that its disk takes to make entries durable, in milliseconds.
	Room raftlog.DiskState `json:"o,omitempty"`
	Sync int64             `json:"l,omitempty"`
	// Begins lists the accepted attempts that have not started, with the seconds since each last
	// made progress. If it is absent, their state is unknown.
	Begins []startReport `json:"b,omitzero"`
	// Inputs is the status of datasets and environments.
	Inputs inputReport `json:"t,omitzero"`
	// Usage is what the running attempts use. On a busy machine the report then exceeds a packet.
	Usage []usageReport `json:"usage,omitempty"`
	NodeAlerts
}

// NodeAlerts holds the alerts for users about a machine's attempts. It is spread by gossip and is
// not replicated.
type NodeAlerts struct {
	Frozen []frozenReport `json:"z,omitempty"`
	Strays []orphanReport `json:"y,omitempty"`
	// Warnings (plain strings) and Alerts (catalog messages) describe problems that need attention.
	Warnings []string          `json:"w,omitempty"`
	Alerts   []message.Message `json:"v,omitempty"`
	// Astray lists experiments that use GPUs not assigned to them.
	Astray []WrongGPU `json:"a,omitempty"`
	// Stalls lists the attempts that are stalled or wait for files.
	Stalls []stall.Status `json:"stalls,omitempty"`
	// Missing lists the members that this machine, as the leader, considers unavailable.
	Missing []cluster.Unavailable `json:"u,omitempty"`
	// Replica is the result of comparing the node's replica with the voters'.
	Replica cluster.ReplicaCheck `json:"replica,omitzero"`
	// Account is the Unix account that the node runs as.
	Account string `json:"as,omitempty"`
	// Unable is the reason why the machine runs no experiments, unless its settings are the cause.
	Unable message.Message `json:"q,omitzero"`
	// DiskAdvice is as in sched.Health.
	DiskAdvice message.Message `json:"disk_advice,omitzero"`
}

type startReport struct {
	Token fsm.Token `json:"t"`
	Idle  int64     `json:"i,omitempty"` // seconds; negative while waiting for rank 0
}

type frozenReport struct {
	Token fsm.Token `json:"t"`
	Since int64     `json:"s"` // Unix time in seconds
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
	// The remaining fields are those of printed.Speed, in seconds.
	Whole  int64 `json:"w,omitempty"`
	Since  int64 `json:"s,omitempty"`
	Timed  int   `json:"m,omitempty"`
	Silent bool  `json:"q,omitempty"`
}

// maxRuns is the maximum number of runs in a machine's report. With eight GPUs, the report then
// fits in one packet.
const maxRuns = 8

// GPUReport is the part of a Report that describes one GPU.
type GPUReport struct {
	Index       int             `json:"i"`
	State       gpu.State       `json:"s,omitempty"` // empty means ok
	Used        uint64          `json:"u"`           // MiB
	Total       uint64          `json:"t"`           // MiB
	Utilization int             `json:"p"`           // percent
	LoadUnknown bool            `json:"n,omitempty"` // the driver does not report utilization
	Temperature float64         `json:"k,omitempty"`
	Power       float64         `json:"w,omitempty"`
	Foreign     []processReport `json:"f,omitempty"` // processes of no holder, at most maxForeign
	ForeignUsed uint64          `json:"m,omitempty"` // MiB that all of those use
	Outside     *outsideReport  `json:"a,omitempty"`
	Shared      bool            `json:"h,omitempty"` // uses host memory; Used and Total refer to it
	Exclusive   bool            `json:"x,omitempty"` // admits only one process
}

type processReport struct {
	PID  int    `json:"p"`
	User string `json:"u,omitempty"`
	Name string `json:"n,omitempty"`
	Used uint64 `json:"m,omitempty"` // MiB
	// Experiment is the experiment that owns the process, if any. It is then using a GPU not
	// assigned to it.
	Experiment uint64 `json:"x,omitempty"`
	// Harmless is set for a desktop or a small idle process. Such processes are listed last.
	Harmless bool `json:"h,omitempty"`
}

// foreign reports whether a foreign process that is not harmless uses the GPU.
func (g GPUReport) foreign() bool { return len(g.Foreign) > 0 && !g.Foreign[0].Harmless }

const mib = 1 << 20

// addProgress adds the progress of the local runs, ordered by experiment ID.
func (r *Report) addProgress(progress map[uint64]printed.Progress) {
	for _, id := range slices.Sorted(maps.Keys(progress)) {
		if p := progress[id]; len(r.Runs) < maxRuns {
			r.Runs = append(r.Runs, newRunReport(id, p))
		}
	}
}

// addStarts adds the progress of the local attempts that have not started.
func (r *Report) addStarts(idle map[fsm.Token]time.Duration) {
	if idle == nil {
		return
	}
	r.Begins = []startReport{}
	for _, token := range slices.SortedFunc(maps.Keys(idle), func(a, b fsm.Token) int { return strings.Compare(a.String(), b.String()) }) {
		r.Begins = append(r.Begins, startReport{Token: token, Idle: int64(idle[token].Seconds())})
	}
}

// NewReport builds a report from a reading, which it also passes to outside.
func NewReport(reading gpu.Reading, outside *Outside) Report {
	r := Report{
		CPU: Tenths(reading.Host.CPU), Cores: reading.Host.Cores,
		Mem:  [2]uint64{reading.Host.MemoryUsed / mib, reading.Host.MemoryTotal / mib},
		Disk: [2]uint64{reading.Host.DiskFree / mib, reading.Host.DiskTotal / mib},
	}
	for _, g := range reading.GPUs {
		reported := GPUReport{
			Index: g.Index, State: g.State, Used: g.MemoryUsed / mib, Total: g.MemoryTotal / mib,
			Utilization: g.Utilization, Temperature: Tenths(g.Temperature), Power: Tenths(g.Power),
			Shared: g.SharedMemory, LoadUnknown: g.LoadUnknown, Exclusive: g.Exclusive,
		}
		if reported.State == gpu.OK {
			reported.State = ""
		}
		r.GPUs = append(r.GPUs, reported)
	}
	outside.describe(reading, r.GPUs)
	return r
}

// ExperimentOf returns the local experiment that a process belongs to, based on its environment, or
// 0 if there is none.
func ExperimentOf(pid int) uint64 {
	n, _ := strconv.ParseUint(proc.Of(pid).Getenv("CVLAB_EXPERIMENT"), 10, 64) // 0 if not a number
	return n
}

// WithDisk adds the disk state that the cluster member reports.
func (r Report) WithDisk(d disk) Report {
	r.Room = d.Disk()
	if r.Room == raftlog.DiskOK {
		r.Room = ""
	}
	r.Sync = d.SyncTime().Milliseconds()
	return r
}

// room returns the disk state of the machine that sent the report.
func (r Report) room() raftlog.DiskState { return cmp.Or(r.Room, raftlog.DiskOK) }

// DiskOf returns only the disk state of a report, or "" if the report cannot be decoded.
func DiskOf(payload []byte) raftlog.DiskState {
	// Fast path: called for every submission. The key of inputReport.Room is the same, but its
	// value is a number.
	if bytes.HasSuffix(payload, []byte("}")) && !bytes.Contains(payload, []byte(`"o":"`)) {
		return raftlog.DiskOK
	}
	r, err := Decode(payload)
	if err != nil {
		return ""
	}
	return r.room()
}

// DiskAdviceOf returns only the DiskAdvice of a report.
func DiskAdviceOf(payload []byte) message.Message {
	r, _ := Decode(payload) // an unreadable report has none
	return r.DiskAdvice
}

// UnavailableOf returns the members that the leader considers unavailable, or nil if the report
// cannot be decoded.
func UnavailableOf(payload []byte) []cluster.Unavailable {
	r, err := Decode(payload)
	if err != nil {
		return nil
	}
	return r.Missing
}

// Tenths rounds to one decimal place. Fourteen more digits would overflow the packet and add no
// information.
func Tenths(x float64) float64 { return math.Round(x*10) / 10 }

// Encode returns the payload that is sent to other nodes.
func (r Report) Encode() ([]byte, error) {
	data, err := json.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("encode health report: %w", err)
	}
	return data, nil
}

// Decode parses a payload that Encode produced.
func Decode(data []byte) (Report, error) {
	var r Report
	if err := json.Unmarshal(data, &r); err != nil {
		return Report{}, fmt.Errorf("decode health report: %w", err)
	}
	return r, nil
}

// SchedHealth converts a health report for the planner, identifying GPUs by their UUIDs in the
// registry.
func (r Report) SchedHealth(n *fsm.Node) sched.Health {
	h := sched.Health{Node: n.ID, CPU: r.CPU / 100, Unable: r.Unable, DiskShort: r.Room.Short(), DiskAdvice: r.DiskAdvice, Inputs: r.Inputs.status()}
	h.Runs, h.Stalled = r.runHealth()
	if r.Begins != nil {
		h.Begins = map[fsm.Token]time.Duration{}
	}
	for _, x := range r.Begins {
		h.Begins[x.Token] = time.Duration(x.Idle) * time.Second
	}
	for _, g := range n.GPUs {
		// A registered GPU that is missing from the report must not be used.
		health := sched.GPUHealth{UUID: g.UUID, State: string(r.defaultState()), MemoryTotal: g.Memory}
		if reported, ok := r.gpu(g.Index); ok {
			health = sched.GPUHealth{
				UUID: g.UUID, State: string(reported.state()), MemoryUsed: reported.Used * mib, MemoryTotal: reported.Total * mib,
				Utilization: reported.Utilization, LoadUnknown: reported.LoadUnknown, Foreign: reported.foreign(), Shared: reported.Shared,
				Exclusive: reported.Exclusive, ForeignMemory: reported.ForeignUsed * mib, Outside: reported.Outside.use(),
			}
			if health.Foreign {
				health.ForeignUser = reported.Foreign[0].User
				health.Astray = reported.Foreign[0].Experiment
			}
		}
		h.GPUs = append(h.GPUs, health)
	}
	return h
}

// defaultState returns the state of a GPU that is missing from the report. If the machine sends a
// report without any GPUs, its driver has not responded yet.
func (r Report) defaultState() gpu.State {
	if r.Cores > 0 && len(r.GPUs) == 0 {
		return gpu.Suspect
	}
	return gpu.Lost
}

func (r Report) gpu(index int) (GPUReport, bool) {
	for _, g := range r.GPUs {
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
