package access

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

type loginFlags struct{ tokenFile, fingerprint string }

func loginCommand(ios *term.IO) *cobra.Command {
	var f loginFlags
	c := &cobra.Command{
		Use:   "login URL",
		Short: "Sign in to a cluster and save the credentials",
		Long: `Save a server's address, its fingerprint and your token in ~/.config/cvlab/config.yaml, which
only you can read. The other machines of the cluster are cached next to it, so that commands
keep working when this server is down.

URL is the link that an administrator creates with "cvlab user invite NAME", or the address of any
machine. With an address, pass your token with --token-file or CVLAB_TOKEN, or enter it at the prompt.

Flags, environment variables and settings override the login. To sign out, delete the file.`,
		Args: cli.ExactArgs(1, "server URL, such as https://gpu1:8000"),
		RunE: func(cmd *cobra.Command, args []string) error { return login(cmd.Context(), ios, f, args[0]) },
	}
	c.Flags().StringVar(&f.tokenFile, "token-file", "", "read your token from this file")
	c.Flags().StringVar(&f.fingerprint, "fingerprint", "", "expected ID of the machine, as shown by cvlab machine list (default: ask for confirmation)")
	return c
}

func login(ctx context.Context, ios *term.IO, f loginFlags, server string) error {
	l, err := identify(ctx, ios, f, server)
	if err != nil {
		return err
	}
	if l.Token, err = userToken(ctx, ios, f, l, server); err != nil {
		return err
	}
	c, err := client.New(client.Options{URL: l.ServerURL, Fingerprint: l.Fingerprint, Token: l.Token})
	if err != nil {
		return err
	}
	me, err := c.Me(ctx)
	if err != nil {
		return err
	}
	path, err := l.Save()
	if err != nil {
		return err
	}
	known, err := config.FetchMachines(ctx, c, l)
	if err != nil {
		fmt.Fprintf(ios.Stderr, "warning: could not list the other machines, so commands depend on this one for now: %s\n", term.Plain(err.Error()))
	}
	if ios.JSON {
		return ios.PrintJSON(map[string]any{"server": l.ServerURL, "fingerprint": l.Fingerprint, "user": me.User, "role": string(me.Role), "file": path, "machines": len(known.Machines)})
	}
	fmt.Fprintf(ios.Stdout, "Signed in to %s as %s (%s). Credentials saved in %s\n", l.ServerURL, term.Plain(me.User), me.Role, path)
	if others := known.Fallback(l); len(others) > 0 {
		fmt.Fprintf(ios.Stdout, "Fallback machines if this server is down: %d\n", len(others))
	}
	ios.Hint("View the queue: cvlab queue")
	return nil
}

// identify finds out how the server proves who it is: by an authority this machine trusts, or by a
// node's key that the user confirms once.
func identify(ctx context.Context, ios *term.IO, f loginFlags, server string) (config.Login, error) {
	address, err := cli.HostPort(server)
	if err != nil {
		return config.Login{}, err
	}
	secure := config.Login{ServerURL: "https://" + address, Fingerprint: strings.ToLower(f.fingerprint)}
	// A proxy, or a node with --tls-cert, shows its trusted certificate only when asked by name.
	if host, _, _ := net.SplitHostPort(address); f.fingerprint == "" && net.ParseIP(host) == nil {
		if _, trusted, err := peek(ctx, address, host); errors.As(err, new(*net.OpError)) {
			return config.Login{}, api.Unreachable(address, err)
		} else if trusted {
			return secure, nil
		}
	}
	shown, trusted, err := peek(ctx, address, secure.Fingerprint)
	switch {
	case errors.As(err, new(*net.OpError)):
		return config.Login{}, api.Unreachable(address, err)
	case err != nil && f.fingerprint == "" && strings.HasPrefix(server, "http:"):
		fmt.Fprintf(ios.Stderr, "warning: %s does not use TLS, so your token is sent unencrypted\n", address)
		return config.Login{ServerURL: "http://" + address}, nil
	case err != nil:
		return config.Login{}, fmt.Errorf("cannot verify the key of %s: %w\nIf the server only supports HTTP, start the URL with http://", address, err)
	case f.fingerprint != "" && shown != secure.Fingerprint:
		return config.Login{}, fmt.Errorf("fingerprint mismatch: the machine at %s is %s, expected %s\nFind the cause before you send it your token", address, shown, secure.Fingerprint)
	case f.fingerprint != "" || trusted:
		return secure, nil
	}
	secure.Fingerprint = shown
	return secure, confirm(ctx, ios, address, shown)
}

// peek gives the ID that belongs to the key of the server, and whether this machine's authorities
// vouch for it. It asks for the certificate of name. Given a node's ID, the node shows its own
// certificate rather than that of --tls-cert.
func peek(ctx context.Context, address, name string) (id string, trusted bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	// Nothing is sent over this connection, so whoever answers may prove who it is afterwards.
	d := tls.Dialer{Config: &tls.Config{ServerName: name, InsecureSkipVerify: true, MinVersion: tls.VersionTLS13}}
	conn, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return "", false, err
	}
	defer conn.Close()
	chain := conn.(*tls.Conn).ConnectionState().PeerCertificates
	host, _, _ := net.SplitHostPort(address)
	o := x509.VerifyOptions{DNSName: host, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	_, err = chain[0].Verify(o)
	return mesh.FingerprintID(chain[0]), err == nil, nil
}

func confirm(ctx context.Context, ios *term.IO, address, id string) error {
	f, ok := ios.Stdin.(*os.File)
	if !ok || !term.IsTerminal(f) {
		return exitcode.Usagef("The machine at %s has the ID %s. Check that \"cvlab machine list\" shows the same ID on that machine, then rerun with --fingerprint %s (%w)", address, id, id, term.ErrNoTerminal)
	}
	fmt.Fprintf(ios.Stderr, "The machine at %s has the ID %s.\nDoes \"cvlab machine list\" show the same ID on that machine? [y/N] ", address, id)
	if err := term.WaitForLine(ctx, f); err != nil {
		return fmt.Errorf("read the response: %w", err)
	}
	line, err := bufio.NewReader(f).ReadString('\n')
	if err != nil {
		return fmt.Errorf("read the response: %w", err)
	}
	if answer := strings.ToLower(strings.TrimSpace(line)); answer != "y" && answer != "yes" {
		return &exitcode.Error{Code: exitcode.Failed, Err: errors.New("sign-in cancelled")}
	}
	return nil
}

// userToken finds the token to keep.
func userToken(ctx context.Context, ios *term.IO, f loginFlags, l config.Login, server string) (string, error) {
	if f.tokenFile != "" {
		text, err := os.ReadFile(f.tokenFile)
		if err != nil {
			return "", fmt.Errorf("read the token: %w", err)
		}
		return strings.TrimSpace(string(text)), nil
	}
	if t := os.Getenv("CVLAB_TOKEN"); t != "" {
		return t, nil
	}
	if link, err := url.Parse(server); err == nil && link.Query().Has("code") {
		return acceptInvitation(ctx, l, link.Query().Get("code"))
	}
	// A restored cluster has new keys and the old tokens. The user has just confirmed the key.
	if old, err := config.LoadLogin(); err == nil && old.Token != "" && old.ServerURL == l.ServerURL && old.Fingerprint != l.Fingerprint && l.Fingerprint != "" {
		return old.Token, nil
	}
	return ios.ReadSecret(ctx, "Your token: ", "Missing token. Pass it with --token-file FILE or CVLAB_TOKEN")
}
