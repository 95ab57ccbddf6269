//go:build linux

package service

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/access"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/daemon"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/datamove"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// outcome is what an install did about the node's cluster.
type outcome int

const (
	kept outcome = iota
	founded
	joined
)

// reportTimeout limits the wait for a leader, and then the requests for the report.
const reportTimeout = 15 * time.Second

// report describes the installed node and prints the next steps. m is the conversion, or nil.
func report(ctx context.Context, ios *term.IO, i *installation, f *installFlags, did outcome, m *datamove.Move) {
	say := func(format string, args ...any) {
		term.PrintText(ios.Stdout, "", fmt.Sprintf(format, args...))
	}
	c, status, err := awaitLeader(ctx, i.dir, reportTimeout)
	cluster := strings.TrimSpace("cluster " + status.Name)
	switch did {
	case founded:
		say("Created the new %s, with its data in %s", cluster, i.dir)
	case joined:
		say("This machine has joined the %s as %s", cluster, status.Answered.Name)
	default:
		if n := len(status.Nodes); n > 0 {
			cluster += " (" + term.Count(n, "machine") + ")"
		}
		say("This machine stays in the %s, with its data in %s", cluster, i.dir)
	}
	reportDisk(ios, i.dir)
	converted := m != nil && m.Committed()
	if converted && m.From != m.To {
		say("Moved the data from %s", m.From)
	}
	if converted && m.WasDraining {
		say("The machine was drained before, and stays drained. To use it again: cvlab machine resume %s", status.Answered.Name)
	}
	say("Installed %s. cvlab is running and starts automatically at boot", i.Path)
	i.host.apply(ctx, i.hostSteps(ctx, f))
	if i.User {
		i.host.linger(ctx)
	} else if i.runsAs.UID != 0 {
		i.host.delegate(ctx, i.Account)
	}
	if at := foreignPart(filepath.Dir(i.dir)); at != "" && !i.User && i.runsAs.UID == 0 {
		_, _ = fmt.Fprintf(ios.Stderr, "warning: an account other than root can replace cvlab's data, because it can write to %s\n"+
			"         Give that directory to root, or move the data: sudo cvlab install --move-to %s\n", at, systemData)
	}
	if sentence := local.SudoPath(status.Accounts.Sentence); sentence != "" {
		say("%s%s", strings.ToUpper(sentence[:1]), sentence[1:])
	}
	if err != nil {
		say("The cluster has no leader yet. Check it with cvlab machine list, and then get a sign-in link with cvlab open")
	} else {
		ctx, cancel := context.WithTimeout(ctx, reportTimeout)
		defer cancel()
		if others := access.OtherAccounts(ctx, c, status); others != "" {
			say("%s", others)
		}
		// The invoker either creates the cluster or was its administrator through the node's token.
		admin, ok := invoker()
		wasOwner := ok && converted && m.Old.UID == admin.UID
		ok = ok && !i.User && (did == founded || wasOwner)
		if err := nextSteps(ctx, ios, i, c, status, did, admin, ok); err != nil {
			_, _ = fmt.Fprintf(ios.Stderr, "warning: %v\n         For a sign-in link, run cvlab open; to add machines, cvlab token create --join\n", err)
		}
	}
	ios.Hint("Status: systemctl%s status %s\nLogs: journalctl%s -u %s", userFlag(i.User), i.Name, userFlag(i.User), i.Name)
}

// nextSteps prints a sign-in link and, at the first install on a cluster's only machine, how to add
// others. If signIn is set, the link and the saved login are admin's, so that their experiments run
// as that account.
func nextSteps(ctx context.Context, ios *term.IO, i *installation, c *client.Client, status api.ClusterStatus, did outcome, admin account, signIn bool) error {
	var b strings.Builder
	defer func() { _, _ = fmt.Fprint(ios.Stdout, b.String()) }()
	// The node's own token can create others only once the cluster has granted it.
	var link string
	err := local.Until(ctx, "a sign-in link", func() bool {
		var err error
		link, err = access.SignInLink(ctx, c)
		return err == nil
	})
	if err != nil {
		return err
	}
	sudo := ""
	if !i.User {
		sudo = "sudo "
	}
	if signIn {
		switch own, err := signInAdmin(ctx, c, i.binary, admin); {
		case errors.Is(err, errHasLogin) && did != founded: // probably to this cluster
		case err != nil:
			_, _ = fmt.Fprintf(ios.Stderr, "warning: %s was not signed in: %v\n         Run cvlab commands with sudo\n", admin.name, err)
		default:
			b.WriteString("Signed in " + admin.name + " as an administrator, so cvlab commands need no sudo\n")
			link = own
			sudo = ""
		}
	}
	b.WriteString("\n" + link)
	isFirstInstall := did == founded || !i.replacesUnit
	if isFirstInstall && len(status.Nodes) == 1 && !loopback(status.Nodes[0].Mesh) {
		t, err := c.CreateToken(ctx, api.TokenRequest{Kind: fsm.AccessJoin, Uses: daemon.JoinUses})
		if err != nil {
			return fmt.Errorf("create a join token: %w", err)
		}
		_, _ = fmt.Fprintf(&b, "\nAdd machines by pasting this line on each (up to %d, valid for an hour):\n  %s\n",
			daemon.JoinUses, i.joinLine(t, status.Nodes[0].Mesh))
	}
	if did == founded {
		b.WriteString("\nAdd a user: " + sudo + "cvlab user invite NAME\n")
	}
	return nil
}

// joinLine returns the command that sets up another machine like this one.
func (i *installation) joinLine(t api.NewToken, mesh string) string {
	switch {
	case i.User:
		return "CVLAB_JOIN_TOKEN=" + t.Token + " cvlab install --user --join " + access.JoinAddress(mesh)
	case i.runsAs.UID != 0:
		return t.Install + " -s -- " + term.ShellLine([]string{"--account", i.Account})
	}
	return t.Install
}

func loopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return net.ParseIP(host).IsLoopback()
}

var errHasLogin = errors.New("another login is saved")

// signInAdmin makes an account an administrator, saves its login, and returns its sign-in link.
func signInAdmin(ctx context.Context, c *client.Client, binary string, a account) (link string, err error) {
	if file := filepath.Join(a.home, ".config", "cvlab", "config.yaml"); a.run(ctx, nil, "test", "-e", file) == nil {
		return "", fmt.Errorf("%w in %s", errHasLogin, file)
	}
	t, err := c.CreateToken(ctx, api.TokenRequest{Kind: fsm.AccessUser, User: a.name, Role: fsm.Admin})
	if err != nil {
		return "", err
	}
	own, err := client.New(client.Options{URL: c.URL(), Token: t.Token})
	if err == nil {
		link, err = access.SignInLink(ctx, own)
	}
	if words := strings.Fields(t.Login); err == nil && len(words) > 0 {
		err = a.run(ctx, []string{"CVLAB_TOKEN=" + t.Token}, slices.Replace(words, 0, 1, binary)...)
	}
	if err != nil {
		_, rerr := c.RevokeToken(ctx, t.ID)
		return "", errors.Join(err, rerr)
	}
	return link, nil
}

func userFlag(user bool) string {
	if user {
		return " --user"
	}
	return ""
}
