// Package storage reports what fills the machines' disks and what exists on only one of them. It
// hands the latter over when a machine leaves, and notifies administrators of lasting problems.
package storage

import (
	"context"
	"log/slog"
	"net/http"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/node/internal/inputs"
	"github.com/deveronica/cvlab/node/internal/peer"
)

// Options holds the dependencies of a Service.
type Options struct {
	Member  *cluster.Member
	Peers   *peer.Client
	Archive *archive.Archive
	Trees   *inputs.API
	Cache   *inputs.Space
	Budget  *diskbudget.Budget
	// SharedDirs returns the directories that cvlab has made for what runs download.
	SharedDirs func() []string
	// Health returns the machines' last reports.
	Health func() map[string]sched.Health
	Logger *slog.Logger
}

// Service implements server.Storage. It is safe for concurrent use.
type Service struct {
	Options
	self      string
	copies    archive.Redundancy
	handover  handover
	downloads downloads
}

// New returns the Service of a machine.
func New(o Options) *Service {
	return &Service{
		Options: o, self: o.Member.ID(), copies: o.Archive.Redundancy(), handover: handover{start: make(chan struct{}, 1)},
		downloads: downloads{wanted: make(chan struct{}, 1), measured: make(chan struct{})},
	}
}

// Run carries out handovers and reports problems, until ctx is done.
func (s *Service) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.runHandovers(ctx) })
	g.Go(func() error { return s.watch(ctx) })
	g.Go(func() error { return s.measureDownloads(ctx) })
	return g.Wait()
}

// Paths of the requests between nodes.
const (
	surveyPath   = "/storage/survey"
	handoverPath = "/storage/handover"
)

// Mount registers the handlers for requests from other nodes.
func (s *Service) Mount(mux *http.ServeMux) {
	mount(mux, surveyPath, s.survey)
	mount(mux, handoverPath, s.progress)
}

func mount[Q, T any](mux *http.ServeMux, path string, local func(context.Context, Q) (T, error)) {
	mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if !peer.ReadRequest(w, r, &q) {
			return
		}
		result, err := local(r.Context(), q)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		peer.Respond(w, result)
	})
}

// ask makes a request of any machine, including this one.
func ask[Q, T any](ctx context.Context, s *Service, node, path string, q Q, local func(context.Context, Q) (T, error)) (result T, err error) {
	if node == s.self {
		return local(ctx, q)
	}
	err = s.Peers.PostJSON(ctx, node, path, q, &result)
	return result, err
}

func (s *Service) view() fsm.View { return s.Member.State().View() }
