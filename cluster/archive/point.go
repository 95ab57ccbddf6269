package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Files in the catalog's directory of a run. A restore point has the format of a record.
const (
	recordFile = "record"
	pointFile  = "point"
)

// previousPrefix starts the entries of an ended run that replace its torn files.
const previousPrefix = runs.Records + "/previous/"

// shape is what a run directory contains besides files.
type shape struct {
	Links map[string]string  `json:"links,omitempty"` // targets as the job wrote them
	Dirs  map[string]dirInfo `json:"dirs,omitempty"`
}

type dirInfo struct {
	Mode     fs.FileMode `json:"mode"`
	Modified int64       `json:"modified"` // in nanoseconds
}

// verdict describes how the final directory of a run differs from a consistent state.
type verdict struct {
	// Back lists the files that are replaced by their entry under previousPrefix, or else left out.
	Back []string `json:"back,omitempty"`
	// Reverted lists those of them whose replacement is an older version.
	Reverted []string `json:"reverted,omitempty"`
	// Cut has the sizes of the logs that end in a partial line, without that line.
	Cut map[string]int64 `json:"cut,omitempty"`
	// Shape replaces the shape of the directory if a save was undone.
	Shape *shape `json:"shape,omitempty"`
	// NoPoint is set if files were left out whose previous versions are unknown.
	NoPoint bool `json:"no_point,omitempty"`
}

// readPoint returns the restore point of a run. After a run of this machine has ended, it has the
// verdict and only the entries under previousPrefix.
func (c *catalog) readPoint(run runs.Ref) (*record, error) {
	data, err := os.ReadFile(filepath.Join(c.runDir(run), pointFile))
	if err != nil {
		return nil, fmt.Errorf("read the restore point of attempt %s: %w", run.Token, err)
	}
	r, err := decodeRecord(data)
	if err != nil || keyOf(r.Run) != keyOf(run) {
		c.logger.Warn("removed a damaged restore point", "token", run.Token, "error", err)
		return nil, errors.Join(fs.ErrNotExist, c.dropPoint(run))
	}
	return r, nil
}

// writePoint replaces the restore point of a run, durably and after its chunks.
func (c *catalog) writePoint(r, old *record) error {
	if err := c.writeAs(pointFile, r, true); err != nil {
		return err
	}
	if old != nil {
		for _, was := range old.entries {
			if e, _ := r.entry(was.Path); e.Content != was.Content && !grows(was.Path) {
				c.garbage.Add(was.Content.Size)
			}
		}
	}
	return nil
}

func (c *catalog) dropPoint(run runs.Ref) error {
	if err := os.Remove(filepath.Join(c.runDir(run), pointFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove a restore point: %w", err)
	}
	return nil
}

// keepPoint stores a restore point that another machine has sent, if all its chunks are here.
func (s *session) keepPoint(data []byte) error {
	r, err := decodeRecord(data)
	if err != nil {
		return err
	}
	c := s.srv.catalog
	switch {
	case keyOf(r.Run) != keyOf(s.taken):
		return fmt.Errorf("%w: the restore point belongs to another run", fs.ErrInvalid)
	case s.srv.topo.deleted(r.Run):
		return errDeleted
	}
	old, err := c.readPoint(r.Run)
	if err != nil {
		old = &record{}
	}
	if old.Rev > r.Rev && s.link.node != r.Run.Node {
		return nil
	}
	for _, e := range r.entries {
		if was, ok := old.entry(e.Path); ok && was.Content == e.Content {
			continue
		}
		if err := whole(s.srv.store, e.Content, s.pins); err != nil {
			return fmt.Errorf("store %s: %w", e.Path, err)
		}
	}
	return c.writePoint(r, old)
}

// checkPoint removes the copy of a restore point whose chunks are not all here, so that it is sent
// again.
func (c *catalog) checkPoint(run runs.Ref) error {
	r, err := c.readPoint(run)
	if err != nil {
		return nil // there is none
	}
	pins := c.store.Pin()
	defer pins.Release()
	if slices.ContainsFunc(r.entries, func(e store.Entry) bool { return whole(c.store, e.Content, pins) != nil }) {
		return c.dropPoint(run)
	}
	return nil
}

// bringPoint sends the newest restore point of an active run to a keeper. It repeats the offer from
// time to time, because the keeper may have lost its disk.
func (rp *replicator) bringPoint(ctx context.Context, o *ownRun, node string) error {
	r := o.point.Load()
	o.mu.Lock()
	sent := o.pointSent[node]
	o.mu.Unlock()
	if r == nil || (sent.rev == r.Rev || sent.rev == 0) && time.Now().Before(sent.again) {
		return nil
	}
	err := rp.transport.send(ctx, node, func(s *sender) error {
		if _, err := s.link.ask(question{Ask: askBegin, Run: o.run}); err != nil {
			return err
		}
		return s.point(ctx, r)
	})
	sent = pointSent{r.Rev, time.Now().Add(rp.patience / 30)}
	switch {
	case errors.Is(err, errFull):
		sent.rev = 0
	case err != nil:
		sent = pointSent{0, time.Now().Add(retryAfter)}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.pointSent[node] = sent
	return err
}

// pointSent is the restore point that a keeper has, or 0 after an error.
type pointSent struct {
	rev   int64
	again time.Time
}

// point sends a restore point from this machine's store, within a transfer that has begun. It does
// nothing if the other machine's binary has no restore points.
func (s *sender) point(ctx context.Context, r *record) error {
	theirs := &record{}
	data, err := s.link.askData(question{Ask: askPoint, Run: r.Run}, frameData)
	if err == nil {
		theirs, err = decodeRecord(data)
	}
	switch {
	case errors.Is(err, fs.ErrInvalid), err == nil && theirs.Rev == r.Rev:
		return nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	}
	var changed []store.Content
	for _, e := range r.entries {
		if was, _ := theirs.entry(e.Path); was.Content != e.Content {
			changed = append(changed, e.Content)
		}
	}
	if err := s.storedAll(ctx, changed); err != nil {
		return err
	}
	if data, err = r.encode(); err != nil {
		return err
	}
	_, err = s.link.ask(question{Ask: askKeepPoint}, data)
	return err
}

// storedAll is like stored for many files. Small files share their round trips.
func (s *sender) storedAll(ctx context.Context, contents []store.Content) error {
	var small []Digest
	for _, c := range contents { // pinned first: a newer restore point may replace them meanwhile
		if err := whole(s.store, c, s.pins); err != nil {
			return err
		}
	}
	for _, c := range contents {
		if c.List {
			if err := s.stored(ctx, c); err != nil {
				return err
			}
		} else if c.Size > 0 {
			small = append(small, c.Digest)
		}
	}
	for digests := range slices.Chunk(small, batch) {
		if err := s.ask(digests); err != nil {
			return err
		}
		lacks, err := s.lacks(len(digests))
		if err != nil {
			return err
		}
		for i, d := range digests {
			if !lacks[i] {
				continue
			}
			c, err := s.store.Checked(d)
			if err == nil {
				err = s.send(ctx, []store.Chunk{c})
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// contentOf returns the entries of the wished files that a restore point has, so that copying need
// not hash them again. r may be nil.
func (r *record) contentOf(list []wish) (known []store.Entry) {
	if r == nil {
		return nil
	}
	for _, w := range list {
		if e, ok := r.entry(w.path); ok && e.Stamp == w.mark() && e.Content.Size == w.id.size {
			e.Stamp = w.stamp
			known = append(known, e)
		}
	}
	return known
}

// bringVerdict sends the versions that replace the torn files of an ended run, and adds them to the
// keeper's record. Without a verdict, the keeper retains its restore point.
func (rp *replicator) bringVerdict(ctx context.Context, s *sender, t *tree, theirs *record) error {
	judged, err := rp.verdicts.of(ctx, theirs.Run, t)
	if err != nil {
		return context.Cause(ctx)
	}
	var contents []store.Content
	for _, e := range judged.entries {
		if whole(s.store, e.Content, s.pins) != nil {
			return nil
		}
		contents = append(contents, e.Content)
	}
	if err := s.storedAll(ctx, contents); err != nil {
		return err
	}
	theirs.Verdict = judged.Verdict
	theirs.put(judged.entries...)
	return nil
}

// hash returns an even number that changes with the links, in any order.
func (s shape) hash() (h uint64) {
	for name, target := range s.Links {
		h += hashText([]byte(name + "\x00" + target))
	}
	return h << 1
}
