package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func (p *program) devicesCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "devices",
		Aliases: []string{"nodes"},
		Short:   "Show the machines and their GPUs",
		Args:    exactly(0, "no argument"),
		RunE: asking(p, func(ctx context.Context, c *client.Client, _ []string) (api.DevicesAnswer, error) {
			list, err := c.Devices(ctx)
			return api.DevicesAnswer{Devices: list}, err
		}, func(found api.DevicesAnswer) error { return p.printDevices(found.Devices) }),
	}
}

func (p *program) printDevices(list []api.Device) error {
	t := newTable(p.stdout, "NODE", "STATE", "HEARD", "KIT", "CPU", "MEMORY", "GPU", "MODEL", "STATE", "USE", "GPU MEMORY", "RUNS")
	for _, d := range list {
		state := d.State
		if d.Draining {
			state += ", draining"
		}
		state += diskWords(d.DiskState)
		heard := "never"
		if d.LastHeard != nil {
			heard = fmt.Sprintf("%.1fs", *d.LastHeard)
		}
		row := []string{d.Name, state, heard, kitMark(d.KitCode), fmt.Sprintf("%.0f%%", d.CPU.Utilization), size(d.Memory.Used) + " of " + size(d.Memory.Total)}
		if len(d.GPUs) == 0 {
			t.row(append(row, "-", "", "", "", "", joined(d.Running))...)
		}
		for i, g := range d.GPUs {
			if i > 0 {
				row = []string{"", "", "", "", "", ""}
			}
			memory := size(g.MemoryUsed) + " of " + size(g.MemoryTotal)
			if g.SharedMemory {
				memory += ", shared"
			}
			t.row(append(row, fmt.Sprint(g.Index), g.Name, g.State, fmt.Sprintf("%.0f%%", g.Utilization), memory, holders(g))...)
		}
	}
	if err := t.flush(); err != nil {
		return err
	}
	p.printAlerts(list)
	p.next("what runs there: cvlab queue")
	return nil
}

// holders names the experiments that hold a GPU, and for whom it is kept.
func holders(g api.GPU) string {
	var names []string
	for _, h := range g.Holders {
		if h.Share > 0 {
			names = append(names, fmt.Sprintf("%d (%s)", h.Experiment, size(h.Share)))
		}
	}
	if len(names) == 0 && g.Experiment != nil {
		names = append(names, word(*g.Experiment))
	}
	if g.Kept != nil {
		names = append(names, g.Kept.Text(time.Now()))
	}
	return strings.Join(names, ", ")
}

// kitMark is a kit's code as short as a table needs it: its commit, with a plus where files differ from it.
func kitMark(code string) string {
	commit, _, changed := strings.Cut(code, "+")
	switch commit = commit[:min(len(commit), 7)]; {
	case commit == "":
		return "-"
	case changed:
		return commit + "+"
	}
	return commit
}

// printAlerts says what a person should know of the attempts on the machines.
func (p *program) printAlerts(list []api.Device) {
	var lines []string
	for _, d := range list {
		for _, f := range d.Frozen {
			at, lease := f.Since.Local().Format(time.TimeOnly), span(time.Duration(f.Lease*float64(time.Second)))
			if f.Presumed {
				lines = append(lines, fmt.Sprintf("%s is silent; if experiment %d still runs there, it is frozen since %s", d.Name, f.Experiment, at))
				continue
			}
			lines = append(lines, fmt.Sprintf("experiment %d on %s is frozen since %s: no contact with the cluster for %s; it resumes when the node reconnects", f.Experiment, d.Name, at, lease))
		}
		for _, s := range d.Strays {
			lines = append(lines, fmt.Sprintf("%s on %s: frozen, since %s; end it with: cvlab kill-orphan %s %s", orphan(s), d.Name, s.Reason, d.Name, s.Token))
		}
		for _, w := range d.Warnings {
			lines = append(lines, d.Name+": "+w)
		}
	}
	if len(lines) > 0 {
		fmt.Fprintln(p.stdout)
	}
	for _, line := range lines {
		fmt.Fprintln(p.stdout, plain(line))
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

func joined(ids []uint64) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = word(id)
	}
	return strings.Join(words, ", ")
}

func (p *program) clusterCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "cluster",
		Short: "Show who leads, who votes, and what one more dead machine would cost",
		Args:  exactly(0, "no argument"),
		RunE: asking(p, func(ctx context.Context, c *client.Client, _ []string) (api.ClusterStatus, error) {
			return c.Cluster(ctx)
		}, p.printCluster),
	}
	c.AddCommand(p.raiseCommand(), p.accountsCommand(), p.signInCommand())
	return c
}

func (p *program) printCluster(s api.ClusterStatus) error {
	leader := "none right now; nothing can be changed until a majority of the voters answers"
	if s.Leader != nil {
		leader = s.Leader.Name
	}
	fmt.Fprintf(p.stdout, "cluster  %s (%s)\nleader   %s, term %d\n", plain(s.Name), s.ID, plain(leader), s.Term)
	if trouble := first(s.Trouble, s.NoRoom); trouble != "" {
		fmt.Fprintf(p.stdout, "trouble  %s\n", plain(trouble))
	}
	if s.AsOf != nil {
		fmt.Fprintf(p.stdout, "as of    %s; %s waits for %s\n", s.AsOf.Local().Format(time.DateTime), plain(s.Answered.Name), plain(s.WaitsFor))
	}
	if s.Accounts.Sentence != "" { // an older node says none
		fmt.Fprintf(p.stdout, "accounts %s\n", plain(s.Accounts.Sentence))
	}
	fmt.Fprintln(p.stdout, replicasLine(s)+stateLine(s))
	t := newTable(p.stdout, "NODE", "ID", "ROLE", "STATE", "GPUS", "VERSION", "ADDRESS")
	for _, n := range s.Nodes {
		state := n.State + diskWords(n.Disk)
		if len(n.Closed) > 0 {
			state += " at " + strings.Join(n.Closed, ", ")
		}
		if n.Stuck {
			state += ", takes no changes"
		}
		t.row(n.Name, n.ID, n.Role, state, fmt.Sprint(n.GPUs), n.Version, n.Mesh)
	}
	if err := t.flush(); err != nil {
		return err
	}
	if s.Note != "" {
		fmt.Fprintf(p.stdout, "\n%s\n", plain(s.Note))
	}
	for _, advice := range s.Advice {
		fmt.Fprintf(p.stdout, "\n%s\n", plain(advice))
	}
	for _, problem := range s.Problems {
		fmt.Fprintf(p.stdout, "\nPROBLEM: %s\n", plain(problem))
	}
	p.next("a token for one more machine: cvlab token create --join")
	return nil
}

func (p *program) resumeCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "resume NODE",
		Short: "Let a drained machine have work again",
		Args:  exactly(1, "the name or ID of one node"),
		RunE: p.connected(func(ctx context.Context, c *client.Client, args []string) error {
			if err := c.Resume(ctx, args[0]); err != nil {
				return err
			}
			return p.done(map[string]any{"node": args[0], "draining": false}, "%s gets work again", args[0])
		}),
	}
}

func (p *program) removeCommand() *cobra.Command {
	var off bool
	c := &cobra.Command{
		Use:   "remove NODE",
		Short: "Forget a machine for good",
		Args:  exactly(1, "the name or ID of one node"),
		RunE: p.connected(func(ctx context.Context, c *client.Client, args []string) error {
			if err := c.RemoveNode(ctx, args[0], off); err != nil {
				return err
			}
			return p.done(map[string]any{"node": args[0], "removed": true}, "%s is forgotten; to come back it joins as a new machine, there: cvlab join HOST --as-new", args[0])
		}),
	}
	c.Flags().BoolVar(&off, "it-is-off", false, "I have made sure that the machine is switched off; run its experiments elsewhere")
	return c
}

func (p *program) tokenCommand() *cobra.Command {
	c := &cobra.Command{Use: "token", Short: "Decide who may enter: people and machines", Args: exactly(0, "create, list or revoke"),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	c.AddCommand(p.tokenCreateCommand(), p.tokenListCommand(), p.tokenRevokeCommand())
	return c
}

func (p *program) tokenCreateCommand() *cobra.Command {
	var join bool
	var r api.TokenRequest
	var role string
	var ttl time.Duration
	c := &cobra.Command{
		Use:   "create --join | create --user NAME --role viewer|member|admin",
		Short: "Make a token for a machine or a person",
		Args:  exactly(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			r.Kind, r.Role, r.TTL = fsm.AccessUser, fsm.Role(role), api.Duration(ttl)
			switch {
			case join && r.User != "":
				return usage("--join is for a machine and --user for a person; choose one")
			case join:
				r.Kind, r.Role = fsm.AccessJoin, ""
			case r.User == "":
				return wants(cmd, "--join for a machine, or --user NAME for a person")
			case !r.Role.Valid():
				return usage("--role %q is not one of viewer, member, admin", role)
			}
			return p.createToken(cmd, r)
		},
	}
	c.Flags().BoolVar(&join, "join", false, "let a machine join")
	c.Flags().IntVar(&r.Uses, "uses", 0, "how many machines may join with it (default 1)")
	c.Flags().DurationVar(&ttl, "ttl", 0, "how long it is good (default: 1h for --join, for ever for --user)")
	c.Flags().StringVar(&r.User, "user", "", "the person's name")
	c.Flags().StringVar(&role, "role", "member", "what the person may do: viewer, member or admin")
	return c
}

// joinWord is what people write to join the machine with a mesh address.
func joinWord(mesh string) string { return strings.TrimSuffix(mesh, ":8001") }

func (p *program) createToken(cmd *cobra.Command, r api.TokenRequest) error {
	c, err := p.connect()
	if err != nil {
		return err
	}
	t, err := c.CreateToken(cmd.Context(), r)
	if err != nil {
		return err
	}
	if p.json {
		return p.printJSON(t)
	}
	fmt.Fprintln(p.stdout, t.Token)
	login := first(t.Login, "cvlab login https://HOST:8000")
	switch {
	case r.Kind == fsm.AccessJoin && terminal(p.stdout):
		p.nextJoin(cmd.Context(), c, r, t)
	case r.Kind == fsm.AccessJoin:
	case terminal(p.stdout):
		p.next("on their machine: CVLAB_TOKEN=%s %s", t.Token, login)
	default: // whoever sends the token to a file wants it nowhere else
		fmt.Fprintf(p.stderr, "on their machine, where it asks for the token: %s\n", login)
	}
	return nil
}

// nextJoin writes the line that adds a machine.
func (p *program) nextJoin(ctx context.Context, c *client.Client, r api.TokenRequest, t api.NewToken) {
	peer, good := "HOST", "one use"
	if s, err := c.Cluster(ctx); err == nil {
		for _, n := range s.Nodes {
			if n.ID == s.Answered.ID {
				peer = joinWord(n.Mesh)
			}
		}
	}
	if r.Uses > 1 {
		good = counted(r.Uses, "use")
	}
	if t.Expires != nil {
		good += ", until " + t.Expires.Local().Format(time.DateTime)
	}
	p.next("on the new machine (%s): CVLAB_JOIN_TOKEN=%s cvlab join %s", good, t.Token, peer)
}

func (p *program) tokenListCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the tokens, without their secrets",
		Args:  exactly(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := p.connect()
			if err != nil {
				return err
			}
			list, err := c.Tokens(cmd.Context())
			if err != nil {
				return err
			}
			if p.json {
				return p.printJSON(map[string]any{"tokens": list})
			}
			t := newTable(p.stdout, "ID", "KIND", "USER", "ROLE", "USES", "EXPIRES", "MADE BY", "MADE", "PARENT")
			for _, x := range list {
				if x.Expired {
					continue // the cluster forgets it soon
				}
				expires, uses := "never", ""
				if x.Expires != nil {
					expires = x.Expires.Local().Format(time.DateTime)
				}
				if x.Kind == fsm.AccessJoin {
					uses = fmt.Sprint(x.Uses)
				}
				t.row(x.ID, string(x.Kind), x.User, string(x.Role), uses, expires, x.By, ago(x.CreatedAt, time.Now()), x.Parent)
			}
			return t.flush()
		},
	}
}

func (p *program) tokenRevokeCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "revoke ID",
		Short: "Revoke a token, and the tokens and sessions created with it",
		Args:  exactly(1, "the ID of one token; cvlab token list shows them"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := p.connect()
			if err != nil {
				return err
			}
			said, err := c.RevokeToken(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return p.done(map[string]any{"id": args[0], "revoked": true, "message": said}, "revoked: %s", said)
		},
	}
}

func (p *program) raiseCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "raise",
		Short: "Use what the upgraded machines can do now, instead of after ten minutes",
		Long: `raise brings the cluster's state to the newest version that all machines support. It happens by itself once all of them have been
healthy for ten minutes. Afterwards an older cvlab cannot take part any more, so make sure first that you want to keep the new one.`,
		Args: exactly(0, "no argument"),
		RunE: asking(p, func(ctx context.Context, c *client.Client, _ []string) (api.StateVersion, error) {
			return c.RaiseVersion(ctx)
		}, func(now api.StateVersion) error {
			_, err := fmt.Fprintf(p.stdout, "the cluster has state version %d now\n", now.Version)
			return err
		}),
	}
}

// replicasLine reports how many replicas match the majority, and the oldest of their comparisons.
// It is empty for a single node, and for nodes that do not report comparisons.
func replicasLine(s api.ClusterStatus) string {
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
		return "replicas none is known to match a majority yet\n"
	}
	oldest := slices.MinFunc(matched, time.Time.Compare).Local().Format(time.DateTime)
	return fmt.Sprintf("replicas %d of %d matched the majority at %s or later\n", len(matched), len(s.Nodes), oldest)
}

// stateLine says that an upgrade is not finished yet, "" when it is.
func stateLine(s api.ClusterStatus) string {
	if s.NextStateVersion == 0 {
		return ""
	}
	return fmt.Sprintf("upgrade  state version %d begins once all machines support it and were healthy for ten minutes; now: cvlab cluster raise\n", s.NextStateVersion)
}
