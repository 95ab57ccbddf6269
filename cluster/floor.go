package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// floor brings the state of an earlier release to fsm.Floor. Each step can be repeated after a crash.
type floor struct {
	dir      string
	at       func(step string)
	versions *stateVersions
	gossip   *membership.Gossip
	reached  chan struct{}
	open     func() // closes reached, once
}

func newFloor(o Options, versions *stateVersions, gossip *membership.Gossip) *floor {
	reached := make(chan struct{})
	return &floor{
		dir: consensus.Dir(o.Dir), at: o.At, versions: versions, gossip: gossip,
		reached: reached, open: sync.OnceFunc(func() { close(reached) }),
	}
}

// AtFloor returns a channel that is closed once the node may work. That is at once, unless its log
// is from a release before fsm.Floor.
func (m *Member) AtFloor() <-chan struct{} { return m.floor.reached }

func (f *floor) isBelow() bool { return f.versions.state.View().Version() < fsm.Floor }

// watch waits for the floor. It stops the member if it meets an older binary, because a leader that
// does not plan would halt the machines that are still at work.
func (f *floor) watch(ctx context.Context) error {
	for {
		changed := f.versions.state.Changed()
		news := f.gossip.News()
		if !f.isBelow() {
			f.open()
			return nil
		}
		if err := f.refuseOlder(); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-news:
		case <-ctx.Done():
			return nil
		}
	}
}

// refuseOlder returns an error if a member is running a binary that cannot reach the floor.
func (f *floor) refuseOlder() error {
	var older []string
	for _, m := range f.versions.diagnosis.Members() {
		if seen, _ := f.gossip.Member(m.ID); m.Registered && seen.Alive && m.Newest < fsm.Floor {
			older = append(older, m.Name)
		}
	}
	if len(older) > 0 {
		return message.Err("cluster.version_needs_stop", "nodes", older)
	}
	return nil
}

// raise saves a backup and commits the raise. Only the leader calls it.
func (f *floor) raise(ctx context.Context) error {
	if !f.isBelow() {
		return nil
	}
	v := f.versions
	// Gossip needs a moment to find a member that still runs an older binary.
	isUnheard := func(m MemberStatus) bool { return m.Role != RoleNone && m.Alive == Unknown }
	if slices.ContainsFunc(v.diagnosis.Members(), isUnheard) && backoff.Sleep(ctx, v.tuning.RPC) != nil {
		return nil
	}
	if err := f.refuseOlder(); err != nil {
		return err
	}
	if err := f.backUp(); err != nil {
		return fmt.Errorf("back up the state before its upgrade: %w; fix that, and start cvlab again", err)
	}
	if f.at != nil {
		f.at(StepBackedUp)
	}
	for {
		err := v.raise(ctx, v.id, rand.Text(), fsm.Floor)
		if err == nil || !f.isBelow() {
			return nil
		}
		v.log.Warn("could not raise the state version; retrying", "version", fsm.Floor, "error", err)
		if backoff.Sleep(ctx, v.tuning.Heartbeat) != nil {
			return nil
		}
	}
}

// backUp writes the state beside the log, in the form that its own release can restore.
func (f *floor) backUp() error {
	view := f.versions.state.View()
	var backup bytes.Buffer
	if err := view.Write(&backup); err != nil {
		return err
	}
	file := filepath.Join(f.dir, fmt.Sprintf("version-%d.backup", view.Version()))
	if err := atomicfile.Write(file, backup.Bytes(), 0o600); err != nil {
		return err
	}
	f.versions.log.Info("saved a backup before upgrading the state", "file", file)
	return nil
}
