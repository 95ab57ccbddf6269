package membership

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// fileFormat is the version of cluster.json; it grows only when an older program could misread it.
const fileFormat = 1

// MaxFile bounds what is read: a thousand peers take 150 KiB.
const MaxFile = 1 << 20

const GossipKeySize = 32 // AES-256

// How far a node has come with its cluster. The mark stands outside raft/, so that a lost raft/ is noticed.
const (
	PhaseFounding = "founding" // about to bootstrap; may be done again
	PhaseJoined   = "joined"   // admitted; the log is about to be made
	PhaseMember   = "member"   // has a log that others count on; must never bootstrap again
)

// Peer is how to find one member when nothing else is known. It has no field that the first release does not know: that one would take
// the file for damaged, and an upgrade could not be taken back.
type Peer struct {
	ID     string `json:"id"`
	Mesh   string `json:"mesh"`
	Gossip string `json:"gossip"`
}

// ClusterFile is what a node must know of its cluster before it has a replica. It holds the gossip key: mode 0600.
type ClusterFile struct {
	Format     int      `json:"format"`
	Node       string   `json:"node,omitempty"` // ID of the node it belongs to
	Mesh       string   `json:"mesh,omitempty"` // where it was last
	Phase      string   `json:"phase"`
	ID         string   `json:"id"`
	Name       string   `json:"name"`
	Epoch      uint64   `json:"epoch"`
	GossipKeys [][]byte `json:"gossip_keys"` // the first encrypts, all decrypt
	Peers      []Peer   `json:"peers,omitempty"`
}

// decodeClusterFile reads cluster.json: one JSON value, and since there are checksums its own.
func decodeClusterFile(data []byte) (ClusterFile, error) {
	var f ClusterFile
	data, _, err := mesh.Unseal(data)
	if err != nil {
		return ClusterFile{}, err
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&f); err != nil {
		return ClusterFile{}, err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return ClusterFile{}, errors.New("more than one JSON value")
	}
	return f, f.check()
}

func (f ClusterFile) check() error {
	switch {
	case f.Format != fileFormat:
		return fmt.Errorf("unsupported format %d, want %d", f.Format, fileFormat)
	case f.Phase != PhaseFounding && f.Phase != PhaseJoined && f.Phase != PhaseMember:
		return fmt.Errorf("unknown phase %q", f.Phase)
	case f.ID == "" || f.Epoch == 0:
		return errors.New("no cluster ID or epoch")
	case len(f.GossipKeys) == 0:
		return errors.New("no gossip key")
	}
	for _, k := range f.GossipKeys {
		if len(k) != GossipKeySize {
			return fmt.Errorf("a gossip key of %d bytes, want %d", len(k), GossipKeySize)
		}
	}
	for _, p := range f.Peers {
		if p.ID == "" {
			return errors.New("a peer without an ID")
		}
		for _, addr := range []string{p.Mesh, p.Gossip} {
			if _, _, err := net.SplitHostPort(addr); err != nil {
				return fmt.Errorf("peer %s: %w", p.ID, err)
			}
		}
	}
	return nil
}

// NewFile is a cluster.json that is not there yet.
func NewFile(dir string) *FileStore { return &FileStore{Path: filepath.Join(dir, "cluster.json")} }

// FileStore keeps cluster.json and what it says. Safe for concurrent use.
type FileStore struct {
	Path string
	mu   sync.Mutex
	now  ClusterFile
}

// FileError says that a cluster.json is damaged.
type FileError struct {
	Path string
	Err  error
}

// Error says which file, and how.
func (e *FileError) Error() string { return e.Path + " is damaged: " + e.Err.Error() }

// Unwrap gives the cause.
func (e *FileError) Unwrap() error { return e.Err }

// ReadFile reads cluster.json; a missing one gives an empty clusterFile.
func ReadFile(dir string) (*FileStore, error) {
	s := NewFile(dir)
	file, err := os.Open(s.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read cluster file: %w", err)
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, MaxFile))
	if err != nil {
		return nil, fmt.Errorf("read cluster file: %w", err)
	}
	if s.now, err = decodeClusterFile(data); err != nil {
		return nil, &FileError{s.Path, err}
	}
	return s, nil
}

func (s *FileStore) Get() ClusterFile {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

// Update changes the file; after a crash at any moment it is either the old one or the new one.
func (s *FileStore) Update(change func(*ClusterFile)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.now
	next.GossipKeys, next.Peers = slices.Clone(next.GossipKeys), slices.Clone(next.Peers)
	change(&next)
	next.Format = fileFormat
	if err := next.check(); err != nil {
		return fmt.Errorf("write cluster file: %w", err)
	}
	data, err := json.MarshalIndent(next, "", "  ")
	if err != nil {
		return fmt.Errorf("write cluster file: %w", err)
	}
	if err := atomicfile.Write(s.Path, mesh.Seal(append(data, '\n')), 0o600); err != nil {
		return fmt.Errorf("write cluster file: %w", err)
	}
	s.now = next
	return nil
}

// Without gives the peers but one.
func Without(peers []Peer, id string) []Peer {
	return slices.DeleteFunc(slices.Clone(peers), func(p Peer) bool { return p.ID == id })
}

// MeshAddresses gives those of some peers.
func MeshAddresses(peers []Peer) []string {
	all := make([]string, 0, len(peers))
	for _, p := range peers {
		all = append(all, p.Mesh)
	}
	return all
}
