package api

import (
	"math"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Device is one node with what it has and how it feels.
type Device struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// State is active, unreachable (it is heard, and takes nothing from the leader), stale, or lost.
	State string `json:"state"`
	// LastHeard is the seconds since the node was heard last, null when it never was.
	LastHeard *float64 `json:"last_heard_s"`
	CPU       CPU      `json:"cpu"`
	Memory    Space    `json:"memory"`
	Disk      Space    `json:"disk"`
	// DiskState is the node's word on that: ok, low, full; empty when it said none.
	DiskState string `json:"disk_state"`
	GPUs      []GPU  `json:"gpus"`
	// Running are the numbers of the experiments whose attempts are open here. The server fills it from the state, as it
	// does Experiment of each GPU, Draining, NoExec, CPUSlots, Labels and Version.
	Running []uint64 `json:"running"`
	// Unsaved are those of them that have no checkpoint: stopped now, they would begin from the start.
	Unsaved  []Unsaved         `json:"unsaved,omitempty"`
	Draining bool              `json:"draining"`
	NoExec   bool              `json:"no_exec"`
	CPUSlots int               `json:"cpu_slots"`
	Labels   map[string]string `json:"labels"`
	Version  string            `json:"version"`
	// Account is the Unix account of the machine's node, or "" if it is unknown. Unless it is root,
	// all experiments on the machine run as that account.
	Account string `json:"account,omitempty"`
	// KitCode names the code of its cvlab-kit: COMMIT, or COMMIT+DIGEST where files differ from it; "" if it is not known.
	KitCode string `json:"kit_code"`
	// Frozen are the attempts here that stand still because their lease has ended without a word from the cluster.
	Frozen []Frozen `json:"frozen"`
	// Strays are attempts that run here and that the state neither knows nor takes back. They stand still until somebody
	// ends them: their experiments may run elsewhere.
	Strays []Stray `json:"strays"`
	// Astray are experiments on GPUs here that they were not given.
	Astray []Astray `json:"astray,omitempty"`
	// Usage is what each running attempt uses of the machine.
	Usage []RunResources `json:"usage,omitempty"`
	// Incoming lists the datasets and environments that the machine is receiving.
	Incoming []Incoming `json:"incoming,omitempty"`
	// Warnings are sentences on what a person should look at. Faults are those of them that keep work from it.
	Warnings []string `json:"warnings"`
	Faults   []string `json:"faults"`
	Codes    Codes    `json:"codes,omitzero"`
}

// Offline reports whether the machine has been silent for so long that its readings are obsolete.
func (d *Device) Offline() bool { return d.State == "lost" }

// Frozen is an attempt that stands still until a word comes.
type Frozen struct {
	Token      fsm.Token `json:"token"`
	Experiment uint64    `json:"experiment"`
	Since      time.Time `json:"since"`
	Lease      float64   `json:"lease_s"` // seconds it goes on without a word
	// Presumed says that nobody has told it: its node is silent for longer than the lease.
	Presumed bool `json:"presumed"`
}

// Stray is an attempt that the state does not know, frozen until a person decides.
type Stray struct {
	Token      fsm.Token `json:"token"`
	Experiment uint64    `json:"experiment"`
	Reason     string    `json:"reason"`
	Codes      Codes     `json:"codes,omitzero"`
}

// CPU is the processors of a node.
type CPU struct {
	Cores       int     `json:"cores"`
	Utilization float64 `json:"utilization"` // percent of all cores
	Load        float64 `json:"load"`        // runnable threads, mean of a minute
}

// Space is memory or disk, in bytes.
type Space struct {
	Used  uint64 `json:"used"`
	Total uint64 `json:"total"`
}

// GPU is one card.
type GPU struct {
	UUID  string `json:"uuid"`
	Index int    `json:"index"`
	Name  string `json:"name"`
	// Capability is NVIDIA's compute capability, such as "8.6". It is absent if unknown.
	Capability string `json:"capability,omitempty"`
	// State is one word of the backend's: idle, kept, busy, foreign, suspect, lost and so on.
	State       string `json:"state"`
	MemoryUsed  uint64 `json:"memory_used"`  // bytes
	MemoryTotal uint64 `json:"memory_total"` // bytes
	// SharedMemory is set for a GPU that computes in its machine's memory, which the two figures are then.
	SharedMemory bool         `json:"shared_memory,omitempty"`
	Utilization  float64      `json:"utilization"` // percent
	Temperature  float64      `json:"temperature"` // degrees Celsius
	Power        float64      `json:"power"`       // watts
	Processes    []GPUProcess `json:"processes"`
	// UtilizationUnknown is set if the driver reports no utilization, as for MIG instances.
	UtilizationUnknown bool `json:"utilization_unknown,omitempty"`
	// Experiment is the number of the experiment that holds the card, the oldest of several; null when none does.
	Experiment *uint64 `json:"experiment"`
	// Holders are all that hold it: more than one when it is shared.
	Holders []Holder `json:"holders"`
	// Kept says for whom it is withheld, also while it is still held; null for nobody. Such a card is not free.
	Kept *Kept `json:"kept"`
	// Outside is set while the queue avoids the GPU because of work outside it.
	Outside *OutsideUse `json:"outside,omitempty"`
}

// OutsideUse describes the processes outside the queue that have computed on a GPU in the last ten
// minutes.
type OutsideUse struct {
	// Users are the Unix accounts of their owners. An unknown one is "".
	Users []string `json:"users"`
	// FreeIn is the number of seconds for which the GPU is still kept if they have all exited, and
	// otherwise 0.
	FreeIn float64 `json:"free_in_s"`
	// Guessed is set if who computes was inferred from the load of the whole GPU.
	Guessed bool `json:"guessed,omitempty"`
}

// Holder is an experiment that holds a GPU.
type Holder struct {
	Experiment uint64 `json:"experiment"`
	User       string `json:"user"`
	Share      uint64 `json:"share"` // bytes of its memory; 0 for the whole GPU
}

// GPUProcess is a process that uses a card.
type GPUProcess struct {
	PID    int    `json:"pid"`
	Name   string `json:"name"`
	User   string `json:"user"`
	Memory uint64 `json:"memory"` // bytes
	// Experiment is the one whose process it is, which was given other GPUs; left out for others.
	Experiment uint64 `json:"experiment,omitempty"`
	// Harmless is set for a desktop or a small idle process, which keeps no run off the GPU.
	Harmless bool `json:"harmless,omitempty"`
}

// Outside reports whether the process does work outside the queue.
func (p GPUProcess) Outside() bool { return p.Experiment == 0 && !p.Harmless }

// History is what a node measured of itself, oldest first. All lists are as long as Times; a value that is not known is null.
type History struct {
	Node string `json:"node"`
	Name string `json:"name"`
	// Times are seconds since 1970. They lie further apart the older they are.
	Times []Number `json:"times"`
	// CPU is percent of all cores, Memory bytes in use.
	CPU    []Number     `json:"cpu"`
	Memory []Number     `json:"memory"`
	GPUs   []GPUHistory `json:"gpus"`
}

// Fill makes all lists so long with nulls: the card was not there.
func (g *GPUHistory) Fill(length int) {
	for _, list := range []*[]Number{&g.Utilization, &g.MemoryUsed, &g.Temperature, &g.Power} {
		for len(*list) < length {
			*list = append(*list, Number(math.NaN()))
		}
	}
}

// GPUHistory is the part of one card, in the units of GPU.
type GPUHistory struct {
	UUID        string   `json:"uuid"`
	Index       int      `json:"index"`
	Name        string   `json:"name"`
	Utilization []Number `json:"utilization"`
	MemoryUsed  []Number `json:"memory_used"`
	Temperature []Number `json:"temperature"`
	Power       []Number `json:"power"`
}

// Unsaved is an experiment whose work is lost when it is stopped.
type Unsaved struct {
	ID    uint64    `json:"id"`
	Name  string    `json:"name"`
	User  string    `json:"user"`
	Since time.Time `json:"since"` // when it began
	// Clean is set if it would restart without its files, because its resume option is clean.
	Clean bool `json:"clean,omitempty"`
	// Label is as in Experiment.
	Label string `json:"label,omitempty"`
}

// Astray is an experiment that computes on a GPU which it was not given, since its program chooses one by itself.
type Astray struct {
	Experiment uint64 `json:"experiment"`
	GPU        int    `json:"gpu"` // index
	// Holder is the experiment that was given the GPU, left out where there is none.
	Holder uint64 `json:"holder,omitempty"`
}

// Message says so, and what to do.
func (a Astray) Message() message.Message {
	if a.Holder != 0 {
		return message.New("gpu.astray_on_anothers", "experiment", a.Experiment, "gpu", a.GPU, "holder", a.Holder)
	}
	return message.New("gpu.astray", "experiment", a.Experiment, "gpu", a.GPU)
}

// DevicesAnswer is the answer to a question for all machines.
type DevicesAnswer struct {
	Devices []Device `json:"devices"`
}

// DrainBody is the optional body of a drain.
type DrainBody struct {
	// Now has what runs there stopped, after a checkpoint where that is possible.
	Now bool `json:"now,omitempty"`
}

// KitWords says for people what code a cvlab-kit has: "88e8974", or "88e8974 with changes (1a2b3c4d)".
func KitWords(code string) string { return KitCode(code).String() }

// KitCode says for people what code a cvlab-kit has.
func KitCode(code string) message.Message {
	commit, digest, changed := strings.Cut(code, "+")
	commit = commit[:min(len(commit), 7)]
	if changed {
		return message.New("api.commit_modified", "commit", commit, "digest", digest)
	}
	return message.Plain(commit)
}
