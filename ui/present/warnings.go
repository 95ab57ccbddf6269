package present

import (
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// WarnParents tells whoever submits what can never start, since what it is to start after has ended already, and not as it was to.
func WarnParents(v fsm.View, s *fsm.Spec) []api.Problem {
	_, lost := v.Waits(s)
	e := v.Experiment(lost)
	if e == nil {
		return nil
	}
	hint := message.New("api.retry_parent", "experiment", lost)
	if e.Outcome() == fsm.Completed {
		hint = message.New("api.completed_parent")
	}
	return []api.Problem{api.NewProblem("after", message.New("api.parent_ended", "experiment", lost, "status", message.Word(e.Status)), hint)}
}

// UsualKit gives the code of cvlab-kit that most nodes have; of several, the one that comes first as text. It is empty
// when no node has told any.
func UsualKit(v fsm.View) string {
	count, usual := map[string]int{}, ""
	for n := range v.Nodes() {
		if n.KitCode == "" || n.NoExec {
			continue
		}
		count[n.KitCode]++
		if c, most := count[n.KitCode], count[usual]; c > most || c == most && n.KitCode < usual {
			usual = n.KitCode
		}
	}
	return usual
}

// WarnKits tells whoever submits a config that its result may depend on where it runs.
func WarnKits(v fsm.View, s *fsm.Spec) []api.Problem {
	if !s.NeedsKit() || s.Code != "" {
		return nil
	}
	var told []string
	seen := map[string]bool{}
	for n := range v.Nodes() {
		if n.KitCode == "" || n.NoExec || s.Device.Node != "" && s.Device.Node != n.Name && s.Device.Node != n.ID {
			continue
		}
		seen[n.KitCode] = true
		told = append(told, n.Name+" "+api.KitWords(n.KitCode))
	}
	if len(seen) < 2 {
		return nil
	}
	return []api.Problem{api.NewProblem("", message.New("api.kits_differ", "versions", message.Clip(strings.Join(told, ", "), 300)), message.New("api.same_kit"))}
}

// WarnNever tells whoever asks for what no machine has: most often a name was mistyped. A machine that has it may still join.
func WarnNever(v fsm.View, d fsm.Device) []api.Problem {
	hint := message.New("api.waits_for_machine")
	if d.Node != "" {
		if v.FindNode(d.Node) == nil {
			return []api.Problem{api.NewProblem("device", message.New("api.device_node_unknown", "node", message.Clip(d.Node, 100)), hint)}
		}
		return nil
	}
	if d.Kind != fsm.DeviceGPU {
		return nil
	}
	for n := range v.Nodes() {
		if !n.NoExec && len(n.GPUs) >= d.Count {
			return nil
		}
	}
	return []api.Problem{api.NewProblem("device", message.New("api.device_gpus_unknown", "gpus", d.Count), hint)}
}
