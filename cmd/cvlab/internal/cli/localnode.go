package cli

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// ErrNoLocalNode reports that this computer, such as a laptop, is not a machine of the cluster.
var ErrNoLocalNode = errors.New("this computer is not a machine of the cluster")

// lookupTime limits the lookup of a node's host name.
const lookupTime = time.Second

// LocalNode returns the name of the cluster's node on this computer, which can read the user's
// directories. It need not be the node that c contacts. The cluster is asked only once.
func (env *Env) LocalNode(ctx context.Context, c *client.Client) (string, error) {
	if env.localNodeOf != c {
		name, err := env.findLocalNode(ctx, c)
		if err != nil && !errors.Is(err, ErrNoLocalNode) {
			return "", err
		}
		env.localNodeOf = c
		env.localNodeName = name
	}
	if env.localNodeName == "" {
		return "", ErrNoLocalNode
	}
	return env.localNodeName, nil
}

func (env *Env) findLocalNode(ctx context.Context, c *client.Client) (string, error) {
	if !local.Supported {
		return "", ErrNoLocalNode
	}
	status, err := c.Cluster(ctx)
	if err != nil {
		return "", err
	}
	settings, err := config.Load()
	if err != nil {
		return "", err
	}
	dir, _ := env.DataDir(settings)
	running, _ := local.ReadRunning(dir) // unreadable if the node belongs to another account
	return localNode(status, running.Node, func(host string, resolve bool) bool {
		return isThisHost(ctx, host, resolve)
	})
}

// localNode selects the node with the given ID, or else one with an address of this computer. A
// loopback URL is not evidence, because it may be an SSH tunnel.
func localNode(status api.ClusterStatus, id string, isLocal func(host string, resolve bool) bool) (string, error) {
	if i := slices.IndexFunc(status.Nodes, func(n api.ClusterNode) bool { return n.ID == id }); i >= 0 {
		return status.Nodes[i].Name, nil
	}
	found := ""
	for _, n := range status.Nodes {
		host, _, err := net.SplitHostPort(n.HTTP)
		contacted := n.ID == status.Answered.ID
		if err == nil && (contacted || found == "") && isLocal(host, contacted) {
			found = n.Name
		}
	}
	if found == "" {
		return "", ErrNoLocalNode
	}
	return found, nil
}

// isThisHost reports whether host is the name or an address of this computer. It looks up other
// names only if resolve is set.
func isThisHost(ctx context.Context, host string, resolve bool) bool {
	if name, err := os.Hostname(); err == nil && strings.EqualFold(name, host) {
		return true
	}
	var ips []net.IP
	if ip := net.ParseIP(host); ip != nil {
		ips = append(ips, ip)
	} else if resolve {
		ctx, cancel := context.WithTimeout(ctx, lookupTime)
		defer cancel()
		ips, _ = net.DefaultResolver.LookupIP(ctx, "ip", host) // an unknown name is not ours
	}
	own, _ := net.InterfaceAddrs() // without them, only loopback matches
	return slices.ContainsFunc(ips, func(ip net.IP) bool {
		return ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
			network, ok := a.(*net.IPNet)
			return ok && network.IP.Equal(ip)
		})
	})
}
