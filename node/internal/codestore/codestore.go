// Package codestore receives the code that users submit, and stores it as snapshots in the archive.
package codestore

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
	"iter"
	"log/slog"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Store takes people's working trees. What is uploaded lies in dir, file by file under its SHA-256, until room is needed: so the next
// snapshot of the same tree only sends what has changed. A snapshot itself is a tree in the archive, with a list of its files in it.
type Store struct {
	Dir    string
	Trees  *archive.Archive
	View   func() fsm.View
	Budget *diskbudget.Budget
	Logger *slog.Logger

	// saving is held for reading while a snapshot is stored, and for writing while one is removed.
	saving sync.RWMutex

	mu       sync.Mutex
	taking   map[string]bool      // by SHA-256: two who send the same must not write into one file
	expected map[string]time.Time // by SHA-256, the files of snapshots that are being sent
	shipped  map[archive.Digest]lastUpload
}

// Limits of what uploads leave behind. What is younger than keepUpload may belong to a snapshot that is being sent.
const (
	roomForUploads = 4 << 30 // bytes
	keepUpload     = time.Hour
	partial        = ".part"
)

// Lacks implements api.Code.
func (c *Store) Lacks(ctx context.Context, s api.CodeSnapshot) ([]api.CodeGap, error) {
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the upload directory: %w", err)
	}
	c.expect(s)
	var gaps []api.CodeGap
	now, asked, missing := time.Now(), map[string]bool{}, int64(0)
	for _, f := range s.Files {
		if f.Link != "" || asked[f.SHA256] {
			continue
		}
		asked[f.SHA256] = true
		name := filepath.Join(c.Dir, f.SHA256)
		if info, err := os.Stat(name); err == nil && info.Size() == f.Size {
			if err := os.Chtimes(name, now, now); err == nil { // so that it stays until the snapshot is kept
				continue
			}
		}
		gap := api.CodeGap{SHA256: f.SHA256}
		if info, err := os.Stat(name + partial); err == nil && info.Size() <= f.Size {
			gap.Have = info.Size()
		}
		gaps, missing = append(gaps, gap), missing+f.Size-gap.Have
	}
	// Each file is written twice: as an upload, and into the archive.
	if lack := c.Budget.Claim(ctx, diskbudget.Upload, 2*missing); lack > 0 {
		return nil, api.NewError(http.StatusInsufficientStorage, message.New("storage.no_room_for_code", "missing", bytesize.Short(uint64(lack))), message.New("api.disks_full"))
	}
	return gaps, nil
}

// Take implements api.Code.
func (c *Store) Take(ctx context.Context, sum string, from int64, content io.Reader) error {
	if !c.begin(sum) {
		_, err := io.Copy(io.Discard, content) // somebody else sends it just now
		return err
	}
	defer c.end(sum)
	name := filepath.Join(c.Dir, sum)
	part, err := os.OpenFile(name+partial, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("receive code: %w", err)
	}
	defer part.Close()
	info, err := part.Stat()
	if err == nil && info.Size() < from {
		_, err = io.Copy(io.Discard, content) // what it goes on from is gone; the sender hears so when it asks again
		return err
	}
	if err == nil {
		err = part.Truncate(from)
	}
	hash := sha256.New()
	if err == nil {
		_, err = io.Copy(hash, part)
	}
	if err != nil {
		return fmt.Errorf("receive code: %w", err)
	}
	if _, err := io.Copy(io.MultiWriter(part, hash), content); err != nil {
		return fmt.Errorf("receive code: %w", err) // what has come is where the next try begins
	}
	if hex.EncodeToString(hash.Sum(nil)) != sum {
		return errors.Join(fmt.Errorf("receive code: %w", runs.ErrChanged), os.Remove(part.Name()))
	}
	if err := os.Rename(part.Name(), name); err != nil {
		return fmt.Errorf("receive code: %w", err)
	}
	return ctx.Err()
}

func (c *Store) begin(sum string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.taking == nil {
		c.taking = map[string]bool{}
	}
	if c.taking[sum] {
		return false
	}
	c.taking[sum] = true
	return true
}

func (c *Store) end(sum string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.taking, sum)
}

// Keep implements api.Code.
func (c *Store) Keep(ctx context.Context, s api.CodeSnapshot) (string, error) {
	list, err := json.Marshal(s)
	if err != nil {
		return "", fmt.Errorf("store code: %w", err)
	}
	digest, err := c.save(ctx, s, list)
	if err != nil {
		return "", fmt.Errorf("store code: %w", err)
	}
	// Whoever has heard that it is kept may submit with it, and this machine may die.
	if err := c.Trees.Spread(ctx, digest); err != nil {
		if ctx.Err() != nil {
			return "", fmt.Errorf("store code: %w", err)
		}
		c.Logger.WarnContext(ctx, "code snapshot is stored only on this machine", "digest", digest, "error", err)
	}
	c.tidy(ctx)
	return digest.String(), nil
}

// tree gives the files of a snapshot, its list last. Links that lead out are in the list only.
func (c *Store) tree(s api.CodeSnapshot, list []byte) iter.Seq2[archive.TreeFile, error] {
	return func(yield func(archive.TreeFile, error) bool) {
		for _, f := range s.Files {
			if f.Path == codepath.List || f.Link != "" && codepath.LeadsOut(f.Path, f.Link) {
				continue
			}
			if !c.yield(s, f, yield) {
				return
			}
		}
		yield(archive.TreeFile{Path: codepath.List, Mode: 0o644, Content: bytes.NewReader(list)}, nil)
	}
}

func (c *Store) yield(s api.CodeSnapshot, f api.CodeFile, yield func(archive.TreeFile, error) bool) bool {
	if f.Link != "" {
		return yield(archive.TreeFile{Path: f.Path, Mode: 0o777, Link: f.Link}, nil)
	}
	content, err := os.Open(filepath.Join(c.Dir, f.SHA256))
	if err != nil {
		return yield(archive.TreeFile{}, fmt.Errorf("read uploaded file: %w", err))
	}
	defer content.Close()
	mode := fs.FileMode(0o644)
	if f.Executable {
		mode = 0o755
	}
	hash := sha256.New()
	if !yield(archive.TreeFile{Path: f.Path, Mode: mode, Content: io.TeeReader(content, hash)}, nil) {
		return false
	}
	if hex.EncodeToString(hash.Sum(nil)) == f.SHA256 {
		return true
	}
	// Uploads are not synced, so a power cut can leave the name and size without the content. It
	// has probably hit others too: without them, the next submission uploads everything.
	for _, other := range s.Files {
		if other.Link == "" {
			_ = os.Remove(filepath.Join(c.Dir, other.SHA256)) // one that stays is checked again
		}
	}
	return yield(archive.TreeFile{}, fmt.Errorf("the upload of %s was damaged on this machine's disk; submit again", f.Path))
}

// tidy deletes the oldest uploads while they exceed their limit or their budget.
func (c *Store) tidy(ctx context.Context) {
	entries, err := os.ReadDir(c.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var infos []fs.FileInfo
	used := int64(0)
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			infos = append(infos, info)
			used += max(info.Size(), fsm.DiskBlock)
		}
	}
	room := min(roomForUploads-used, c.Budget.Room(diskbudget.Spare))
	slices.SortFunc(infos, func(a, b fs.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	for _, info := range infos {
		if room >= 0 || time.Since(info.ModTime()) < keepUpload {
			break
		}
		if rerr := os.Remove(filepath.Join(c.Dir, info.Name())); rerr == nil {
			room += max(info.Size(), fsm.DiskBlock)
		} else {
			err = errors.Join(err, rerr)
		}
	}
	if err != nil {
		c.Logger.WarnContext(ctx, "could not clean up uploaded code", "error", err)
	}
}

// Snapshot implements api.Code.
func (c *Store) Snapshot(ctx context.Context, digest string) (*api.CodeSnapshot, error) {
	list, err := c.File(ctx, digest, codepath.List)
	if err != nil {
		return nil, err
	}
	defer list.Close()
	var s api.CodeSnapshot
	if err := json.NewDecoder(list).Decode(&s); err != nil {
		return nil, fmt.Errorf("read the file list of code snapshot %s: %w", digest, err)
	}
	return &s, nil
}

// File implements api.Code.
func (c *Store) File(ctx context.Context, digest, name string) (io.ReadCloser, error) {
	d, err := archive.ParseDigest(digest)
	if err != nil {
		return nil, fmt.Errorf("open code %.80q: %w: %w", digest, fs.ErrNotExist, err)
	}
	f, err := c.Trees.OpenTree(ctx, d, path.Clean(name))
	if err != nil {
		return nil, fmt.Errorf("open %s of code %s: %w", name, digest, err)
	}
	return f, nil
}

// Unpack implements worker.Code.
func (c *Store) Unpack(ctx context.Context, digest, dir string) error {
	d, err := archive.ParseDigest(strings.TrimSpace(digest))
	if err != nil {
		return fmt.Errorf("unpack code: %w", err)
	}
	return c.Trees.Unpack(ctx, d, dir)
}
