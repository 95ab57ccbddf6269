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

// KnownMachines are all machines of the cluster that this user has signed in to, so that commands go on when one is dead. They have a file
// of their own beside the login, because older programs refuse a login with fields that they do not know.
type KnownMachines struct {
	// ServerURL is that of the login which they belong to.
	ServerURL string         `yaml:"server_url"`
	ReadAt    time.Time      `yaml:"read_at"`
	Machines  []knownMachine `yaml:"machines"`
}

// knownMachine is where a machine answers, and the ID by which it is known.
type knownMachine struct {
	Name        string `yaml:"name"`
	URL         string `yaml:"url"`
	Fingerprint string `yaml:"fingerprint"`
}

func machinesPath() (string, error) {
	path, err := LoginPath()
	return filepath.Join(filepath.Dir(path), "machines.yaml"), err
}

// LoadMachines gives the machines that belong to a login. Nothing depends on them, so what cannot be read is nothing.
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

// Fallback gives the machines to ask when that of the login is dead.
func (k KnownMachines) Fallback(l Login) []client.Address {
	var list []client.Address
	for _, m := range k.Machines {
		if m.Fingerprint != "" && m.Fingerprint != l.Fingerprint {
			list = append(list, client.Address{URL: m.URL, Fingerprint: m.Fingerprint})
		}
	}
	return list
}

// FetchMachines asks for the machines of the cluster and keeps them.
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
