// Package inputs makes a machine's datasets and environments match the replicated state.
//
// It scans directories for users, adopts identical originals, fetches the trees that the state
// wants here, evicts copies, and reports to the planner. Package trees owns the disk, and package
// treesync the network. See DESIGN.md, and "Datasets and environments" in ui/docs/dev/glossary.md
// for how trees, inputs and travel relate.
package inputs

import (
	"context"
	"log/slog"
	"net"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/archive/treesync"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/runaccess"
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
	// Runs has the files of runs, and Snapshot returns the list of shipped code.
	Runs     runaccess.Source
	Snapshot func(ctx context.Context, digest string) (*api.CodeSnapshot, error)
	// RunsDir holds the directories of this machine's attempts.
	RunsDir string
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
	// DiskMeter may be nil.
	DiskMeter diskbudget.Meter
	Logger    *slog.Logger
}

// maxParallel is the maximum number of concurrent fetches, and of concurrent adoptions.
const maxParallel = 4

// Service holds the parts that manage the trees of one machine. All are safe for concurrent use.
type Service struct {
	Scans     *Scans
	Originals *Originals
	Outages   *Outages
	Views     *Views
	Space     *Space
	Reporter  *Reporter
	API       *API

	machine *machine
	loop    *loop
}

// Open opens the machine's cache.
func Open(o Options) (*Service, error) {
	m := &machine{opts: o, self: o.Member.ID(), wakeup: newSignal()}
	m.background.ctx, m.background.cancel = context.WithCancel(context.Background())
	outages := &Outages{machine: m, resurvey: newSignal(), servers: map[string]*fileServer{}, blocked: map[uint64]string{}, suspected: map[uint64]string{}}
	originals := &Originals{machine: m, outages: outages, adopting: make(chan struct{}, maxParallel), records: map[trees.ID]*original{}}
	fetches := &fetcher{
		machine: m, originals: originals, slots: make(chan struct{}, maxParallel),
		fruitless: map[trees.ID]int{}, localizing: map[trees.ID]treesync.Progress{},
	}
	l := &loop{machine: m, originals: originals, fetcher: fetches, directories: &directories{machine: m, outages: outages}, records: map[trees.ID]*record{}}
	l.space = newSpace(m, originals, l.claim)
	disk, err := l.space.budget.Disk()
	if err != nil {
		return nil, err
	}
	m.cache, err = trees.Open(trees.Config{
		DataDir: o.DataDir, Account: m.accountOf, MakeRoom: l.space.makeRoom, Logger: o.Logger,
		MinFree: disk.Keep(diskbudget.Input), DiskMeter: o.DiskMeter,
	})
	if err != nil {
		return nil, err
	}
	for _, info := range m.cache.List() {
		l.records[info.ID] = &record{inherited: info.Copy}
	}
	dial := func(ctx context.Context, node string) (net.Conn, error) {
		return o.Member.DialPeer(ctx, node, treesync.Protocol)
	}
	m.sync = treesync.New(treesync.Options{Cache: m.cache, Dial: dial, Who: o.Who, Rate: o.Rate, Failed: l.suspect, Logger: o.Logger})

	s := &Service{Scans: &Scans{machine: m, originals: originals}, Originals: originals, Outages: outages, Space: l.space, machine: m, loop: l}
	s.Views = &Views{machine: m, ended: newSignal(), all: map[viewer]*preparation{}}
	s.Reporter = &Reporter{fetcher: fetches, outages: outages, views: s.Views, space: l.space, directories: l.directories, incoming: l.incoming}
	s.API = &API{machine: m, scans: s.Scans, originals: originals, space: l.space, reporter: s.Reporter, confirmed: map[string]time.Time{}}
	return s, nil
}

// Run serves other machines on l and keeps the disk in line with the state, until ctx is done.
func (s *Service) Run(ctx context.Context, l net.Listener) error {
	defer s.machine.background.stop()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.machine.sync.Run(ctx, l) })
	g.Go(func() error { return s.loop.follow(ctx) })
	g.Go(func() error { return s.Space.tend(ctx) })
	g.Go(func() error { return s.Outages.Run(ctx) })
	g.Go(func() error { return (&terminals{Scans: s.Scans, ended: newSignal()}).follow(ctx) })
	g.Go(func() error { return s.Views.follow(ctx) })
	return g.Wait()
}
