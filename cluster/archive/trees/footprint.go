package trees

import (
	"errors"

	"github.com/deveronica/cvlab/fsm"
)

// Footprint returns the disk space that a copy of a tree occupies, and the part of it that is
// unchanged since base. It reads only manifests. Nothing is shared with a base that is not here.
func (c *Cache) Footprint(id, base ID) (bytes, shared uint64, err error) {
	f, err := c.Manifest(id)
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	now, _, err := newDecoder(f)
	if err != nil {
		return 0, 0, err
	}
	before := &decoder{done: true}
	g, err := c.Manifest(base)
	if err == nil {
		defer g.Close()
		before, _, err = newDecoder(g)
	}
	if err != nil && !errors.Is(err, ErrNotFound) {
		return 0, 0, err
	}

	var all, added fsm.Occupancy
	var e, old entry
	for more := before.next(&old); now.next(&e); {
		for more && comparePaths(old.path, e.path) < 0 {
			more = before.next(&old)
		}
		if e.typ == typeLink || e.linkDistance > 0 {
			continue
		}
		room := uint64(max(e.room(), min(e.size, 1))) // a total of zero would mean unknown
		all.Add(room)
		if !more || e.typ == typeDir || !e.equal(&old) || e.copyMode() != old.copyMode() { // copies share no directories
			added.Add(room)
		}
	}
	return all.Bytes(), all.Bytes() - added.Bytes(), errors.Join(now.err, before.err)
}
