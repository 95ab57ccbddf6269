package inputs

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/archive/treesync"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// machine is what all parts of the service share: the node's view of the cluster, its cache, and
// its access to users' directories.
type machine struct {
	opts  Options
	self  string
	cache *trees.Cache
	sync  *treesync.Syncer

	watch      watchdog
	background background
	lineages   locks
	news       news
	wakeup     signal // makes the loop look at the disk again
}

func (m *machine) view() fsm.View { return m.opts.Member.State().View() }

// Online implements server.Trees.
func (m *machine) Online() map[string]bool {
	online := map[string]bool{}
	for _, member := range m.opts.Member.Members() {
		if member.Registered && member.Alive == cluster.Alive {
			online[member.ID] = true
		}
	}
	return online
}

// accountOf returns the account with whose permissions a user's directories are read: the one that
// their runs have here, so that they can publish nothing that a run could not.
func (m *machine) accountOf(ctx context.Context, user string) (*account.Account, error) {
	person, err := m.personOf(ctx, user)
	if person == nil {
		return nil, err
	}
	return &person.Account, nil
}

// personOf is accountOf with the account's name and home.
func (m *machine) personOf(ctx context.Context, user string) (*account.Person, error) {
	v := m.view()
	if v.Node(m.self) == nil { // an empty replica would select the node's own account
		return nil, message.Err("start.catching_up")
	}
	if v.Accounts().Rule != fsm.AccountOfPerson {
		return nil, nil
	}
	as := &fsm.RunAs{}
	if p := v.Person(user); p != nil {
		as = &fsm.RunAs{Account: p.Account, ID: p.ID, OnlyID: p.OnlyID()}
	}
	person, err := m.opts.Accounts(ctx, user, as)
	switch {
	case errors.Is(err, account.ErrNoID):
		// The user has no account and gets an ID with their first run, so they own no file yet.
		return &account.Person{UID: account.Nobody, GID: account.Nobody, Home: "/nonexistent", Shell: "/bin/sh"}, nil
	case err != nil || person == nil:
		return nil, err
	}
	return person, nil
}

// asUser calls f with a user's file permissions. f must not start goroutines.
func (m *machine) asUser(ctx context.Context, user string, f func() error) error {
	a, err := m.accountOf(ctx, user)
	if err != nil {
		return err
	}
	var result error
	if err := a.Do(func() { result = f() }); err != nil {
		return err
	}
	return result
}

// examine calls f, which reads a little of dir, with a user's permissions. After an error, f may
// still be running.
func (m *machine) examine(ctx context.Context, user, dir string, f func()) error {
	return m.watch.run(ctx, dir, probeTime, func(ctx context.Context, _ func()) error {
		return m.asUser(ctx, user, func() error { f(); return nil })
	})
}

// probe returns an error unless a user can open a directory.
func (m *machine) probe(ctx context.Context, user, dir string) error {
	return m.watch.run(ctx, dir, probeTime, func(ctx context.Context, _ func()) error {
		return m.asUser(ctx, user, func() error {
			f, err := os.Open(dir + "/.") // without the period, opening a pipe would block
			if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
				return &trees.Error{Err: trees.ErrUnreadable, Path: dir, Cause: pathErr.Err}
			}
			return errors.Join(err, f.Close())
		})
	})
}

// otherSources returns the other machines that have a whole tree.
func (m *machine) otherSources(id trees.ID) []fsm.Holder {
	return slices.DeleteFunc(m.view().Tree(id.String()).Sources(), func(h fsm.Holder) bool { return h.Node == m.self })
}

func (m *machine) anyOnline(holders []fsm.Holder) bool {
	online := m.Online()
	return slices.ContainsFunc(holders, func(h fsm.Holder) bool { return online[h.Node] })
}

// request describes where a tree can be fetched from.
func (m *machine) request(id trees.ID) treesync.Request {
	key := id.String()
	return treesync.Request{Tree: id, Peers: func() (peers []treesync.Peer) {
		if t := m.view().Tree(key); t != nil {
			for _, h := range t.Holders {
				if h.Node != m.self && h.State != fsm.HolderFailed {
					peers = append(peers, treesync.Peer{ID: h.Node, Complete: h.State == fsm.HolderComplete})
				}
			}
		}
		return peers
	}}
}

// errRefused is wrapped by the errors of commands that the state has rejected.
var errRefused = errors.New("rejected by the state")

// commit proposes a command on behalf of a user or of this node, and returns its log index.
func (m *machine) commit(ctx context.Context, by string, c fsm.Command) (uint64, error) {
	res, err := m.opts.Member.Propose(ctx, fsm.Entry{By: by, Command: c})
	if err == nil && res.Refused() {
		err = (&message.Error{Message: res.Message}).Because(errRefused)
	}
	return res.Index, err
}

// report proposes a command about this machine's holder.
func (m *machine) report(ctx context.Context, c fsm.Command) error {
	_, err := m.commit(ctx, m.self, c)
	return err
}

// persistTime is how long the result of a scan waits for the cluster to accept changes again.
const persistTime = 30 * time.Second

// persist commits a command that is harmless to repeat, and waits until this replica has it.
func (m *machine) persist(ctx context.Context, user string, c fsm.Command) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, persistTime)
	defer cancel()
	for {
		index, err := m.commit(ctx, user, c)
		if err == nil {
			_ = m.opts.Member.WaitIndex(ctx, index) // it is committed in any case
			return index, nil
		}
		if errors.Is(err, errRefused) || backoff.Sleep(ctx, 250*time.Millisecond) != nil {
			return 0, err
		}
	}
}

// announce reports the tree that the disk has as complete.
func (m *machine) announce(ctx context.Context, id trees.ID) error {
	if info, _ := m.cache.Info(id); !info.Complete() {
		return trees.ErrNotFound
	}
	return m.report(ctx, m.completion(id))
}

func (m *machine) completion(id trees.ID) *fsm.CompleteTree {
	info, _ := m.cache.Info(id)
	c := &fsm.CompleteTree{Tree: id.String(), Node: m.self}
	if !info.Copy {
		c.Original = directoryOf(info)
	}
	return c
}

// directoryOf returns a tree's original as users know it, or "" if there is none.
func directoryOf(info trees.Info) string {
	if info.Kind == trees.Environment && info.Original != "" {
		return info.Lineage // the tree itself is rooted at /
	}
	return info.Original
}
