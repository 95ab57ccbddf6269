package machines

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func doctorCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "doctor [PEER]",
		Short: "Diagnose problems with this machine and the cluster network",
		Long: `Check that this machine can run cvlab: disk, GPUs, process control and free ports. If a cluster
is reachable, also test the ports between all machines, start a test run on each, and check their
clocks, certificates and accounts. The test run does not enter the queue. On each idle NVIDIA GPU,
it initializes CUDA under an ordinary account and checks that it sees exactly that GPU.

With PEER (host or host:port), check before joining that this member is reachable.
Exits with 1 if a check fails (✗), but not for a warning (!) or a skipped check (-).`,
		Args: cli.MaxArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := config.Load()
			if err != nil {
				return err
			}
			dir, _ := env.DataDir(s)
			here, err := local.ReadRunning(dir)
			owner := ""
			if here.PID == 0 {
				owner = otherNode(cmd.Context(), env, s)
			}
			if owner != "" {
				dir = "" // the caller's directory says nothing about that node
			}
			found := local.Examine(cmd.Context(), dir, s.Node.ExcludeGPUs)
			for i := range found {
				found[i].Codes = nil // --json has no codes for the local checks
			}
			switch {
			case len(args) == 1:
				found = append(found, reachPeer(cmd.Context(), args[0])...)
			case err == nil || env.HasServer(s):
				found = append(found, examineCluster(cmd.Context(), env)...)
			}
			if owner != "" {
				found = append(found, local.Finding{Check: "ports", OK: true, Detail: "in use by the cvlab service, which runs as " + owner,
					Fix: "To check its disk too, run cvlab doctor as that account"})
			} else if here.PID == 0 && local.Supported {
				found = append(found, freePorts(s)...)
			}
			return printFindings(env.IO, found)
		},
	}
}

func printFindings(ios *term.IO, found []local.Finding) error {
	bad := 0
	for _, f := range found {
		if !f.OK {
			bad++
		}
	}
	if ios.JSON {
		if err := ios.PrintJSON(map[string]any{"ok": bad == 0, "findings": found}); err != nil {
			return err
		}
	} else {
		for _, f := range found {
			printFinding(ios, f)
		}
	}
	if bad > 0 {
		return &exitcode.Error{Code: exitcode.Failed, Err: fmt.Errorf("%s found", term.Count(bad, "problem"))}
	}
	return nil
}

// checkTestRun is the Check of the findings about test runs.
const checkTestRun = "test job"

func printFinding(ios *term.IO, f local.Finding) {
	if f.Check == checkTestRun {
		f.Check = "test run"
	}
	w := ios.Stdout
	mark := term.Paint(w, term.Green, "✓")
	switch {
	case !f.OK:
		mark = term.Paint(w, term.Red, "✗")
	case f.Warning:
		mark = term.Paint(w, term.Yellow, "!")
	case f.Skipped:
		mark = "-"
	}
	if f.Machine != "" {
		f.Detail = f.Machine + ": " + f.Detail
	}
	prefix := fmt.Sprintf("%s %-15s ", mark, term.Plain(f.Check))
	for line := range strings.SplitSeq(strings.TrimSpace(f.Detail+"\n"+f.Fix), "\n") {
		term.PrintText(w, prefix, line)
		prefix = strings.Repeat(" ", 18)
	}
}

// otherNode returns the other account that runs this machine's node, or "" if there is none. It
// tries the port in the settings, and that of the caller's login.
func otherNode(ctx context.Context, env *cli.Env, s config.Settings) string {
	addresses := []string{cmp.Or(s.Node.HTTP, ":8000")}
	if o, err := env.ClientOptions(); err == nil {
		if address, err := cli.HostPort(o.URL); err == nil {
			addresses = append(addresses, address)
		}
	}
	for _, address := range addresses {
		_, text, _ := net.SplitHostPort(address)
		if port, err := strconv.Atoi(text); err == nil {
			if owner := local.OtherNode(ctx, port); owner != "" {
				return owner
			}
		}
	}
	return ""
}

// freePorts checks that no other program uses the ports of a node.
func freePorts(s config.Settings) []local.Finding {
	f := local.Finding{Check: "ports", OK: true, Detail: "available"}
	for _, x := range []struct{ flag, addr string }{{"http", cmp.Or(s.Node.HTTP, ":8000")}, {"mesh", cmp.Or(s.Node.Mesh, ":8001")}, {"gossip", cmp.Or(s.Node.Gossip, ":8002")}} {
		l, err := net.Listen("tcp", x.addr)
		if err == nil {
			err = l.Close()
		}
		if err != nil {
			f.OK = false
			f.Detail = fmt.Sprintf("%s is in use by another program", x.addr)
			f.Fix = fmt.Sprintf("Find it with: sudo ss -ltnp 'sport = %s'; or choose another port with --%s", x.addr[strings.LastIndexByte(x.addr, ':'):], x.flag)
		}
	}
	return []local.Finding{f}
}

// reachPeer connects to the ports that joining needs. It knows the peer's other ports only if the
// given one is a default.
func reachPeer(ctx context.Context, peer string) []local.Finding {
	addr, err := api.PeerAddress(peer)
	if err != nil {
		return []local.Finding{{Check: "peer", Detail: err.Error()}}
	}
	host, port, _ := net.SplitHostPort(addr)
	ports := []string{port}
	if port == "8000" || port == "8001" {
		ports = []string{"8001", "8002", "8000"}
	}
	var found []local.Finding
	for _, port := range ports {
		f := local.Finding{Check: "to " + host, OK: true, Detail: "port " + port + "/tcp is reachable"}
		conn, err := (&net.Dialer{Timeout: 3 * time.Second}).DialContext(ctx, "tcp", net.JoinHostPort(host, port))
		if err == nil {
			err = conn.Close()
		}
		if err != nil {
			f.OK = false
			f.Detail = fmt.Sprintf("port %s/tcp is unreachable: %v", port, err)
			f.Fix = remedy(err, host, port, "tcp")
		}
		found = append(found, f)
	}
	return found
}

// examineCluster checks the cluster's health, and has each member connect to all others.
func examineCluster(ctx context.Context, env *cli.Env) []local.Finding {
	asked := local.Finding{Check: "cluster"}
	o, err := env.ClientOptions()
	var c *client.Client
	if err == nil {
		c, err = env.Connect()
	}
	var s api.ClusterStatus
	if err == nil {
		s, err = c.Cluster(ctx)
	}
	if err != nil {
		asked.Detail = err.Error()
		asked.Fix = strings.TrimSpace(cli.Advice(err))
		return []local.Finding{asked}
	}
	checked := checkMachines(ctx, c)
	found := []local.Finding{judgeCluster(s, checked)}
	if devices, err := c.Devices(ctx); err == nil { // otherwise the members below report the problem
		found = append(found, faulty(devices, checked)...)
	}
	// If the cluster knows whose clock is wrong, this machine's clock may be that one.
	knowsWrongClock := slices.ContainsFunc(s.Nodes, func(n api.ClusterNode) bool { return n.ClockAhead != 0 })
	var members []memberFinding
	for _, n := range s.Nodes {
		o.URL = "https://" + n.HTTP
		o.Fingerprint = n.ID
		members = append(members, examineMember(ctx, o, n, !knowsWrongClock)...)
	}
	for _, f := range mergeOffline(members, s.Nodes) {
		found = append(found, f.Finding)
	}
	return append(found, checked...)
}

// checkMachines has the cluster run a test job on each machine.
func checkMachines(ctx context.Context, c *client.Client) []local.Finding {
	result, err := c.Check(ctx)
	if err == nil {
		return result.Findings
	}
	f := local.Finding{Check: checkTestRun, Detail: err.Error(), Fix: strings.TrimSpace(cli.Advice(err))}
	if rejected, ok := errors.AsType[*api.Error](err); ok && rejected.Status == http.StatusForbidden {
		f.OK = true
		f.Skipped = true
		f.Detail = "not checked: " + rejected.Detail
	}
	return []local.Finding{f}
}

// reported reports whether one of the findings already describes a problem.
func reported(found []local.Finding, problem string) bool {
	return slices.ContainsFunc(found, func(f local.Finding) bool { return (!f.OK || f.Warning) && strings.Contains(problem, f.Detail) })
}

// faulty returns the faults that keep runs off a machine, except those among the checked findings.
func faulty(devices []api.Device, checked []local.Finding) []local.Finding {
	var found []local.Finding
	for _, d := range devices {
		for _, why := range d.Faults {
			if !reported(checked, why) {
				found = append(found, local.Finding{Check: d.Name, Detail: why})
			}
		}
	}
	return found
}

// judgeCluster sums up the cluster's health, without the advice that the checked findings repeat.
func judgeCluster(s api.ClusterStatus, checked []local.Finding) local.Finding {
	s.Advice = slices.DeleteFunc(slices.Clone(s.Advice), func(advice string) bool { return reported(checked, advice) })
	f := local.Finding{Check: "cluster", OK: s.Health == api.Healthy && len(s.Problems) == 0, Detail: fmt.Sprintf("%s, %s, %s", s.Name, term.Count(len(s.Nodes), "machine"), s.Health)}
	if !f.OK {
		f.Detail = strings.Join(append([]string{cmp.Or(s.Trouble, f.Detail)}, s.Problems...), "; ")
		f.Fix = "See which machines are offline and how many more may fail: cvlab machine list"
	}
	if len(s.Advice) > 0 { // a healthy cluster may have advice too
		f.Fix = strings.Join(s.Advice, "; ")
	}
	names := map[string]bool{}
	for _, n := range s.Nodes {
		if names[n.Name] {
			f.OK = false
			f.Detail = "two machines are named " + n.Name
			f.Fix = "Restart one of them with a different --name"
		}
		names[n.Name] = true
	}
	return f
}
