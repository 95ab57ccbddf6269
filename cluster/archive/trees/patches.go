package trees

import (
	"context"
	"crypto/rand"
	"encoding/gob"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

// This file caches the patches of views. They are not synced, so each boot has its own directory.

const (
	viewFile = "view" // beside the patches of its parts
	// patchGrace covers a node's stop and start, during which runs continue without leases.
	patchGrace = 10 * time.Minute
	// patchLife is how long an unused patch is kept, unless it is superseded.
	patchLife = 7 * 24 * time.Hour
)

// patch is the state of one view's directory. It is guarded by Cache.mu.
type patch struct {
	leases     int
	lastUsed   time.Time
	inherited  bool // from an earlier process, so any lease without a view may have it mounted
	superseded bool
	building   turn // not guarded
}

func (c *Cache) viewsOf(t *tree) string { return filepath.Join(t.dir, viewsDir, "boot-"+c.boot) }

func (c *Cache) loadPatches(t *tree) {
	boots, _ := os.ReadDir(t.path(viewsDir)) // most trees have none
	for _, boot := range boots {
		if dir := filepath.Join(t.dir, viewsDir, boot.Name()); dir != c.viewsOf(t) {
			_ = c.moveToTrash(dir) // the next start tries again
		}
	}
	entries, _ := os.ReadDir(c.viewsOf(t))
	for _, e := range entries {
		if e.IsDir() {
			t.patches[e.Name()] = &patch{lastUsed: time.Now(), inherited: true, building: newTurn()}
		}
	}
}

// patched returns the parts of a view, and builds their patches unless they exist.
func (l *Lease) patched(ctx context.Context, b *builder, progress func()) (*View, error) {
	s := b.survey
	o := b.options
	// The conversion of a node to a service moves its files, and changes their owner.
	name := fmt.Sprintf("%.32s-%.16s", s.digest, store.Sum(fmt.Appendln(nil, s.uid, b.owner, o.UID, o.GID, os.Geteuid(), l.cache.dir)))
	p, err := l.usePatch(name)
	if err != nil {
		return nil, err
	}
	l.cache.expirePatches(b.tree, 0)
	if !s.differs && s.uid == b.owner {
		return &View{Parts: []Part{newPart(&b.tree.root, s.dir)}}, nil
	}
	// Each patch has its own turn, so that building one member's delays no other's start.
	if b.copier.progress, err = p.building.take(ctx, progress); err != nil {
		return nil, err
	}
	defer p.building.end()
	dir := filepath.Join(l.cache.viewsOf(b.tree), name)
	if !fsutil.Lexists(dir) {
		if err := b.build(ctx, dir); err != nil {
			return nil, err
		}
		l.cache.resized(b.tree)
	}
	f, err := os.Open(filepath.Join(dir, viewFile))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	v := new(View)
	in := gob.NewDecoder(f)
	if err := errors.Join(in.Decode(&v.Parts), in.Decode(&v.Linked)); err != nil {
		return nil, fmt.Errorf("read %s: %w", f.Name(), err)
	}
	for i, p := range v.Parts {
		if p.Patch != "" {
			v.Parts[i].Patch = filepath.Join(dir, p.Patch)
		}
	}
	return v, nil
}

// usePatch protects a patch until Release, and supersedes those of other surveys.
func (l *Lease) usePatch(name string) (*patch, error) {
	l.cache.mu.Lock()
	defer l.cache.mu.Unlock()
	t := l.tree
	if t == nil {
		return nil, errReleased
	}
	if t.patches[name] == nil {
		t.patches[name] = &patch{building: newTurn()}
	}
	survey, _, _ := strings.Cut(name, "-")
	for other, p := range t.patches {
		p.superseded = !strings.HasPrefix(other, survey)
	}
	if l.patches == nil {
		t.viewers++
	}
	t.patches[name].leases++
	l.patches = append(l.patches, t.patches[name])
	return t.patches[name], nil
}

// releasePatches requires Cache.mu.
func (l *Lease) releasePatches(t *tree) {
	for _, p := range t.patches {
		if p.inherited && l.patches == nil {
			p.lastUsed = time.Now()
		}
	}
	for _, p := range l.patches {
		p.leases--
		p.lastUsed = time.Now()
	}
	if l.patches != nil {
		t.viewers--
	}
}

// supersedePatches requires Cache.mu.
func (t *tree) supersedePatches() {
	for _, p := range t.patches {
		p.superseded = true
	}
}

// expirePatches moves unused patches to the trash: old ones, and after grace the superseded ones.
func (c *Cache) expirePatches(t *tree, grace time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, p := range t.patches {
		idle := time.Since(p.lastUsed)
		inUse := p.leases > 0 || (p.inherited && (t.leases > t.viewers || idle < patchGrace))
		if inUse || idle < grace || (!p.superseded && idle < patchLife) {
			continue
		}
		err := os.Rename(filepath.Join(c.viewsOf(t), name), filepath.Join(c.dir, trashDir, rand.Text()))
		if err == nil {
			t.space.forget()
		}
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			delete(t.patches, name)
		}
	}
}
