package inputs

import (
	"context"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
)

// describe returns the record of a scanned tree. A new tree is measured against its predecessor.
func (s *Scans) describe(ctx context.Context, r trees.Result, dir string) fsm.TreeInfo {
	v := s.view()
	if known := v.Tree(r.ID.String()); known != nil {
		return known.TreeInfo
	}
	info := fsm.TreeInfo{
		ID: r.ID.String(), Kind: fsm.TreeKind(r.Kind), Owner: r.Owner, Lineage: r.Lineage, Path: dir, Bytes: uint64(r.Bytes), Files: uint64(r.Files),
	}
	var mark string
	if s.examine(ctx, r.Owner, dir, func() { mark = localdata.Mark(dir) }) == nil {
		info.Mark = mark
	}
	var base trees.ID
	if previous := newestOf(v, r.Header); previous != nil {
		base, _ = trees.ParseID(previous.ID) // the zero ID shares nothing
	}
	bytes, shared, err := s.cache.Footprint(r.ID, base)
	if err != nil {
		s.opts.Logger.InfoContext(ctx, "could not measure a tree; its disk usage is estimated", "tree", r.ID, "error", err)
		return info
	}
	info.DiskBytes = bytes
	info.SharedBytes = shared
	return info
}

// newestOf returns the newest registered tree of a lineage, or nil.
func newestOf(v fsm.View, h trees.Header) (newest *fsm.Tree) {
	for t := range v.Trees() {
		isOfLineage := t.Owner == h.Owner && t.Kind == fsm.TreeKind(h.Kind) && t.Lineage == h.Lineage
		if isOfLineage && (newest == nil || t.CreatedAt.After(newest.CreatedAt)) {
			newest = t
		}
	}
	return newest
}
