package stall

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"net/url"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/ui/api"
)

// Paths of the requests between nodes. Each takes the parameter token.
const (
	activityPath = "/stall/activity"
	recordPath   = "/stall/record"
	capturePath  = "/stall/capture"
	savedPath    = "/stall/saved"
	// These two are their counterparts for the stacks of an attempt that is not stalled yet.
	captureEarlyPath = "/stall/capture-early"
	savedEarlyPath   = "/stall/saved-early"
)

// Mount registers the handlers for requests from other nodes.
func (w *Watcher) Mount(mux *http.ServeMux) {
	handle(mux, activityPath, func(ctx context.Context, token fsm.Token) (activity, error) {
		return w.machine.sample(ctx, token, activity{})
	})
	handle(mux, recordPath, w.localRecord)
	for _, path := range []string{capturePath, captureEarlyPath} {
		handle(mux, path, w.localCapture(path))
	}
	for _, path := range []string{savedPath, savedEarlyPath} {
		handle(mux, path, w.localSaved(path))
	}
}

func handle[T any](mux *http.ServeMux, path string, local func(context.Context, fsm.Token) (T, error)) {
	mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
		token, err := fsm.ParseToken(r.URL.Query().Get("token"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		v, err := local(r.Context(), token)
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		peer.Respond(w, v)
	})
}

// request calls local if node is this one, and otherwise the handler of path on that node.
func request[T any](ctx context.Context, w *Watcher, node, path string, token fsm.Token, local func(context.Context, fsm.Token) (T, error)) (v T, err error) {
	if node == w.o.Self {
		return local(ctx, token)
	}
	err = w.o.Peers.GetJSON(ctx, node, path, url.Values{"token": {token.String()}}, &v)
	return v, err
}

func (w *Watcher) localRecord(_ context.Context, token fsm.Token) (*record, error) {
	return loadOptional[record](w.machine, token, recordFile)
}

func (w *Watcher) localCapture(path string) func(context.Context, fsm.Token) (capture, error) {
	return func(ctx context.Context, token fsm.Token) (capture, error) {
		return w.machine.capture(ctx, token, path == captureEarlyPath)
	}
}

func (w *Watcher) localSaved(path string) func(context.Context, fsm.Token) (*api.Stacks, error) {
	name := stacksFile
	if path == savedEarlyPath {
		name = earlyStacksFile
	}
	return func(_ context.Context, token fsm.Token) (*api.Stacks, error) {
		return loadOptional[api.Stacks](w.machine, token, name)
	}
}

// loadOptional returns nil if the file does not exist.
func loadOptional[T any](m *machine, token fsm.Token, name string) (v *T, err error) {
	if err = m.load(token, name, &v); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return v, err
}
