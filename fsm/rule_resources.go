package fsm

import "github.com/deveronica/cvlab/fsm/message"

// Resources is an amount of cores and host memory on one machine.
type Resources struct {
	CPUs   int    `json:"cpus,omitempty"`
	Memory uint64 `json:"memory,omitempty"` // bytes
}

// IsZero reports whether r has neither cores nor memory.
func (r Resources) IsZero() bool { return r == Resources{} }

// Plus returns the sum of r and o.
func (r Resources) Plus(o Resources) Resources {
	return Resources{CPUs: r.CPUs + o.CPUs, Memory: r.Memory + o.Memory}
}

// Minus returns what remains of r after o is taken. Neither field drops below zero.
func (r Resources) Minus(o Resources) Resources {
	return Resources{CPUs: max(0, r.CPUs-o.CPUs), Memory: r.Memory - min(r.Memory, o.Memory)}
}

// Covers reports whether r has at least the cores and the memory of o.
func (r Resources) Covers(o Resources) bool { return r.CPUs >= o.CPUs && r.Memory >= o.Memory }

// Resources returns what each experiment of the spec reserves on each of its machines.
func (s *Spec) Resources() Resources { return Resources{CPUs: s.CPUs, Memory: s.Memory} }

// Reserved returns the cores and memory that open attempts have reserved on a node. It exceeds the
// node's capacity only if that has shrunk, or after attempts were adopted.
func (v View) Reserved(node string) (sum Resources) {
	for p := range v.OpenPartsOn(node) {
		sum = sum.Plus(p.Batch.Spec.Resources())
	}
	return sum
}

// lacksResources returns why the machines of slots cannot all reserve want, or the zero message if
// they can.
func (t *tx) lacksResources(slots []Slot, want Resources) message.Message {
	if want.IsZero() {
		return message.Message{}
	}
	for _, s := range slots {
		if n := t.view().Node(s.Node); !n.Capacity.Minus(t.view().Reserved(n.ID)).Covers(want) {
			return message.New("state.resources_in_use", "node", n.Name)
		}
	}
	return message.Message{}
}

// ResourceUsage is what an attempt used on one machine. A field is 0 if it was not measured.
type ResourceUsage struct {
	// CPUTime is the user and system time of all its processes.
	CPUTime Millis `json:"cpu_time,omitempty"`
	// PeakMilliCPUs is its highest CPU load, and ShareMilliCPUs its share of the machine, in
	// thousandths of a core.
	PeakMilliCPUs  int64 `json:"peak_millicpus,omitempty"`
	ShareMilliCPUs int64 `json:"share_millicpus,omitempty"`
	// PeakMemory includes shared memory, but not the page cache. All sizes are in bytes.
	PeakMemory  uint64 `json:"peak_memory,omitempty"`
	PeakShm     uint64 `json:"peak_shm,omitempty"`
	ShareMemory uint64 `json:"share_memory,omitempty"`
	// ReadBytes and WrittenBytes are its total I/O.
	ReadBytes    uint64 `json:"read_bytes,omitempty"`
	WrittenBytes uint64 `json:"written_bytes,omitempty"`
}

// noteUsage records the final usage of a node's part.
func (a *Attempt) noteUsage(node string, u *ResourceUsage) {
	if len(a.Gang) > 0 {
		a.On(node).Usage = u
	} else {
		a.Usage = u
	}
}

// afterNeighbor requeues an experiment that another run caused to fail. That run has been stopped,
// so the first retry is immediate; a backoff begins only if the shortage persists.
func (t *tx) afterNeighbor(e *Experiment, node string) {
	if e.Losses > 0 {
		e.NotBefore = t.now.Add(backoff(e.Losses))
	}
	e.Losses++
	e.Status = Pending
	e.AvoidNode = node
}

// knows reports whether the state's version has a class.
func (t *tx) knows(c Class) bool {
	isLater := c == ClassPaused || c == ClassNeighbor || c == ClassDiskFull || c == ClassStalled
	return c.Valid() && (!isLater || t.meta.version() >= Version17)
}
