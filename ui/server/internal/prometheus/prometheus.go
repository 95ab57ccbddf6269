// Package prometheus serves GET /metrics in the Prometheus text format.
package prometheus

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/live"
)

// Exporter serves the metrics of one node.
type Exporter struct {
	*handler.Base
	Live                      *live.Status
	NodeID, NodeName, Version string
	Storage                   func(context.Context, fsm.View) []api.MachineStorage

	counters counters
}

// Metrics tells the lab's state in Prometheus's text format. Of what people use each node tells its
// own part; the gauges of the cluster, its machines and its GPUs are the same on every node.
func (s *Exporter) Metrics(w http.ResponseWriter, r *http.Request) error {
	devices, _ := s.Live.Devices(r.Context())
	status := s.Live.ClusterStatus(r.Context())
	var x exposition
	x.family("cvlab_node_info", "Name and version of the scraped node")
	x.value(1, "node", s.NodeName, "version", s.Version)
	x.cluster(status)
	view := s.View(r)
	x.experiments(view.Counts())
	x.usage(s, view)
	x.queue(s, status, view)
	x.machines(devices)
	x.storage(s.Storage(r.Context(), view))
	x.cards(devices)
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	_, err := w.Write([]byte(x.text.String()))
	return err
}

// exposition is a text in Prometheus's format, written family by family.
type exposition struct {
	text strings.Builder
	name string
}

// family begins a family of gauges; its values follow.
func (x *exposition) family(name, help string) { x.begin(name, help, "gauge") }

// counters begins a family of counters.
func (x *exposition) counters(name, help string) { x.begin(name, help, "counter") }

func (x *exposition) begin(name, help, kind string) {
	x.name = name
	fmt.Fprintf(&x.text, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind)
}

// value adds one value with pairs of label and text.
func (x *exposition) value(v float64, labels ...string) {
	x.text.WriteString(x.name)
	separator := "{"
	for i := 0; i+1 < len(labels); i += 2 {
		x.text.WriteString(separator)
		separator = ","
		escaped := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(strings.ToValidUTF8(labels[i+1], "\uFFFD"))
		fmt.Fprintf(&x.text, `%s="%s"`, labels[i], escaped)
	}
	if len(labels) > 0 {
		x.text.WriteByte('}')
	}
	fmt.Fprintf(&x.text, " %s\n", strconv.FormatFloat(v, 'g', -1, 64))
}

// oneIf returns the value of a metric that is true or false.
func oneIf(holds bool) float64 {
	if holds {
		return 1
	}
	return 0
}

func (x *exposition) cluster(c api.ClusterStatus) {
	x.family("cvlab_cluster_healthy", "Whether the cluster has a leader and accepts writes")
	x.value(oneIf(c.Health == api.Healthy))
	x.family("cvlab_cluster_term", "Current Raft term, which increases with each leader change")
	x.value(float64(c.Term))
	voters, heard, _ := live.CountVoters(c)
	x.family("cvlab_cluster_voters", "Number of voters")
	x.value(float64(voters))
	x.family("cvlab_cluster_voters_heard", "Number of reachable voters")
	x.value(float64(heard))
	x.family("cvlab_replica_state", "Result of comparing a machine's replica with the voters' replicas; 1 for the current result")
	for _, n := range c.Nodes {
		x.value(1, "machine", n.Name, "state", n.Replica)
	}
	x.family("cvlab_replica_matched_timestamp_seconds", "Unix time when a machine's replica last matched a quorum of voters")
	for _, n := range c.Nodes {
		if n.ReplicaMatched != nil {
			x.value(float64(n.ReplicaMatched.Unix()), "machine", n.Name)
		}
	}
}

func (x *exposition) experiments(counts map[fsm.Status]int) {
	x.family("cvlab_experiments", "Number of experiments by status")
	for _, status := range fsm.Statuses() {
		x.value(float64(counts[status]), "status", string(status))
	}
}

// measures reports whether what a machine has measured of itself is from now. The last figures of
// one that is gone would be drawn as if it worked on.
func measures(d api.Device) bool { return d.State != "lost" && d.State != "unknown" }

func (x *exposition) machines(devices []api.Device) {
	for _, f := range []struct {
		name, help string
		value      func(api.Device) float64
		always     bool // known of a machine that is gone, too
	}{
		{"cvlab_machine_active", "Whether a machine is online and healthy", func(d api.Device) float64 { return oneIf(d.State == "active") }, true},
		{"cvlab_machine_cpu_ratio", "CPU utilization of a machine, from 0 to 1", func(d api.Device) float64 { return d.CPU.Utilization / 100 }, false},
		{"cvlab_machine_memory_used_bytes", "Used memory of a machine in bytes", func(d api.Device) float64 { return float64(d.Memory.Used) }, false},
		{"cvlab_machine_memory_bytes", "Total memory of a machine in bytes", func(d api.Device) float64 { return float64(d.Memory.Total) }, false},
		{"cvlab_machine_disk_used_bytes", "Used space on the disk of a machine's data directory in bytes", func(d api.Device) float64 { return float64(d.Disk.Used) }, false},
		{"cvlab_machine_disk_bytes", "Size of the disk of a machine's data directory in bytes", func(d api.Device) float64 { return float64(d.Disk.Total) }, false},
		{"cvlab_machine_experiments", "Number of experiments assigned to a machine", func(d api.Device) float64 { return float64(len(d.Running)) }, true},
	} {
		x.family(f.name, f.help)
		for _, d := range devices {
			if f.always || measures(d) {
				x.value(f.value(d), "machine", d.Name)
			}
		}
	}
}

func (x *exposition) cards(devices []api.Device) {
	for _, f := range []struct {
		name, help string
		value      func(api.GPU) float64
		known      func(api.Device, api.GPU) bool // nil if it always is
	}{
		{"cvlab_gpu_held", "Whether a GPU is allocated to an experiment", func(g api.GPU) float64 { return oneIf(g.Experiment != nil) }, nil},
		{"cvlab_gpu_kept", "Whether an unallocated GPU is reserved for a pending experiment or by a reservation", func(g api.GPU) float64 { return oneIf(g.Experiment == nil && g.Kept != nil) }, nil},
		{"cvlab_gpu_healthy", "Whether a GPU of an online machine works; 0 if it is suspect, bad or lost", func(g api.GPU) float64 { return oneIf(!isFaulty(g)) }, online},
		{"cvlab_gpu_utilization_ratio", "GPU utilization, from 0 to 1", func(g api.GPU) float64 { return g.Utilization / 100 }, hasUtilization},
		{"cvlab_gpu_memory_used_bytes", "Used GPU memory in bytes", func(g api.GPU) float64 { return float64(g.MemoryUsed) }, measured},
		{"cvlab_gpu_memory_bytes", "Total GPU memory in bytes", func(g api.GPU) float64 { return float64(g.MemoryTotal) }, nil},
		{"cvlab_gpu_temperature_celsius", "GPU temperature in degrees Celsius", func(g api.GPU) float64 { return g.Temperature }, measured},
		{"cvlab_gpu_power_watts", "GPU power draw in watts", func(g api.GPU) float64 { return g.Power }, measured},
	} {
		x.family(f.name, f.help)
		for _, d := range devices {
			for _, g := range d.GPUs {
				if f.known == nil || f.known(d, g) {
					x.value(f.value(g), gpuLabels(d, g)...)
				}
			}
		}
	}
	x.family("cvlab_gpu_state", "State of a GPU of an online machine, such as idle, busy, foreign, suspect, bad or lost; 1 for the current state")
	for _, d := range devices {
		for _, g := range d.GPUs {
			if online(d, g) {
				x.value(1, append(gpuLabels(d, g), "state", g.State)...)
			}
		}
	}
}

func gpuLabels(d api.Device, g api.GPU) []string {
	return []string{"machine", d.Name, "gpu", strconv.Itoa(g.Index), "uuid", g.UUID, "model", g.Name}
}

func isFaulty(g api.GPU) bool { return g.State == "suspect" || g.State == "bad" || g.State == "lost" }

func online(d api.Device, _ api.GPU) bool { return measures(d) }

// measured reports whether a GPU's readings are current. A missing series is better than a false 0.
func measured(d api.Device, g api.GPU) bool {
	return measures(d) && g.State != "suspect" && g.State != "lost"
}

func hasUtilization(d api.Device, g api.GPU) bool { return measured(d, g) && !g.UtilizationUnknown }
