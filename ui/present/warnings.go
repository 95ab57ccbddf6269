package present

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/channel"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/ui/api"
)

// WarnParents warns the submitter if the experiment can never start, because an experiment that it
// depends on has already ended with the wrong outcome.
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

// WarnNotify warns if nothing can be delivered to a notification address: it needs the cluster's
// mail server and there is none, or it is a loopback address.
func WarnNotify(v fsm.View, addresses ...string) []api.Problem {
	delivery := v.Delivery()
	hasMailServer := delivery.MailServer != "" && delivery.MailFrom != ""
	for _, address := range addresses {
		switch c, err := channel.Parse(address); {
		case err != nil:
		case c.Kind == channel.Mail && c.URL == "" && !hasMailServer:
			return []api.Problem{api.NewProblem("notify", message.New("advice.mail_undelivered"), message.New("advice.use_chat"))}
		case isLoopback(c.URL):
			return []api.Problem{api.NewProblem("notify", message.New("advice.loopback_undelivered"), message.New("advice.use_lab_address"))}
		}
	}
	return nil
}

// isLoopback reports whether a URL names whichever machine uses it.
func isLoopback(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(u.Hostname())
	return strings.EqualFold(u.Hostname(), "localhost") || (err == nil && ip.IsLoopback())
}

// UsualKit returns the cvlab-kit code version that most nodes have, breaking ties in lexical order.
// It returns "" if no node has reported one.
func UsualKit(v fsm.View) string {
	count := map[string]int{}
	usual := ""
	for n := range v.Nodes() {
		if n.KitCode == "" || n.NoExec {
			continue
		}
		count[n.KitCode]++
		if c, most := count[n.KitCode], count[usual]; c > most || (c == most && n.KitCode < usual) {
			usual = n.KitCode
		}
	}
	return usual
}

// WarnKits warns the submitter of a config if its result may depend on the machine that runs it.
func WarnKits(v fsm.View, s *fsm.Spec) []api.Problem {
	if !s.UsesMachineKit() {
		return nil
	}
	var told []string
	seen := map[string]bool{}
	for n := range v.Nodes() {
		wantsOther := s.Device.Node != "" && s.Device.Node != n.Name && s.Device.Node != n.ID
		if n.KitCode == "" || n.NoExec || wantsOther {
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

// WarnNever warns the submitter if no machine has the requested device, which usually means a
// mistyped name, or if none is large enough. A matching machine may still join later.
func WarnNever(v fsm.View, s *fsm.Spec) []api.Problem {
	d := s.Device
	hasGPUs := func(n *fsm.Node) bool { return !n.NoExec && len(n.GPUs) >= d.Count }
	var why message.Message
	switch tooLarge := sched.TooLarge(v, s); {
	case d.Node != "" && v.FindNode(d.Node) == nil:
		why = message.New("api.device_node_unknown", "node", message.Clip(d.Node, 100))
	case d.Node == "" && d.Kind == fsm.DeviceGPU && !slices.ContainsFunc(slices.Collect(v.Nodes()), hasGPUs):
		why = message.New("api.device_gpus_unknown", "gpus", d.Count)
	case !tooLarge.IsZero():
		why = message.New("api.no_machine_large_enough", "reason", tooLarge)
	default:
		return nil
	}
	return []api.Problem{api.NewProblem("device", why, message.New("api.waits_for_machine"))}
}
