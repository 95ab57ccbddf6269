package transfer

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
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
	if job.Base != nil {
		added, removed := job.Snapshot.Since(job.Base)
		err := s.put(peer.Request{Ask: peer.AskAmend, Snapshots: []snapshot.ID{job.Base.ID()}, Removed: removed}, added)
		if !errors.Is(err, fs.ErrNotExist) {
			return unread, err
		}
	}
	return unread, s.put(peer.Request{Ask: peer.AskCommit}, job.Snapshot)
}

func (s *Sender) put(q peer.Request, snap *snapshot.Snapshot) error {
	data, err := snap.Encode()
	if err == nil {
		_, err = s.Link.Ask(q, data)
	}
	return err
}
