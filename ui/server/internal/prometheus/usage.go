package prometheus

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func sortedWhose[V any](m map[whose]V) []whose {
	return slices.SortedFunc(maps.Keys(m), func(a, b whose) int {
		return cmp.Or(strings.Compare(a.user, b.user), strings.Compare(a.project, b.project))
	})
}

// usage exports the users' usage of this machine. Each node exports only its own, so that the sum
// over all nodes is correct.
func (x *exposition) usage(s *Exporter, v fsm.View) {
	used, running := s.usedHere(v)
	all := sortedWhose(used)
	machine := s.NodeName
	if n := v.Node(s.NodeID); n != nil {
		machine = n.Name // the name used in the machine series
	}
	counter := func(value float64, labels ...string) {
		x.value(s.counters.rise(x.name+"\x00"+strings.Join(labels, "\x00"), value), labels...)
	}
	for _, f := range []struct {
		name, help string
		value      func(fsm.Used) float64
	}{
		{"gpu_seconds", "GPU-seconds allocated to attempts on this node", func(u fsm.Used) float64 { return u.GPUTime.Seconds() }},
		{"gpu_measured_seconds", "Allocated GPU-seconds for which the driver reported utilization", func(u fsm.Used) float64 { return u.Measured.Seconds() }},
		{"gpu_idle_seconds", "Measured GPU-seconds during which the GPU was idle", func(u fsm.Used) float64 { return u.Idle.Seconds() }},
		{"waited_seconds", "Queue wait time in seconds of the attempts that started on this node", func(u fsm.Used) float64 { return u.Waited.Seconds() }},
		{"starts", "Number of attempts started on this node", func(u fsm.Used) float64 { return float64(u.Starts) }},
	} {
		x.counters("cvlab_usage_"+f.name+"_total", f.help)
		for _, k := range all {
			counter(f.value(used[k]), "machine", machine, "user", k.user, "project", k.project)
		}
	}
	x.counters("cvlab_usage_ended_total", "Number of attempts finished on this node, by outcome class")
	for _, k := range all {
		for _, class := range fsm.Classes() {
			// Prometheus sees no increase in a counter that starts at 1, so export 0 for users with
			// running attempts.
			if n := used[k].Ended[class]; n > 0 || running[k] {
				counter(float64(n), "machine", machine, "user", k.user, "project", k.project, "class", string(class))
			}
		}
	}
}

// queue exports the numbers of unfinished experiments. Only the leader does so, so that the sum
// over all nodes is correct.
func (x *exposition) queue(s *Exporter, c api.ClusterStatus, v fsm.View) {
	x.family("cvlab_queue_experiments", "Number of unfinished experiments by user and project; only the leader reports it")
	if c.Leader == nil || c.Leader.ID != s.NodeID {
		return
	}
	for _, status := range []fsm.Status{fsm.Pending, fsm.Held, fsm.Running} {
		counts := map[whose]int{}
		for e := range v.ByStatus(status) {
			counts[whose{e.User, e.Project}]++
		}
		for _, k := range sortedWhose(counts) {
			x.value(float64(counts[k]), "status", string(status), "user", k.user, "project", k.project)
		}
	}
}

// usageLag is the delay with which the usage of running attempts is exported to Prometheus. An
// attempt's end is timed by its own process and may be slightly earlier than a time already
// exported. Prometheus treats even a one-second decrease as a reset, and would count the usage
// twice.
const usageLag = 10 * time.Second

// counters stores the highest exported value of each counter, so that none decreases when clocks
// differ by more than usageLag.
type counters struct {
	mu   sync.Mutex
	told map[string]float64
}

func (c *counters) rise(series string, v float64) float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.told == nil {
		c.told = map[string]float64{}
	}
	v = max(v, c.told[series])
	c.told[series] = v
	return v
}

// whose identifies a user and a project.
type whose struct{ user, project string }

// usedHere sums the usage of this machine since it became a member. running marks the users and
// projects that have attempts here now.
func (s *Exporter) usedHere(v fsm.View) (used map[whose]fsm.Used, running map[whose]bool) {
	used = map[whose]fsm.Used{}
	running = map[whose]bool{}
	v.Usage(0, s.Cluster.Now().Add(-usageLag), func(k fsm.UsageKey, u fsm.Used) {
		if k.Node == s.NodeID {
			sum := used[whose{k.User, k.Project}]
			sum.Add(u)
			used[whose{k.User, k.Project}] = sum
		}
	})
	for a := range v.Open(s.NodeID) {
		if e := v.Experiment(a.Experiment); e != nil {
			running[whose{e.User, e.Project}] = true
		}
	}
	return used, running
}
