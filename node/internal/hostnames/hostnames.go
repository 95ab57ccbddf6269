// Package hostnames determines the names under which users may reach a node. A node rejects other
// names, because another site could point its own name at the node in order to use a browser's
// session.
package hostnames

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// lookupTimeout limits the DNS query for the machine's full name.
	lookupTimeout = 2 * time.Second
	// lookupEvery is the minimum interval between such queries.
	lookupEvery = time.Minute
)

// Names holds the names of one machine. It is safe for concurrent use.
type Names struct {
	hostname string
	known    []string
	// lookup returns the canonical name of a host, or "".
	lookup func(host string) string

	mu     sync.Mutex
	full   string // from DNS
	looked time.Time
}

// New returns the names of a machine: its host name in short and full form, and the given ones. It
// reads /etc/hosts but does not query DNS, which may be unavailable while the machine boots.
func New(hostname string, given ...string) *Names {
	offline := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.ErrUnsupported }}
	n := &Names{hostname: normal(hostname), lookup: canonical(net.DefaultResolver)}
	short, _, _ := strings.Cut(n.hostname, ".")
	for _, name := range append(slices.Clone(given), hostname, short, canonical(offline)(hostname)) {
		name = normal(name)
		if name != "" && !slices.Contains(n.known, name) {
			n.known = append(n.known, name)
		}
	}
	return n
}

// canonical returns a function that looks up what "hostname --fqdn" prints for a host name.
func canonical(r *net.Resolver) func(string) string {
	return func(host string) string {
		ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
		defer cancel()
		name, _ := r.LookupCNAME(ctx, host) // many machines have no full name
		return normal(name)
	}
}

func normal(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// List returns the names that are known without a DNS query, starting with the given ones.
func (n *Names) List() []string { return slices.Clone(n.known) }

// Has reports whether host is a name of this machine. For a name that extends the host name by a
// domain, it may query DNS for the machine's own host name.
func (n *Names) Has(host string) bool {
	host = normal(host)
	if slices.Contains(n.known, host) {
		return true
	}
	if !strings.HasPrefix(host, n.hostname+".") {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if host != n.full && time.Since(n.looked) >= lookupEvery {
		if full := n.lookup(n.hostname); full != "" {
			n.full = full
		}
		n.looked = time.Now()
	}
	return host == n.full
}

var validName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z0-9_-]+(\.[a-z0-9_-]+)*$`) })

// Parse returns the host names in the values of --allow-host. A value may list several, separated
// by commas, and each may be written as HOST:PORT or as a URL without a path.
func Parse(values []string) ([]string, error) {
	var names []string
	for _, value := range strings.FieldsFunc(strings.Join(values, ","), func(r rune) bool { return r == ',' || r == ' ' }) {
		text := value
		if !strings.Contains(text, "://") {
			text = "//" + text
		}
		u, err := url.Parse(text)
		switch {
		case net.ParseIP(value) != nil:
			names = append(names, value)
		case err == nil && strings.Trim(u.Path, "/") != "":
			return nil, fmt.Errorf("%q has a path, but cvlab cannot be served below one; use a host name of its own, such as cvlab.example.org", value)
		case err != nil || (!validName().MatchString(normal(u.Hostname())) && net.ParseIP(u.Hostname()) == nil):
			return nil, fmt.Errorf("%q is not a host name; use an ASCII name without wildcards, such as cvlab.example.org", value)
		default:
			names = append(names, normal(u.Hostname()))
		}
	}
	return names, nil
}
