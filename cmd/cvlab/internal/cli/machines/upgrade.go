package machines

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

const (
	// UpgradeReadyTimeout is how long a node may take to become ready with a new binary before it
	// is rolled back.
	UpgradeReadyTimeout = time.Minute
	// upgradePatience is how long a machine may be unresponsive: its guard waits for the new binary
	// and then for the old one.
	upgradePatience = 4 * UpgradeReadyTimeout
	// upgradeAgain is the interval at which the machine is polled.
	upgradeAgain = 300 * time.Millisecond
)

func upgradeCommand(env *cli.Env) *cobra.Command {
	var dryRun bool
	c := &cobra.Command{
		Use:   "upgrade FILE",
		Short: "Upgrade cvlab on all machines, one at a time",
		Long: `Verify the cvlab binary FILE, copy it to all machines, and restart cvlab on one machine at a
time, the leader last. Runs continue throughout.

Each machine must be healthy before the next one is upgraded. If the new binary fails on a machine,
that machine is rolled back and the upgrade stops. Rerun the command to resume an interrupted
upgrade. Only machines set up with "cvlab install" restart automatically; for the others, upgrade
prints the commands to run.`,
		Args: cli.ExactArgs(1, "path of the new binary, such as ./cvlab"),
		RunE: func(cmd *cobra.Command, args []string) error { return upgrade(cmd.Context(), env, args[0], dryRun) },
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show the plan without changing anything")
	return c
}

func upgrade(ctx context.Context, env *cli.Env, path string, dryRun bool) error {
	o, err := env.ClientOptions()
	if err != nil {
		return err
	}
	o.Stale = nil // wait out stale responses while the leader restarts
	c, err := cli.AllServers(ctx, o)
	if err != nil {
		return err
	}
	program, err := sendProgram(ctx, env.IO, c, path, !dryRun)
	if err != nil {
		return err
	}
	status, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	plan := planUpgrade(ctx, c, status, program)
	warnOfPackages(env.IO, plan)
	if dryRun {
		if env.JSON {
			return printUpgrade(env.IO, program, plan)
		}
		return printPlan(env.IO, program, plan)
	}
	todo := replaced(plan)
	if len(todo) > 0 && status.Voters > 2 && status.Tolerates == 0 {
		return errors.New("a voter is offline, so restarting another one would lose quorum; no machine was upgraded\nRetry when it is back online, or remove it")
	}
	for i, x := range plan {
		if (x.do != stepReplace && x.do != stepHand) || x.of.Node == "" {
			continue
		}
		if plan[i].of, err = c.TakeProgram(ctx, x.node.ID, api.ProgramStep{Program: program}); err != nil {
			return fmt.Errorf("%s: %w; no machine was upgraded", x.node.Name, err)
		}
	}
	for len(todo) > 0 {
		x, err := takeTurn(ctx, c, &todo)
		if err != nil {
			return err
		}
		if err := upgradeOne(ctx, env.IO, c, x, program, status.Tolerates); err != nil {
			return stopped(x, todo, err)
		}
	}
	if env.JSON {
		return printUpgrade(env.IO, program, plan)
	}
	for _, x := range plan {
		switch x.do {
		case stepHas:
			fmt.Fprintf(env.Stdout, "%s is already up to date\n", term.Plain(x.node.Name))
		case stepForeign, stepAway:
			fmt.Fprintf(env.Stdout, "Skipped %s: %s\n", term.Plain(x.node.Name), term.Plain(x.why))
		}
	}
	printByHand(env.IO, plan)
	env.Hint("Check the version of each machine: cvlab machine list")
	return nil
}

// packagedBinary is the path at which the .deb and .rpm packages install cvlab.
const packagedBinary = "/usr/bin/cvlab"

// warnOfPackages names the machines on which the plan overwrites a package's file.
func warnOfPackages(ios *term.IO, plan []machineUpgrade) {
	var names []string
	for _, x := range replaced(plan) {
		if x.of.File == packagedBinary {
			names = append(names, term.Plain(x.node.Name))
		}
	}
	if len(names) > 0 {
		_, _ = fmt.Fprintf(ios.Stderr, "warning: this replaces %s on %s, which belongs to the cvlab package\n"+
			"         apt or dnf will overwrite it again; prefer upgrading the package\n", packagedBinary, strings.Join(names, ", "))
	}
}

// sendProgram uploads the binary to the connected node, which tests it.
func sendProgram(ctx context.Context, ios *term.IO, c *client.Client, path string, keep bool) (api.Program, error) {
	file, err := os.Open(path)
	if err != nil {
		return api.Program{}, exitcode.Usagef("%w", err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return api.Program{}, exitcode.Usagef("%s is not a regular file", path)
	}
	bar := term.NewTransfer(ios.Stderr, "Uploading "+filepath.Base(path), info.Size())
	program, err := c.SendProgram(ctx, io.TeeReader(file, bar), keep)
	bar.Clear()
	if err != nil {
		return program, fmt.Errorf("%s: %w; no machine was upgraded", filepath.Base(path), err)
	}
	return program, nil
}

// takeTurn removes and returns the next machine to upgrade. It picks the current leader only if no
// other machine is left.
func takeTurn(ctx context.Context, c *client.Client, todo *[]machineUpgrade) (machineUpgrade, error) {
	status, err := c.Cluster(ctx)
	if err != nil {
		return machineUpgrade{}, err
	}
	i := max(0, slices.IndexFunc(*todo, func(x machineUpgrade) bool { return status.Leader == nil || status.Leader.ID != x.node.ID }))
	x := (*todo)[i]
	*todo = slices.Delete(*todo, i, i+1)
	return x, nil
}

// upgradeOne replaces one machine's binary, then waits until the machine is healthy and the cluster
// has regained its fault tolerance.
func upgradeOne(ctx context.Context, ios *term.IO, c *client.Client, x machineUpgrade, program api.Program, tolerates int) error {
	began := time.Now()
	fmt.Fprintf(ios.Stderr, "Upgrading %s from %s to %s\n", term.Plain(x.node.Name), term.Plain(x.of.Version), term.Plain(program.Version))
	if _, err := c.TakeProgram(ctx, x.node.ID, api.ProgramStep{Program: program, Replace: true}); err != nil {
		return err
	}
	limit, cancel := context.WithTimeout(ctx, upgradePatience)
	defer cancel()
	for {
		of, err := c.ProgramOf(limit, x.node.ID)
		if u := of.Upgrade; err == nil && u != nil && u.SHA256 == program.SHA256 && u.State != api.UpgradeBegun {
			switch {
			case u.State == api.UpgradePutBack:
				return fmt.Errorf("rolled back to the previous binary: %s", u.Reason)
			case u.State == api.UpgradeFailed:
				return fmt.Errorf("the machine needs manual attention: %s", u.Reason)
			case of.Ready && of.SHA256 == program.SHA256 && together(limit, c, x.node.ID, tolerates):
				if !ios.JSON {
					fmt.Fprintf(ios.Stdout, "%s now runs %s (%s)\n", term.Plain(x.node.Name), term.Plain(of.Version), term.Duration(time.Since(began)))
				}
				return nil
			}
		}
		if backoff.Sleep(limit, upgradeAgain) != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return fmt.Errorf("not healthy after %s; the machine needs manual attention", upgradePatience)
		}
	}
}

// together reports whether a machine is reachable again and the cluster tolerates as many failures
// as before.
func together(ctx context.Context, c *client.Client, id string, tolerates int) bool {
	status, err := c.Cluster(ctx)
	return err == nil && status.Leader != nil && status.Tolerates >= tolerates &&
		slices.ContainsFunc(status.Nodes, func(n api.ClusterNode) bool { return n.ID == id && n.State == "alive" })
}

// stopped returns an error that describes how far the upgrade got.
func stopped(x machineUpgrade, left []machineUpgrade, err error) error {
	rest := "All other planned machines were upgraded"
	if len(left) > 0 {
		names := make([]string, len(left))
		for i, y := range left {
			names[i] = y.node.Name
		}
		rest = "Not yet upgraded: " + strings.Join(names, ", ")
	}
	return fmt.Errorf("%s: %w\nUpgrade stopped. %s", x.node.Name, err, rest)
}

// printUpgrade prints a plan or its outcome as JSON.
func printUpgrade(ios *term.IO, program api.Program, plan []machineUpgrade) error {
	lines := make([]map[string]any, len(plan))
	for i, x := range plan {
		lines[i] = map[string]any{"node": x.node.ID, "name": x.node.Name, "from": x.node.Version, "step": x.do, "why": x.why}
	}
	return ios.PrintJSON(map[string]any{"program": program, "machines": lines})
}

// machineUpgrade is the upgrade plan for one machine.
type machineUpgrade struct {
	node api.ClusterNode
	of   api.ProgramOf
	// do is the action for the machine. If it is not upgraded, why holds the reason.
	do  upgradeStep
	why string
}

// upgradeStep is the action taken on a machine.
type upgradeStep string

const (
	stepReplace upgradeStep = "upgrade"
	stepHas     upgradeStep = "has it"
	stepForeign upgradeStep = "other platform"
	stepAway    upgradeStep = "no answer"
	stepHand    upgradeStep = "by hand"
)

// planUpgrade queries each machine's binary. Machines to upgrade come first in the plan, with the
// leader last among them.
func planUpgrade(ctx context.Context, c *client.Client, status api.ClusterStatus, program api.Program) []machineUpgrade {
	var plan []machineUpgrade
	for _, n := range status.Nodes {
		x := machineUpgrade{node: n}
		if n.State != "alive" {
			x.do = stepAway
			x.why = "offline; rerun the upgrade when it is back online"
			plan = append(plan, x)
			continue
		}
		var err error
		x.of, err = c.ProgramOf(ctx, n.ID)
		switch {
		case err != nil:
			x.do = stepAway
			x.why = err.Error()
		case x.of.Platform != program.Platform:
			x.do = stepForeign
			x.why = "runs on " + x.of.Platform + " and needs a binary for that platform"
		case x.of.SHA256 == program.SHA256:
			x.do = stepHas
		case x.of.Obstacle != "":
			x.do = stepHand
			x.why = x.of.Obstacle
		default:
			x.do = stepReplace
		}
		plan = append(plan, x)
	}
	slices.SortFunc(plan, func(a, b machineUpgrade) int { return cmp.Or(a.rank()-b.rank(), cmp.Compare(a.node.Name, b.node.Name)) })
	return plan
}

func (x machineUpgrade) rank() int {
	switch {
	case x.do != stepReplace:
		return 2
	case x.node.Role == "leader":
		return 1
	}
	return 0
}

// replaced returns the machines whose binaries are to be replaced.
func replaced(plan []machineUpgrade) (list []machineUpgrade) {
	for _, x := range plan {
		if x.do == stepReplace {
			list = append(list, x)
		}
	}
	return list
}

// printPlan lists the steps in order, followed by the machines that are skipped.
func printPlan(ios *term.IO, program api.Program, plan []machineUpgrade) error {
	fmt.Fprintf(ios.Stdout, "cvlab %s for %s\n\n", term.Plain(program.Version), program.Platform)
	t := term.NewTable(ios.Stdout, "STEP", "MACHINE", "FROM", "ACTION")
	for i, x := range plan {
		step := "-"
		what := x.why
		switch {
		case x.do == stepReplace && x.node.Role == "leader":
			step = fmt.Sprint(i + 1)
			what = "replace and restart (last, because it is the leader)"
		case x.do == stepReplace:
			step = fmt.Sprint(i + 1)
			what = "replace and restart"
		case x.do == stepHas:
			what = "already up to date"
		case x.do == stepHand:
			what = "manual upgrade: " + x.why
		}
		t.Row(step, x.node.Name, x.node.Version, what)
	}
	return t.Flush()
}

// printByHand prints instructions for the machines that must be upgraded manually.
func printByHand(ios *term.IO, plan []machineUpgrade) {
	for _, x := range plan {
		if x.do != stepHand {
			continue
		}
		fmt.Fprintf(ios.Stdout, "\nUpgrade %s manually (%s):\n", term.Plain(x.node.Name), term.Plain(x.why))
		if x.of.PreparedFile == "" {
			fmt.Fprintln(ios.Stdout, "  Replace its cvlab binary with this one, then restart cvlab: systemctl restart cvlab")
			continue
		}
		fmt.Fprintf(ios.Stdout, "  %s\n", term.Plain(term.ShellLine([]string{"install", "-m", "755", x.of.PreparedFile, x.of.File})))
		fmt.Fprintln(ios.Stdout, "  Then restart cvlab with the same options. Runs continue.")
	}
}
