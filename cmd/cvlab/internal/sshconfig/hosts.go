package sshconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/fsm/spec"
)

const (
	// Suffix ends every host name.
	Suffix = ".cvlab"
	// DefaultHost is the named host that exists unless the user chooses another.
	DefaultHost = "dev" + Suffix
)

var (
	experimentHost = regexp.MustCompile(`^([1-9]\d*)(?:-rank(\d+))?\.cvlab$`)
	namedHost      = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,39}\.cvlab$`)
)

// Experiment parses a host name such as 17.cvlab or 17-rank1.cvlab.
func Experiment(host string) (id uint64, rank int, ok bool) {
	m := experimentHost.FindStringSubmatch(host)
	if m == nil {
		return 0, 0, false
	}
	id, err := strconv.ParseUint(m[1], 10, 64)
	if err == nil && m[2] != "" {
		rank, err = strconv.Atoi(m[2])
	}
	return id, rank, err == nil
}

// Name returns the full name of a named host, which the user may give without Suffix.
func Name(name string) (host string, ok bool) {
	host = strings.TrimSuffix(strings.ToLower(name), Suffix) + Suffix
	return host, namedHost.MatchString(host)
}

// Hosts maps each named host to the interactive run that it queues. It is stored apart from the SSH
// configuration, because the options may contain secrets and need no quoting there.
type Hosts map[string]spec.Request

// LoadHosts reads the file at path. A missing file has no hosts.
func LoadHosts(path string) (Hosts, error) {
	var hosts Hosts
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &hosts)
	}
	for host := range hosts {
		if !namedHost.MatchString(host) {
			err = fmt.Errorf("invalid host name %q", host)
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the SSH hosts in %s: %w\nStart over with: cvlab ssh-config --remove", path, err)
	}
	if hosts == nil {
		hosts = Hosts{}
	}
	return hosts, nil
}

// Save writes the hosts to a file that only this user can read.
func (h Hosts) Save(path string) error {
	text, err := json.MarshalIndent(h, "", "  ")
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err == nil {
		err = atomicfile.WriteCached(path, append(text, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("save the SSH hosts: %w", err)
	}
	return nil
}
