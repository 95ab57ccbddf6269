package cli

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// Connect makes a client for the node that the flags, the environment, the settings or this machine
// name.
func (env *Env) Connect() (*client.Client, error) {
	o, err := env.ClientOptions()
	if err != nil {
		return nil, err
	}
	c, err := client.New(o)
	if err != nil { // only an address can be wrong
		return nil, exitcode.Usagef("%w", err)
	}
	if env.usedLogin.ServerURL != "" {
		env.signedIn = c
	}
	return c, nil
}

// ConnectAll makes a client that goes on with the other nodes when the asked one dies; for streams
// that last.
func (env *Env) ConnectAll(ctx context.Context) (*client.Client, error) {
	o, err := env.ClientOptions()
	if err != nil {
		return nil, err
	}
	return AllServers(ctx, o)
}

// AllServers adds the other nodes to those that a client asks.
func AllServers(ctx context.Context, o client.Options) (*client.Client, error) {
	c, err := client.New(o)
	if err != nil { // only an address can be wrong
		return nil, exitcode.Usagef("%w", err)
	}
	status, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range status.Nodes {
		o.Fallback = append(o.Fallback, client.Address{URL: "https://" + n.HTTP, Fingerprint: n.ID})
	}
	return client.New(o)
}

// target is everything that may say whom to talk to.
type target struct {
	settings config.Settings
	login    config.Login
	dir      string        // data directory of this machine's node
	here     local.Running // zero when it does not run
}

// ClientOptions resolves the server, its fingerprint and the token.
func (env *Env) ClientOptions() (client.Options, error) {
	var t target
	var err error
	if t.settings, err = config.Load(); err != nil {
		return client.Options{}, err
	}
	if t.login, err = config.LoadLogin(); err != nil {
		return client.Options{}, err
	}
	t.dir, _ = env.DataDir(t.settings)
	if here, err := local.ReadRunning(t.dir); err == nil {
		t.here = here
	}
	var o client.Options
	if env.old != nil {
		o.Stale = env.old.tell
	}
	servers, err := env.serverURL(t)
	if err != nil {
		return o, err
	}
	if err := o.Ask(strings.Split(servers, ","), os.Getenv("CVLAB_FINGERPRINT")); err != nil {
		return o, exitcode.Usagef("%w", err)
	}
	loggedIn := t.login.ServerURL != "" && env.Data == "" && sameServer(o.URL, t.login.ServerURL)
	if loggedIn {
		env.usedLogin = t.login
		o.Fingerprint = cmp.Or(o.Fingerprint, t.login.Fingerprint)
		o.Fallback = append(o.Fallback, config.LoadMachines(t.login).Fallback(t.login)...)
	}
	o.Token, err = env.tokenFor(t, o.URL, loggedIn)
	return o, err
}

// serverURL finds the server, strongest first: flag, environment, settings, login, the node on this
// machine. A data directory that somebody names means the node that runs on it.
func (env *Env) serverURL(t target) (string, error) {
	fromEnv := os.Getenv("CVLAB_SERVER_URL")
	switch {
	case env.Server != "":
		return env.Server, nil
	case env.Data != "":
		return t.running()
	case fromEnv != "":
		return fromEnv, nil
	case os.Getenv("CVLAB_DATA_DIR") != "":
		return t.running()
	case t.settings.ServerURL != "":
		return t.settings.ServerURL, nil
	case t.login.ServerURL != "":
		return t.login.ServerURL, nil
	case t.settings.DataDir != "":
		return t.running()
	}
	return cmp.Or(t.here.HTTP, "http://127.0.0.1:8000"), nil
}

func (t target) running() (string, error) {
	if t.here.HTTP == "" {
		return "", &exitcode.Error{Code: exitcode.Unreachable, Err: fmt.Errorf("cvlab is not running on %s\nStart it with cvlab up, or specify a server with --server or CVLAB_SERVER_URL", t.dir)}
	}
	return t.here.HTTP, nil
}

// tokenFor finds the token. That of a node's directory and that of a login go to no other server
// than theirs, unless the directory was named along with the server.
func (env *Env) tokenFor(t target, server string, loggedIn bool) (string, error) {
	if token, err := givenToken(); err != nil || (token != "" && mayHave(server, token)) {
		return token, err
	}
	if loggedIn && t.login.Token != "" {
		return t.login.Token, nil
	}
	if env.Data != "" || os.Getenv("CVLAB_DATA_DIR") != "" || (t.here.HTTP != "" && sameServer(server, t.here.HTTP)) {
		// Without the right to read it, the settings' counts.
		if token, err := local.ReadToken(t.dir); err == nil {
			return token, nil
		}
	}
	return t.settings.Token, nil
}

// givenToken is the one that the environment gives, as a text or in a file.
func givenToken() (string, error) {
	file := os.Getenv("CVLAB_TOKEN_FILE")
	if token := os.Getenv("CVLAB_TOKEN"); token != "" || file == "" {
		return token, nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("read the token in CVLAB_TOKEN_FILE: %w", err)
	}
	return strings.TrimSpace(string(text)), nil
}

// mayHave keeps the token of an experiment from servers other than its own, of which a person may
// have a login.
func mayHave(server, token string) bool {
	return !strings.HasPrefix(token, api.AttemptTokenPrefix) || sameServer(server, os.Getenv("CVLAB_SERVER_URL"))
}

// sameServer reports whether two URLs name one server, however they are written.
func sameServer(a, b string) bool {
	x, errX := HostPort(a)
	y, errY := HostPort(b)
	return errX == nil && errY == nil && x == y
}

// HostPort gives host:port of a server's URL; without a scheme and port it is port 8000.
func HostPort(server string) (string, error) {
	port := map[string]string{"http": "80", "https": "443"}
	if !strings.Contains(server, "://") {
		server = "http://" + server
		port = map[string]string{"http": "8000"}
	}
	u, err := url.Parse(server)
	if err != nil || u.Hostname() == "" || port[u.Scheme] == "" {
		return "", exitcode.Usagef("Invalid server URL %q: expected a URL such as https://host:8000", server)
	}
	host := strings.ToLower(u.Hostname())
	if ip := net.ParseIP(host); host == "localhost" || (ip != nil && ip.IsLoopback()) {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, cmp.Or(u.Port(), port[u.Scheme])), nil
}

// HasServer reports whether somebody has said whom the client commands talk to, so that a machine
// without a node has a cluster to ask.
func (env *Env) HasServer(s config.Settings) bool {
	login, _ := config.LoadLogin() // what is wrong with it is found when the cluster is asked
	return env.Server != "" || (env.Data == "" && cmp.Or(os.Getenv("CVLAB_SERVER_URL"), s.ServerURL, login.ServerURL) != "")
}

// refreshMachines is how old the list may get before a command asks for a new one.
const refreshMachines = 10 * time.Minute

// RefreshMachines asks for the machines again after a command that has used the login, if that was
// not done for a while.
func (env *Env) RefreshMachines(ctx context.Context) {
	if env.signedIn == nil || ctx.Err() != nil || time.Since(config.LoadMachines(env.usedLogin).ReadAt) < refreshMachines {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, _ = config.FetchMachines(ctx, env.signedIn, env.usedLogin) // the next command tries again
}
