package machines

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/access"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func listCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List machines and their GPUs, with the cluster's health",
		Args:    cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (found devicesReport, err error) {
			if found.Devices, err = c.Devices(ctx); err == nil {
				found.Availability = display.Availability(ctx, c)
			}
			if env.JSON || errors.Is(err, api.ErrUnreachable) {
				return found, err
			}
			found.cluster, _ = c.Cluster(ctx)         // the machines are worth showing without it
			if err != nil && found.cluster.ID != "" { // it may explain the error
				err = errors.Join(err, printCluster(env.IO, clusterReport{ClusterStatus: found.cluster}))
			}
			return found, err
		}, printDevices),
	}
}

// devicesReport is an api.DevicesAnswer with the availability of the GPUs.
type devicesReport struct {
	api.DevicesAnswer
	Availability api.Availability `json:"availability"`
	// cluster is not set for JSON.
	cluster api.ClusterStatus
}

func printDevices(ios *term.IO, found devicesReport) error {
	tables := []*term.Table{machineTable(ios, found.Devices, found.cluster)}
	if slices.ContainsFunc(found.Devices, func(d api.Device) bool { return len(d.GPUs) > 0 }) {
		tables = append(tables, display.GPUTable(ios, found.Devices, nil, time.Now()))
	}
	for i, t := range tables {
		if i > 0 {
			fmt.Fprintln(ios.Stdout)
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}
	display.PrintAvailability(ios, found.Availability, time.Now())
	if s := found.cluster; s.ID != "" {
		fmt.Fprintln(ios.Stdout)
		printClusterFields(ios, s)
		display.PrintField(ios, "version", commonVersion(s))
		display.PrintField(ios, "server", fmt.Sprintf("%s (ID %s)", s.Answered.Name, s.Answered.ID))
	}
	printAlerts(ios, found.Devices)
	// The alerts include the certificates' warnings and some of the advice.
	found.cluster.Advice = slices.DeleteFunc(found.cluster.Advice, func(text string) bool {
		return slices.ContainsFunc(found.Devices, func(d api.Device) bool { return slices.Contains(d.Warnings, text) })
	})
	printClusterNotes(ios.Stdout, found.cluster, nil)
	ios.Hint("View the queue: cvlab queue\nAdd a machine: cvlab token create --join")
	return nil
}

// machineTable lists the machines without their GPUs, which have a table of their own.
func machineTable(ios *term.IO, list []api.Device, cluster api.ClusterStatus) *term.Table {
	t := term.NewTable(ios.Stdout, "MACHINE", "STATE", "ROLE", "LAST SEEN", "CPU", "MEMORY", "GPUS", "KIT", "RUNS", "VERSION", "ADDRESS", "ID")
	if mixed := len(cluster.Nodes) > 0 && commonVersion(cluster) == ""; !mixed {
		t.Optional("VERSION")
	}
	t.Optional("ID", "ADDRESS", "KIT", "GPUS", "LAST SEEN")
	members := map[string]api.ClusterNode{}
	for _, n := range cluster.Nodes {
		members[n.ID] = n
	}
	for _, d := range list {
		state := d.State
		seen := "unknown"
		if d.LastHeard != nil {
			seen = term.Duration(time.Duration(*d.LastHeard*float64(time.Second))) + " ago"
		}
		cpu := fmt.Sprintf("%.0f%%", d.CPU.Utilization)
		memory := display.Used(d.Memory.Used, d.Memory.Total)
		if d.Offline() {
			state = "offline"
		}
		if d.Draining {
			state += ", draining"
		}
		if display.Silent(d) {
			cpu = "-"
			memory = "-"
		} else {
			state += diskWords(d.DiskState)
		}
		n := members[d.ID]
		if len(n.Closed) > 0 {
			state += ", " + n.State
		}
		t.Row(d.Name, state+memberFaults(n), n.Role, seen, cpu, memory, fmt.Sprint(len(d.GPUs)), kitMark(d.KitCode),
			cmp.Or(display.IDs(d.Running), "-"), n.Version, n.Mesh, d.ID)
	}
	return t
}

// commonVersion returns the version of cvlab on all machines, or "" if they differ.
func commonVersion(s api.ClusterStatus) (version string) {
	for i, n := range s.Nodes {
		if i > 0 && n.Version != version {
			return ""
		}
		version = n.Version
	}
	return version
}

// memberFaults returns the suffix of a machine's state for closed ports and a stuck log.
func memberFaults(n api.ClusterNode) (text string) {
	if len(n.Closed) > 0 {
		text = " at " + strings.Join(n.Closed, ", ")
	}
	if n.Stuck {
		text += ", not applying changes"
	}
	return text
}

// kitMark is a kit's code as short as a table needs it: its commit, with a plus where files differ
// from it.
func kitMark(code string) string {
	commit, _, changed := strings.Cut(code, "+")
	commit = commit[:min(len(commit), 7)]
	switch {
	case commit == "":
		return "-"
	case changed:
		return commit + "+"
	}
	return commit
}

// printAlerts says what a person should know of the attempts on the machines.
func printAlerts(ios *term.IO, list []api.Device) {
	var lines []string
	for _, d := range list {
		for _, f := range d.Frozen {
			at := f.Since.Local().Format(time.TimeOnly)
			lease := term.Duration(time.Duration(f.Lease * float64(time.Second)))
			if f.Presumed {
				lines = append(lines, fmt.Sprintf("%s is offline; if run %d is still there, it has been frozen since %s", d.Name, f.Experiment, at))
				continue
			}
			lines = append(lines, fmt.Sprintf("Run %d on %s has been frozen since %s: no contact with the cluster for %s. It resumes when the machine reconnects", f.Experiment, d.Name, at, lease))
		}
		for _, s := range d.Strays {
			lines = append(lines, fmt.Sprintf("Frozen %s on %s: %s. Kill it with: cvlab machine kill-orphan %s %s", orphan(s), d.Name, s.Reason, d.Name, s.Token))
		}
		for _, w := range d.Warnings {
			lines = append(lines, d.Name+": "+w)
		}
	}
	if len(lines) > 0 {
		fmt.Fprintln(ios.Stdout)
	}
	for _, line := range lines {
		term.PrintText(ios.Stdout, "", line)
	}
}

// diskWords is what a machine's state says of its disk, after a comma.
func diskWords(disk string) string {
	switch disk {
	case "low", "full":
		return ", disk " + disk
	}
	return ""
}

func clusterCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "cluster [COMMAND]",
		Short: "Show the leader and voters; set up accounts and sign-on",
		Args:  cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (found clusterReport, err error) {
			found.ClusterStatus, err = c.Cluster(ctx)
			if err == nil && found.Leader != nil && !env.JSON {
				found.devices, _ = c.Devices(ctx) // only for warnings
			}
			return found, err
		}, printCluster),
	}
	c.AddCommand(raiseCommand(env), access.AccountsCommand(env), access.SignInCommand(env))
	return c
}

// clusterReport is an api.ClusterStatus with the machines' health reports.
type clusterReport struct {
	api.ClusterStatus
	devices []api.Device
}

// certificateWarnings returns the machines' warnings about expiring or unusable certificates.
func certificateWarnings(devices []api.Device) (list []string) {
	for _, d := range devices {
		for i, text := range d.Warnings {
			if d.Codes.Cause(fmt.Sprint("warnings.", i)) == api.CauseCertificate {
				list = append(list, d.Name+": "+text)
			}
		}
	}
	return list
}

// byName orders machines by name, with gpu2 before gpu10.
func byName(a, b api.ClusterNode) int {
	stem := func(name string) string { return strings.TrimRight(name, "0123456789") }
	return cmp.Or(cmp.Compare(stem(a.Name), stem(b.Name)), cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name))
}

func printClusterFields(ios *term.IO, s api.ClusterStatus) {
	leader := "none (changes are rejected until a quorum of voters is reachable)"
	if s.Leader != nil {
		leader = s.Leader.Name
	}
	display.PrintField(ios, "cluster", fmt.Sprintf("%s (%s)", s.Name, s.ID))
	display.PrintField(ios, "leader", fmt.Sprintf("%s, term %d", leader, s.Term))
	display.PrintField(ios, "trouble", cmp.Or(s.Trouble, s.NoRoom))
	if s.AsOf != nil {
		display.PrintField(ios, "as of", fmt.Sprintf("%s; %s is waiting for %s", s.AsOf.Local().Format(time.DateTime), s.Answered.Name, s.WaitsFor))
	}
	display.PrintField(ios, "accounts", s.Accounts.Sentence)
	display.PrintField(ios, "replicas", replicasText(s))
	display.PrintField(ios, "upgrade", upgradeText(s))
}

func printCluster(ios *term.IO, found clusterReport) error {
	s := found.ClusterStatus
	out := ios.Stdout
	printClusterFields(ios, s)
	fmt.Fprintln(out)
	t := term.NewTable(out, "MACHINE", "ID", "ROLE", "STATE", "GPUS", "VERSION", "ADDRESS").Optional("ID", "ADDRESS")
	for _, n := range slices.SortedFunc(slices.Values(s.Nodes), byName) {
		state := n.State + diskWords(n.Disk) + memberFaults(n)
		gpus := fmt.Sprint(n.GPUs)
		if n.State == "dead" {
			state = "offline"
			if n.GPUs > 0 {
				gpus += " offline"
			}
		}
		t.Row(n.Name, n.ID, n.Role, state, gpus, n.Version, n.Mesh)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	printClusterNotes(out, s, certificateWarnings(found.devices))
	ios.Hint("Add a machine: cvlab token create --join")
	return nil
}

func printClusterNotes(out io.Writer, s api.ClusterStatus, warnings []string) {
	paragraphs := func(label string, texts ...string) {
		for _, text := range texts {
			if text != "" {
				fmt.Fprintln(out)
				term.PrintText(out, label, text)
			}
		}
	}
	paragraphs("", s.Note)
	paragraphs("", s.Advice...)
	paragraphs(term.Paint(out, term.Red, "PROBLEM: "), s.Problems...)
	paragraphs(term.Paint(out, term.Yellow, "WARNING: "), warnings...)
}

func resumeCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "resume MACHINE",
		Short: "Resume scheduling on a drained machine",
		Long: `Resume scheduling on a drained machine.

To resume a failed or cancelled run, use "cvlab retry ID". To train a run for more epochs, use
"cvlab rerun ID --continue --set epochs=N".`,
		Args: cli.ExactArgs(1, "machine name or ID"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			if err := c.Resume(ctx, args[0]); err != nil {
				return orRunAdvice(ctx, env, args[0], err)
			}
			return env.Done(map[string]any{"node": args[0], "draining": false}, "Resumed scheduling on %s", args[0])
		}),
	}
}

// orRunAdvice replaces the refusal to resume a machine if the user has named a run instead.
func orRunAdvice(ctx context.Context, env *cli.Env, word string, err error) error {
	if _, isRefusal := errors.AsType[*api.Error](err); !isRefusal || env.JSON {
		return err
	}
	e := env.Peek(ctx, word)
	if e == nil {
		return err
	}
	return fmt.Errorf("this command resumes machines, and run %d is %s\n%s", e.ID, e.Status, cli.ContinueAdvice(e))
}

func raiseCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "raise",
		Short: "Raise the state version now to finish an upgrade",
		Long: `Raise the cluster's state to the newest version that all machines support. This also happens
automatically after all machines have been healthy for ten minutes. Older versions of cvlab
cannot take part in the cluster afterward, so make sure that you will not need to downgrade.`,
		Args: cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.StateVersion, error) {
			return c.RaiseVersion(ctx)
		}, func(ios *term.IO, now api.StateVersion) error {
			_, err := fmt.Fprintf(ios.Stdout, "The cluster is now at state version %d\n", now.Version)
			return err
		}),
	}
}

// replicasText reports how many replicas match the majority, and the oldest of their comparisons.
// It is empty for a single node, and for nodes that do not report comparisons.
func replicasText(s api.ClusterStatus) string {
	if len(s.Nodes) < 2 || s.Nodes[0].Replica == "" {
		return ""
	}
	var matched []time.Time
	for _, n := range s.Nodes {
		if n.ReplicaMatched != nil && (n.Replica == "ok" || n.Replica == "repaired") {
			matched = append(matched, *n.ReplicaMatched)
		}
	}
	if len(matched) == 0 {
		return "none verified against the majority yet"
	}
	oldest := slices.MinFunc(matched, time.Time.Compare).Local().Format(time.DateTime)
	return fmt.Sprintf("%d of %d matched the majority at %s or later", len(matched), len(s.Nodes), oldest)
}

// upgradeText says that an upgrade is not finished yet, "" when it is.
func upgradeText(s api.ClusterStatus) string {
	if s.NextStateVersion == 0 {
		return ""
	}
	return fmt.Sprintf("state version %d takes effect after all machines support it and have been healthy for ten minutes; to raise it now: cvlab cluster raise", s.NextStateVersion)
}
