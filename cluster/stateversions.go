package cluster

import (
	"context"
	"crypto/rand"
	"log/slog"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// behind returns the names of the members that hold back a state version: old are those that do not
// support it, and silent are those whose support is unknown because they do not respond.
func behind(members []MemberStatus, version int) (old, silent []string) {
	for _, m := range members {
		switch {
		case !m.Registered:
		case m.Newest > 0 && m.Newest < version:
			old = append(old, m.Name)
		case m.Newest == 0 || m.Alive != Alive || m.Stuck:
			silent = append(silent, m.Name)
		}
	}
	return old, silent
}

// raiseLook is how often a leader checks whether the state version can be raised. Versions change
// only with releases, so the check is infrequent.
const raiseLook = 5 * time.Second

// commonVersion returns the newest state version that all members are known to support. It ignores
// members whose binary is unknown.
func commonVersion(members []MemberStatus) int {
	version := fsm.Newest
	for _, m := range members {
		if m.Registered && m.Newest > 0 {
			version = min(version, m.Newest)
		}
	}
	return version
}

// stateVersions raises the version of the replicated state to the newest that all members support.
type stateVersions struct {
	id        string
	log       *slog.Logger
	tuning    Tuning
	state     *fsm.State
	diagnosis *diagnosis
	proposals *proposals
}

// raiseVersions raises the state version once all members have supported the same newer one and
// been healthy for Tuning.RaiseAfter. Until then an upgrade can be rolled back.
func (v *stateVersions) raiseVersions(ctx context.Context) error {
	tick := time.NewTicker(min(raiseLook, v.tuning.RaiseAfter))
	defer tick.Stop()
	var ready int       // version that all support; 0 for none
	var since time.Time // when ready was set
	for {
		members := v.diagnosis.Members()
		target := commonVersion(members)
		_, silent := behind(members, target)
		switch {
		case target <= v.state.View().Version() || len(silent) > 0:
			ready = 0
		case target != ready:
			ready = target
			since = time.Now()
		case time.Since(since) >= v.tuning.RaiseAfter:
			if err := v.raise(ctx, v.id, rand.Text(), target); err != nil {
				v.log.Warn("could not raise the state version; retrying", "version", target, "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// RaiseVersion raises the state to the newest version that all members support, without waiting.
// Members whose binary is unknown are ignored: one that is too old reports that when it starts.
func (v *stateVersions) RaiseVersion(ctx context.Context, by, key string) (int, error) {
	now := v.state.View().Version()
	members := v.diagnosis.Members()
	if now >= fsm.Newest {
		return 0, message.Err("cluster.version_is_newest", "version", now)
	}
	if old, _ := behind(members, now+1); len(old) > 0 {
		return 0, message.Err("cluster.version_not_supported", "nodes", old, "version", now+1)
	}
	target := commonVersion(members)
	if err := v.raise(ctx, by, key, target); err != nil {
		return 0, err
	}
	return target, nil
}

// raise commits the entry that brings the state to a version.
func (v *stateVersions) raise(ctx context.Context, by, key string, target int) error {
	r, err := v.proposals.Propose(ctx, fsm.Entry{By: by, Key: key, Command: &fsm.Raise{Version: target}})
	if err == nil && r.Refused() {
		return &message.Error{Message: r.Message}
	}
	return err
}
