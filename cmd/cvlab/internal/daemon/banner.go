//go:build linux

package daemon

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/access"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node"
)

// printBanner prints startup information once the node is ready. It omits secrets when writing to
// the journal, which is persistent and readable by others. Only a machine's first start creates a
// join token.
func printBanner(ctx context.Context, ios *term.IO, n *node.Node, pages, isFirstStart bool) error {
	err := n.WaitForLeader(ctx, func(m message.Message) {
		fmt.Fprintf(ios.Stderr, "cvlab: %s\n", term.PlainLines(m.String()))
	})
	if err != nil {
		return nil // the node is exiting and reports the cause itself
	}
	w, err := n.Banner(ctx)
	if err != nil {
		return nil // as above
	}
	if os.Getpid() == 1 {
		fmt.Fprintln(ios.Stderr, "cvlab: this process is PID 1 of its container, so stopping or restarting the container also stops its runs")
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\ncluster  %s\n", w.Cluster)
	fmt.Fprintf(&b, "machine  %s\n", w.Node)
	fmt.Fprintf(&b, "GPUs     %s\n", w.GPUs)
	fmt.Fprintf(&b, "accounts %s\n", local.SudoPath(w.Accounts.String()))
	if !w.Unable.IsZero() {
		fmt.Fprintf(&b, "warning  this machine %s\n", term.PlainLines(w.Unable.String()))
	}
	showsSecrets := !inJournal(ios.Stdout)
	if !showsSecrets {
		b.WriteString("sign in  cvlab open\n")
	} else if pages {
		access.WriteSignIn(&b, w.URL, w.PublicURL, n.LoginLink())
	}
	joining := "add a machine: cvlab token create --join"
	if showsSecrets && isFirstStart {
		if token, err := n.JoinToken(ctx, JoinUses); err == nil { // otherwise that command reports the cause
			joining = fmt.Sprintf("add machines by running this on each (up to %d, valid for an hour):\n         CVLAB_JOIN_TOKEN=%s cvlab join %s", JoinUses, token, access.JoinAddress(w.Mesh))
		}
	}
	b.WriteString(joining + "\nsubmit   cvlab run config.yaml\n\n")
	_, err = fmt.Fprint(ios.Stdout, b.String())
	return err
}

// JoinUses is the number of machines that may join with the token that a node prints at its first
// start. It is enough for a room of machines.
const JoinUses = 10

// inJournal reports whether output to w goes to the systemd journal.
func inJournal(w io.Writer) bool {
	if term.IsTerminal(w) {
		return false
	}
	if os.Getenv("NOTIFY_SOCKET") != "" {
		return true
	}
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	// systemd.exec(5).
	return ok && os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", st.Dev, st.Ino)
}

// tellWhatGoesOn lists the experiments that keep running after the user has stopped the node.
func tellWhatGoesOn(ios *term.IO, n *node.Node) {
	running := n.OwnExperiments()
	if len(running) == 0 {
		return
	}
	list := strings.Trim(fmt.Sprint(running), "[]")
	it := "it"
	if len(running) > 1 {
		it = "them"
	}
	fmt.Fprintf(ios.Stderr, "cvlab: stopped; %s still running on this machine: %s\n       Run cvlab up to reattach. To stop %s afterward: cvlab cancel %s\n",
		term.Count(len(running), "run"), list, it, list)
}
