package config

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// KnownMachines lists all machines of the cluster that the user has signed in to, so that commands
// keep working when one is down. It is stored in a separate file next to the login, because older
// binaries reject a login with unknown fields.
type KnownMachines struct {
	// ServerURL identifies the login that the list belongs to.
	ServerURL string         `yaml:"server_url"`
	ReadAt    time.Time      `yaml:"read_at"`
	Machines  []knownMachine `yaml:"machines"`
}

// knownMachine is a machine's address and the fingerprint that identifies it.
type knownMachine struct {
	Name        string `yaml:"name"`
	URL         string `yaml:"url"`
	Fingerprint string `yaml:"fingerprint"`
}

func machinesPath() (string, error) {
	path, err := LoginPath()
	return filepath.Join(filepath.Dir(path), "machines.yaml"), err
}

// LoadMachines returns the machines that belong to a login. The list is optional, so an unreadable
// file is treated as empty.
func LoadMachines(l Login) KnownMachines {
	var k KnownMachines
	path, err := machinesPath()
	if err != nil {
		return k
	}
	text, err := os.ReadFile(path)
	if err != nil || yaml.Unmarshal(text, &k) != nil || k.ServerURL != l.ServerURL {
		return KnownMachines{}
	}
	return k
}

// Fallback returns the machines to try when the login's machine is down.
func (k KnownMachines) Fallback(l Login) []client.Address {
	var list []client.Address
	for _, m := range k.Machines {
		if m.Fingerprint != "" && m.Fingerprint != l.Fingerprint {
			list = append(list, client.Address{URL: m.URL, Fingerprint: m.Fingerprint})
		}
	}
	return list
}

// FetchMachines fetches the cluster's machines and saves the list.
func FetchMachines(ctx context.Context, c *client.Client, l Login) (KnownMachines, error) {
	status, err := c.Cluster(ctx)
	if err != nil {
		return KnownMachines{}, err
	}
	k := KnownMachines{ServerURL: l.ServerURL, ReadAt: time.Now().UTC(), Machines: machinesOf(status)}
	path, err := machinesPath()
	if err != nil {
		return k, err
	}
	text, err := yaml.Marshal(k)
	if err != nil {
		return k, err
	}
	return k, atomicfile.WriteCached(path, text, 0o600)
}

func machinesOf(s api.ClusterStatus) []knownMachine {
	var list []knownMachine
	for _, n := range s.Nodes {
		if n.HTTP != "" {
			list = append(list, knownMachine{Name: n.Name, URL: "https://" + n.HTTP, Fingerprint: n.ID})
		}
	}
	return list
}
