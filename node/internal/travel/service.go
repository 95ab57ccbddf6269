// Package travel makes a machine's datasets and environments match the replicated state.
//
// It scans directories for users, adopts identical originals, fetches the trees that the state
// wants here, evicts copies, and reports to the planner. Package trees owns the disk, and package
// treesync the network. See DESIGN.md.
package travel

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/archive/treesync"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/peer"
)

// Options configures a Service.
type Options struct {
	DataDir string
	Member  *cluster.Member
	Peers   *peer.Client
	// Who returns the member at the other end of an accepted connection.
	Who func(net.Conn) string
	// Accounts returns the account of a user's runs on this machine, or nil for the node's own.
	Accounts func(ctx context.Context, user string, as *fsm.RunAs) (*account.Person, error)
	// NodeUser is the user who runs the node.
	NodeUser string
	// NoExec is set if the machine runs no experiments.
	NoExec bool
	// Glibc is the machine's glibc version, or "" if it is unknown.
	Glibc string
	// Size limits the copies in bytes; 0 means no limit.
	Size int64
	// Rate limits the bytes sent per second; 0 means no limit.
	Rate int64
	// Budget is the disk budget of the data directory.
	Budget *diskbudget.Budget
	// Busy reports whether checkpoints are being transferred.
	Busy   func() bool
	Logger *slog.Logger
}

// maxParallel is the maximum number of concurrent fetches, and of concurrent adoptions.
const maxParallel = 4

// Service manages the trees of one machine. Its methods are safe for concurrent use.
type Service struct {
	o     Options
	self  string
	cache *trees.Cache
	sync  *treesync.Syncer

	watch       watchdog
	background  background
	wakeup      signal // makes the loop look at the disk again
	fetching    chan struct{}
	adopting    chan struct{}
	lineages    locks
	space       space
	scans       scans
	directories directories

	mu      sync.Mutex
	records map[trees.ID]*record
	rate    int64 // of the last sizable transfer
}

// Open opens the machine's cache.
func Open(o Options) (*Service, error) {
	s := &Service{
		o: o, self: o.Member.ID(), wakeup: newSignal(), records: map[trees.ID]*record{},
		fetching: make(chan struct{}, maxParallel), adopting: make(chan struct{}, maxParallel),
	}
	s.background.ctx, s.background.cancel = context.WithCancel(context.Background())
	s.space.init(o)
	disk, err := s.space.budget.Disk()
	if err != nil {
		return nil, err
	}
	s.cache, err = trees.Open(trees.Config{DataDir: o.DataDir, Account: s.accountOf, MakeRoom: s.makeRoom, MinFree: disk.Keep(diskbudget.Input), Logger: o.Logger})
	if err != nil {
		return nil, err
	}
	for _, info := range s.cache.List() {
		s.records[info.ID] = &record{inherited: info.Copy}
	}
	dial := func(ctx context.Context, node string) (net.Conn, error) {
		return o.Member.DialPeer(ctx, node, treesync.Protocol)
	}
	s.sync = treesync.New(treesync.Options{Cache: s.cache, Dial: dial, Who: o.Who, Rate: o.Rate, Busy: o.Busy, Failed: s.suspect, Logger: o.Logger})
	return s, nil
}

// Run serves other machines on l and keeps the disk in line with the state, until ctx is done.
func (s *Service) Run(ctx context.Context, l net.Listener) error {
	defer s.background.stop()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.sync.Run(ctx, l) })
	g.Go(func() error { return s.follow(ctx) })
	g.Go(func() error { return s.tend(ctx) })
	return g.Wait()
}

func (s *Service) view() fsm.View { return s.o.Member.State().View() }

// Online implements server.Trees.
func (s *Service) Online() map[string]bool {
	online := map[string]bool{}
	for _, m := range s.o.Member.Members() {
		if m.Registered && m.Alive == cluster.Alive {
			online[m.ID] = true
		}
	}
	return online
}

// accountOf returns the account with whose permissions a user's directories are read: the one that
// their runs have here, so that they can publish nothing that a run could not.
func (s *Service) accountOf(ctx context.Context, user string) (*account.Account, error) {
	v := s.view()
	if v.Node(s.self) == nil { // an empty replica would select the node's own account
		return nil, message.Err("start.catching_up")
	}
	if v.Accounts().Rule != fsm.AccountOfPerson {
		return nil, nil
	}
	as := &fsm.RunAs{}
	if p := v.Person(user); p != nil {
		as = &fsm.RunAs{Account: p.Account, ID: p.ID, OnlyID: p.OnlyID()}
	}
	person, err := s.o.Accounts(ctx, user, as)
	switch {
	case message.Of(err).Code() == "job.no_user_id":
		// The user has no account and gets an ID with their first run, so they own no file yet.
		return &account.Account{UID: account.Nobody, GID: account.Nobody}, nil
	case err != nil || person == nil:
		return nil, err
	}
	return &person.Account, nil
}

// asUser calls f with a user's file permissions. f must not start goroutines.
func (s *Service) asUser(ctx context.Context, user string, f func() error) error {
	a, err := s.accountOf(ctx, user)
	if err != nil {
		return err
	}
	var result error
	if err := a.Do(func() { result = f() }); err != nil {
		return err
	}
	return result
}

// errRefused is wrapped by the errors of commands that the state has rejected.
var errRefused = errors.New("rejected by the state")

// commit proposes a command on behalf of a user or of this node, and returns its log index.
func (s *Service) commit(ctx context.Context, by string, c fsm.Command) (uint64, error) {
	res, err := s.o.Member.Propose(ctx, fsm.Entry{By: by, Command: c})
	if err == nil && res.Refused() {
		err = (&message.Error{Message: res.Message}).Because(errRefused)
	}
	return res.Index, err
}

// report proposes a command about this machine's holder.
func (s *Service) report(ctx context.Context, c fsm.Command) error {
	_, err := s.commit(ctx, s.self, c)
	return err
}
