package publish

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// Manifest lists what a checkpoint consists of. It holds nothing else, so that the same files give the same digest.
type Manifest struct {
	Version    int    `json:"version"`
	Experiment uint64 `json:"experiment"`
	Attempt    int    `json:"attempt"`
	// Path is the file or directory below the run directory, with slashes.
	Path string `json:"path"`
	// Files are sorted by path.
	Files []ManifestFile `json:"files"`
}

// ManifestFile is one file of a checkpoint.
type ManifestFile struct {
	Path   string `json:"path"` // below the run directory
	Size   uint64 `json:"size"`
	SHA256 string `json:"sha256,omitempty"` // hex; in manifests of version 1
	// Digest and List say how the archive names the content; in manifests of version 2.
	Digest store.Digest `json:"digest,omitzero"`
	List   bool         `json:"list,omitempty"`
}

// Summed says what is left to say of a file whose content has gone through it.
type Summed func(ctx context.Context, from io.Reader) (ManifestFile, error)

// SumSHA256 gives the form of version 1, as stored by earlier releases.
func SumSHA256(_ context.Context, from io.Reader) (ManifestFile, error) {
	hash := sha256.New()
	n, err := io.CopyBuffer(hash, from, make([]byte, 1<<20))
	return ManifestFile{Size: uint64(n), SHA256: hex.EncodeToString(hash.Sum(nil))}, err
}

// Limits of a checkpoint.
const (
	// MaxCheckpointFiles is far above what a sharded checkpoint of a large model has (a few thousand); its manifest is some MB.
	MaxCheckpointFiles = 20_000
	// MaxManifest is the size of a manifest in bytes.
	MaxManifest = 16 << 20
)

// ErrDamaged is wrapped by errors about a checkpoint that is not what was published, or not there any more.
var ErrDamaged = errors.New("the checkpoint differs from the published version")

// Size is the sum over all files in bytes.
func (m Manifest) Size() uint64 {
	var n uint64
	for _, f := range m.Files {
		n += f.Size
	}
	return n
}

// Encode gives the bytes of a manifest and the digest that is published.
func (m Manifest) Encode() (data []byte, digest string, err error) {
	m.Version = 1
	if len(m.Files) > 0 && m.Files[0].SHA256 == "" {
		m.Version = 2
	}
	if err := m.validate(); err != nil {
		return nil, "", fmt.Errorf("encode the manifest: %w", err)
	}
	if data, err = json.Marshal(m); err != nil {
		return nil, "", fmt.Errorf("encode the manifest: %w", err)
	}
	if len(data) > MaxManifest {
		return nil, "", fmt.Errorf("encode the manifest: %d bytes, the limit is %d", len(data), MaxManifest)
	}
	sum := sha256.Sum256(data)
	return data, hex.EncodeToString(sum[:]), nil
}

// DecodeManifest reads the manifest of a published checkpoint and holds it against what was published. Errors wrap ErrDamaged.
func DecodeManifest(data []byte, k fsm.Checkpoint) (Manifest, error) {
	var m Manifest
	sum := sha256.Sum256(data)
	if hex.EncodeToString(sum[:]) != k.Digest {
		return m, fmt.Errorf("read the manifest: %w: digest mismatch", ErrDamaged)
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&m); err != nil {
		return m, fmt.Errorf("read the manifest: %w: %w", ErrDamaged, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return m, fmt.Errorf("read the manifest: %w: unexpected trailing data", ErrDamaged)
	}
	if err := m.validate(); err != nil {
		return m, fmt.Errorf("read the manifest: %w: %w", ErrDamaged, err)
	}
	if m.Path != k.Path || m.Experiment != k.Experiment || m.Attempt != k.Attempt || len(m.Files) != k.Files || m.Size() != k.Size {
		return m, fmt.Errorf("read the manifest: %w: it belongs to another checkpoint", ErrDamaged)
	}
	return m, nil
}

func (m Manifest) validate() error {
	switch {
	case m.Version != 1 && m.Version != 2:
		return fmt.Errorf("unsupported version %d, want 1 or 2", m.Version)
	case !ValidCheckpoint(m.Path):
		return fmt.Errorf("%q is not a path inside the run directory", m.Path)
	case len(m.Files) == 0 || len(m.Files) > MaxCheckpointFiles:
		return fmt.Errorf("%d files, want 1 to %d", len(m.Files), MaxCheckpointFiles)
	}
	total := uint64(0)
	for i, f := range m.Files {
		switch {
		case !f.summed(m.Version):
			return fmt.Errorf("%q has no digest of version %d", f.Path, m.Version)
		case !validPath(f.Path) || !subpath.Within(f.Path, m.Path):
			return fmt.Errorf("%q is not inside %q", f.Path, m.Path)
		case i > 0 && m.Files[i-1].Path >= f.Path:
			return fmt.Errorf("%q is out of order", f.Path)
		case total+f.Size < total:
			return errors.New("its file sizes are out of range")
		}
		total += f.Size
	}
	return nil
}

// summed says whether a file has the digest of a version, and no other.
func (f ManifestFile) summed(version int) bool {
	if version == 2 {
		return f.SHA256 == "" && f.Digest.IsZero() == (f.Size == 0)
	}
	sum, err := hex.DecodeString(f.SHA256)
	return err == nil && len(sum) == sha256.Size && f.Digest.IsZero()
}

// ValidCheckpoint says whether a path may be that of a published checkpoint.
func ValidCheckpoint(path string) bool { return validPath(path) && len(path) <= fsm.MaxCheckpointPath }

// validPath says whether a path names something below a directory, in the one way it can be written.
func validPath(path string) bool {
	return fs.ValidPath(path) && path != "." && !strings.ContainsRune(path, 0) && !strings.ContainsRune(path, '\ufffd')
}

// SumContent returns the form of version 2, from which copies are made without hashing again.
func SumContent(ctx context.Context, s *store.Store, from io.Reader) (ManifestFile, error) {
	pins := s.Pin()
	defer pins.Release()
	c, err := s.Name(ctx, from, pins)
	return ManifestFile{Size: uint64(c.Size), Digest: c.Digest, List: c.List}, err
}
