package transfer

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Snapshot sends some content and then the snapshot that lists it. Both are durable on the other
// machine when it returns. It also returns the contents that it could not read.
func (s *Sender) Snapshot(ctx context.Context, from Source, job plan.Send) (unread map[store.Content]bool, err error) {
	begun, err := s.Link.Ask(peer.Request{Ask: peer.AskBegin, Run: job.Snapshot.Run})
	if err == nil && job.Snapshot.Ended && !begun.NoTails && len(job.Contents) > 0 {
		s.Link.Patience = time.Hour // a log may be very long
		_, err = s.Link.Ask(peer.Request{Ask: peer.AskSettle})
		s.Link.Patience = 0
	}
	if err == nil {
		unread, err = s.Contents(ctx, from, job.Contents)
	}
	if err != nil {
		return unread, err
	}
	if job.To.Old {
		for _, c := range job.Contents {
			if !unread[c] {
				job.To.Holds[c] |= plan.Packed
			}
		}
		return unread, s.commitOld(job.Snapshot.With(), job.To)
	}
	if job.Base != nil {
		added, removed := job.Snapshot.Since(job.Base)
		err := s.put(peer.Request{Ask: peer.AskAmend, Snapshots: []snapshot.ID{job.Base.ID()}, Removed: removed}, added)
		if !errors.Is(err, fs.ErrInvalid) && !errors.Is(err, fs.ErrNotExist) {
			return unread, err
		}
	}
	return unread, s.commit(peer.AskCommit, job.Snapshot)
}

func (s *Sender) commit(ask string, snap *snapshot.Snapshot) error {
	return s.put(peer.Request{Ask: ask}, snap)
}

func (s *Sender) put(q peer.Request, snap *snapshot.Snapshot) error {
	data, err := snap.Encode()
	if err == nil {
		_, err = s.Link.Ask(q, data)
	}
	return err
}

// commitOld stores a snapshot on a binary before state version 18. That has one record of a run's
// files, which also lists the published checkpoint, and since version 17 a whole quiet snapshot.
func (s *Sender) commitOld(snap *snapshot.Snapshot, to *plan.Machine) error {
	whole := true
	for i, e := range snap.Entries {
		snap.Entries[i].Dropped = e.Content.Size > 0 && to.Holds[e.Content]&plan.Packed == 0
		whole = whole && !snap.Entries[i].Dropped
	}
	if snap.Ended {
		return s.commit(peer.AskCommit, snap)
	}
	if snap.Label() == snapshot.Quiet && whole {
		if err := s.commit(peer.AskKeepPoint, snap); err != nil && !errors.Is(err, fs.ErrInvalid) {
			return err
		}
	}
	theirs, err := s.Link.Snapshot(peer.Request{Ask: peer.AskRecord, Run: snap.Run})
	if errors.Is(err, fs.ErrNotExist) {
		theirs = &snapshot.Snapshot{Run: snap.Run}
		err = nil
	}
	published := snap.Label() == snapshot.Published
	if err != nil || theirs.Ended || (published && !whole) {
		return err
	}
	theirs.Entries = slices.DeleteFunc(theirs.Entries, func(e store.Entry) bool { return strings.HasPrefix(e.Path, runs.Records+"/") == published })
	theirs.Rev = max(theirs.Rev, snap.Rev)
	if !published {
		theirs.Shape = snap.Shape
	}
	return s.commit(peer.AskCommit, theirs.With(slices.DeleteFunc(snap.Entries, func(e store.Entry) bool { return e.Dropped })...))
}
