//go:build linux

package daemon

import (
	"context"
	"fmt"
	"os/exec"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// shellSetup returns the command that points a shell at the cluster. It extends PATH if cvlab is
// not installed, as with "go run".
func (d *devCluster) shellSetup() string {
	line := "export CVLAB_DATA_DIR=" + term.ShellLine([]string{d.nodes[0].dir})
	if _, err := exec.LookPath("cvlab"); err == nil {
		return line
	}
	return line + " PATH=" + term.ShellLine([]string{d.dir}) + `:"$PATH"`
}

// live runs the demo until ctx is done. It shows the number of experiments in each status, and how
// to restart a node that the user has killed.
func (d *devCluster) live(ctx context.Context, ios *term.IO, c *client.Client) error {
	if err := d.submitDemo(ctx, c); err != nil {
		return err
	}
	fmt.Fprintln(ios.Stdout, "\nYou and three demo accounts now have several minutes of runs queued.\nOne of yours fails on purpose. Open the link above to follow them.")
	if last := d.nodes[len(d.nodes)-1]; len(d.nodes) >= 3 {
		fmt.Fprintf(ios.Stdout, "To crash %s, run: kill -9 %d   (its runs are requeued after 90 s)\n", last.name, last.Process.Process.Pid)
	}
	fmt.Fprint(ios.Stdout, "Press Ctrl-C to stop the cluster.\n\n")

	// On a terminal, the status line is rewritten in place, which keeps the link on the screen.
	erase := ""
	end := "\n"
	if term.CanRedraw(ios.Stdout) {
		erase = "\r\x1b[K"
		end = " "
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	shown := ""
	exited := map[*devNode]bool{}
	for {
		for _, n := range d.nodes {
			if n.HasEnded() && !exited[n] {
				exited[n] = true
				shown = ""
				fmt.Fprintf(ios.Stdout, "%s%s exited. Restart it with:\n  %s\n", erase, n.name, n.again)
			}
		}
		if status := queueStatus(ctx, c); status != shown && ctx.Err() == nil {
			shown = status
			fmt.Fprint(ios.Stdout, erase, status, end)
		}
		select {
		case <-ctx.Done():
			fmt.Fprintln(ios.Stdout, erase+"Stopping the cluster…")
			return nil
		case <-tick.C:
		}
	}
}

// queueStatus summarizes the queue in one line. An error is not fatal, because the user may have
// killed any of the nodes.
func queueStatus(ctx context.Context, c *client.Client) string {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	q, err := c.Queue(ctx, api.QueueQuery{Limit: 1})
	if err != nil {
		return "The cluster is not responding"
	}
	return fmt.Sprintf("%d running, %d pending, %d completed, %d failed", q.Counts[fsm.Running], q.Counts[fsm.Pending], q.Counts[fsm.Completed], q.Counts[fsm.Failed])
}
