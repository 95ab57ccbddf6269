package runaccess

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
)

// CodeStore provides the unmasked snapshots of shipped code.
type CodeStore interface {
	// Snapshot returns the snapshot with a digest. If no node has it, the error wraps
	// fs.ErrNotExist.
	Snapshot(ctx context.Context, digest string) (*api.CodeSnapshot, error)
	// File returns the content of one file of a snapshot.
	File(ctx context.Context, digest, path string) (io.ReadCloser, error)
}

// shipped is what the gate needs to know of a snapshot. It never changes, apart from last.
type shipped struct {
	owner string
	// files has the paths of all files, and is true for credential files.
	files map[string]bool
	// sources has the base names of the source files, by which a run's copies of them are known.
	sources map[string]bool
	// secrets has the values of the credential files and the keys in the configs. A program may print
	// them without their names, or save them in a binary file.
	secrets []string
	last    atomic.Pointer[description]
}

// Limits of a shippedCache.
const (
	maxCachedFiles = 500_000
	maxConfigs     = 2000 // of a snapshot; more are data, such as annotations
	fetchTime      = 2 * time.Minute
)

// shippedCache reads each snapshot once. It is safe for concurrent use.
type shippedCache struct {
	store   CodeStore
	reading singleflight.Group

	mu       sync.Mutex
	byDigest map[string]*shipped
	files    int
}

// ofRun is get for the code of an experiment. It is empty if there is none, or if it was deleted
// with the files that it could have protected.
func (c *shippedCache) ofRun(v fsm.View, e *fsm.Experiment) (*shipped, error) {
	digest := v.Spec(e).Code
	if digest == "" || c.store == nil {
		return &shipped{}, nil
	}
	s, err := c.get(digest)
	switch {
	case err == nil:
		return s, nil
	case e.FilesDeleted != nil:
		return &shipped{}, nil
	}
	// The cause is only quoted, or a caller would take the run's own file for missing.
	return nil, fmt.Errorf("%w: %s", ErrNoCode, err.Error())
}

// get has a deadline of its own, because several requests may wait for a large snapshot.
func (c *shippedCache) get(digest string) (*shipped, error) {
	c.mu.Lock()
	s := c.byDigest[digest]
	c.mu.Unlock()
	if s != nil {
		return s, nil
	}
	read, err, _ := c.reading.Do(digest, func() (any, error) {
		ctx, cancel := context.WithTimeout(context.Background(), fetchTime)
		defer cancel()
		return c.read(ctx, digest)
	})
	if err != nil {
		return nil, err
	}
	s = read.(*shipped)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byDigest == nil || c.files > maxCachedFiles {
		c.byDigest = map[string]*shipped{}
		c.files = 0
	}
	c.byDigest[digest] = s
	c.files += len(s.files)
	return s, nil
}

func (c *shippedCache) read(ctx context.Context, digest string) (*shipped, error) {
	snapshot, err := c.store.Snapshot(ctx, digest)
	if err != nil {
		return nil, err
	}
	s := &shipped{owner: snapshot.Owner, files: map[string]bool{}, sources: map[string]bool{}}
	configs := 0
	for _, f := range snapshot.Files {
		s.files[f.Path] = f.Link == "" && credential.IsFile(f.Path)
		if cmdline.IsScript(f.Path) {
			s.sources[path.Base(f.Path)] = true
		}
		isConfig := cmdline.IsConfig(f.Path) || path.Ext(f.Path) == ".json"
		mayHaveKeys := credential.MayBeFile(f.Path) || (isConfig && configs < maxConfigs)
		if f.Size == 0 || (!s.files[f.Path] && (!mayHaveKeys || f.Size > credential.MostRead)) {
			continue
		}
		configs++
		text, err := c.content(ctx, digest, f)
		if err != nil {
			return nil, err
		}
		if credential.InFile(f.Path, text) {
			s.files[f.Path] = true
			s.secrets = append(s.secrets, credential.ValuesIn(f.Path, text)...)
		} else if isConfig {
			s.secrets = append(s.secrets, credential.KeysInConfig(text)...)
		}
	}
	return s, nil
}

// maxMasked is the size of the largest shipped file that is searched for secrets. Larger ones are
// data.
const maxMasked = 16 << 20

// content returns up to maxMasked bytes of a shipped file.
func (c *shippedCache) content(ctx context.Context, digest string, f api.CodeFile) ([]byte, error) {
	file, err := c.store.File(ctx, digest, f.Path)
	if err != nil {
		return nil, err
	}
	text := make([]byte, min(f.Size, maxMasked))
	_, err = io.ReadFull(file, text)
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, fmt.Errorf("read %s: %w", f.Path, err)
	}
	return text, nil
}
