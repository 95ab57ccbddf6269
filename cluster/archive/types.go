package archive

import (
	"context"
	"io"
	"io/fs"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/capture"
	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/code"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/progress"
	"github.com/deveronica/cvlab/cluster/archive/internal/publish"
	"github.com/deveronica/cvlab/cluster/archive/internal/restore"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// Types of the internal packages that callers need. They are documented there.
type (
	Cluster        = peer.Cluster
	Peer           = peer.Peer
	Outcome        = peer.Outcome
	Digest         = store.Digest
	Exposed        = catalog.Exposed
	TreeFile       = code.TreeFile
	Job            = capture.Job
	JobState       = capture.State
	Restored       = restore.Result
	Publisher      = publish.Publisher
	Manifest       = publish.Manifest
	ManifestFile   = publish.ManifestFile
	RunDir         = rundir.Dir
	Stamp          = rundir.Stamp
	ProgressWriter = progress.Writer
)

// Constants of the internal packages.
const (
	Protocol           = peer.Protocol
	MaxCheckpointFiles = publish.MaxCheckpointFiles

	JobLost      = capture.Lost
	JobRunning   = capture.Running
	JobSucceeded = capture.Succeeded
	JobFailed    = capture.Failed
	JobKilled    = capture.Killed
)

// Errors of the internal packages.
var (
	ErrWrite    = restore.ErrWrite
	ErrDamaged  = publish.ErrDamaged
	ErrTooLarge = code.ErrTooLarge
)

// ParseDigest parses the text of a Digest.
func ParseDigest(text string) (Digest, error) { return store.ParseDigest(text) }

// OpenRunDir opens the directory of an attempt without following links. Close it.
func OpenRunDir(runsDir string, run runs.Ref) (*RunDir, error) { return rundir.Open(runsDir, run) }

// StampOf returns the stamp of the file that info describes.
func StampOf(info fs.FileInfo) Stamp { return rundir.StampOf(info) }

// ValidCheckpoint reports whether a path may be that of a published checkpoint.
func ValidCheckpoint(path string) bool { return publish.ValidCheckpoint(path) }

// DecodeManifest parses the manifest of a published checkpoint and verifies it.
func DecodeManifest(data []byte, k fsm.Checkpoint) (Manifest, error) {
	return publish.DecodeManifest(data, k)
}

// SumSHA256 is the Publisher.Sum of a worker without an archive.
func SumSHA256(ctx context.Context, from io.Reader) (ManifestFile, error) {
	return publish.SumSHA256(ctx, from)
}

// WithProgress returns a context through which transfers report to f how long the next report may
// take.
func WithProgress(ctx context.Context, f func(quiet time.Duration)) context.Context {
	return progress.With(ctx, f)
}

// Progress reports to the context's observer, if any, that a transfer has advanced.
func Progress(ctx context.Context, quiet time.Duration) { progress.Report(ctx, quiet) }

// ReadingTime returns an upper bound on the time to read that many bytes.
func ReadingTime(bytes int64) time.Duration { return progress.ReadingTime(bytes) }
