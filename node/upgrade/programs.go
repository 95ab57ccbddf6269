// Package upgrade distributes a new cvlab binary to the nodes, replaces the running one, and rolls
// back if the new one does not become ready.
package upgrade

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/ui/api"
)

// Programs upgrades the cluster's machines to another cvlab binary. It accepts a binary from a
// user, distributes it to the other machines, and replaces the local one. Binaries are stored in
// DATA/programs by checksum.
type Programs struct {
	dataDir string
	version string // version of the running binary
	member  clusterState
	peers   *peer.Client
	logger  *slog.Logger
	own     func() (string, error)             // checksum of the running binary
	keeper  func() (*service, message.Message) // the node's service, or why it cannot upgrade
	mu      sync.Mutex                         // held while starting a replacement
}

// clusterState is the part of the cluster member that programs uses.
type clusterState interface {
	ID() string
	Leader() (id string, known bool)
	State() *fsm.State
	Freshness() (cluster.Freshness, <-chan struct{})
}

// New returns the Programs of the node that runs the given version on dataDir.
func New(dataDir, version string, member clusterState, p *peer.Client, logger *slog.Logger) *Programs {
	return &Programs{
		dataDir: dataDir, version: version, member: member, peers: p, logger: logger,
		own:    sync.OnceValues(func() (string, error) { return programSum(proc.Executable) }),
		keeper: sync.OnceValues(findService),
	}
}

// keepProgram is the minimum time that a binary is retained, because the upgrade that sent it may
// still be in progress.
const keepProgram = time.Hour

func (p *Programs) file(sum string) string { return filepath.Join(p.dataDir, "programs", sum) }

// Take implements api.Programs.
func (p *Programs) Take(ctx context.Context, content io.Reader, keep bool) (api.Program, error) {
	return p.take(ctx, content, "", keep)
}

// take validates and stores a binary. If want is set, the checksum must match it.
func (p *Programs) take(ctx context.Context, content io.Reader, want string, keep bool) (api.Program, error) {
	dir := filepath.Join(p.dataDir, "programs")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return api.Program{}, fmt.Errorf("receive binary: %w", err)
	}
	file, err := os.CreateTemp(dir, ".new-*")
	if err != nil {
		return api.Program{}, fmt.Errorf("receive binary: %w", err)
	}
	defer os.Remove(file.Name())
	hash := sha256.New()
	_, err = io.Copy(io.MultiWriter(file, hash), content)
	if err = errors.Join(err, file.Chmod(0o700), file.Sync(), file.Close()); err != nil {
		return api.Program{}, fmt.Errorf("receive binary: %w", err)
	}
	sum := hex.EncodeToString(hash.Sum(nil))
	if want != "" && sum != want {
		return api.Program{}, message.Err("upgrade.changed")
	}
	got, err := p.try(ctx, file.Name(), sum)
	if err != nil || !keep {
		return got, err
	}
	if err := os.Rename(file.Name(), p.file(sum)); err != nil {
		return got, fmt.Errorf("store binary: %w", err)
	}
	p.tidy(ctx, dir, sum)
	return got, nil
}

// tidy deletes the binaries of earlier upgrades.
func (p *Programs) tidy(ctx context.Context, dir, but string) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if info, ierr := e.Info(); ierr == nil && e.Name() != but && time.Since(info.ModTime()) > keepProgram {
			err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	if err != nil {
		p.logger.WarnContext(ctx, "could not delete binaries of earlier upgrades", "error", err)
	}
}

// try runs a binary and rejects it if it is incompatible with this machine or its cluster.
func (p *Programs) try(ctx context.Context, file, sum string) (api.Program, error) {
	got, err := tryProgram(ctx, file)
	if err != nil {
		return got, err
	}
	if now := p.member.State().View().Version(); got.Oldest > now || got.Newest < now {
		return got, message.Err("upgrade.states", "oldest", got.Oldest, "newest", got.Newest, "now", now)
	}
	got.SHA256 = sum
	got.Node = p.member.ID()
	return got, nil
}

// Of implements api.Programs.
func (p *Programs) Of(ctx context.Context, node string) (api.ProgramOf, error) {
	return p.ask(ctx, node, programOrder{})
}

// Prepare implements api.Programs.
func (p *Programs) Prepare(ctx context.Context, node string, program api.Program) (api.ProgramOf, error) {
	return p.ask(ctx, node, programOrder{Program: &program})
}

// Replace implements api.Programs.
func (p *Programs) Replace(ctx context.Context, node string, program api.Program) (api.ProgramOf, error) {
	return p.ask(ctx, node, programOrder{Program: &program, Replace: true})
}

// programOrder is a request for another node to report its binary, fetch a binary, or switch to it.
type programOrder struct {
	Program *api.Program `json:"program,omitempty"`
	Replace bool         `json:"replace,omitempty"`
}

// programReply is the response to a programOrder. Refused is the reason if the request was
// rejected.
type programReply struct {
	Of      api.ProgramOf   `json:"of"`
	Refused message.Message `json:"refused,omitzero"`
}

func (p *Programs) ask(ctx context.Context, node string, q programOrder) (api.ProgramOf, error) {
	if node == p.member.ID() {
		return p.do(ctx, q)
	}
	var reply programReply
	err := p.peers.PostJSON(ctx, node, "/program", q, &reply)
	if no, told := errors.AsType[*peer.StatusError](err); told && no.Status == http.StatusNotFound {
		return reply.Of, message.Err("upgrade.old")
	}
	if err == nil && !reply.Refused.IsZero() {
		return reply.Of, &message.Error{Message: reply.Refused}
	}
	return reply.Of, err
}

// do executes an order on this machine.
func (p *Programs) do(ctx context.Context, q programOrder) (api.ProgramOf, error) {
	of, err := p.here()
	if err != nil || q.Program == nil {
		return of, err
	}
	if q.Program.Platform != "" && q.Program.Platform != platform() {
		return of, message.Err("upgrade.other_platform", "platform", q.Program.Platform, "here", platform())
	}
	got, err := p.get(ctx, q.Program)
	if err != nil {
		return of, err
	}
	of.Prepared = &got
	of.PreparedFile = p.file(got.SHA256)
	if !q.Replace || of.SHA256 == got.SHA256 {
		return of, nil
	}
	return p.replace(of, got)
}

// get fetches a binary unless it is already stored locally, and validates it.
func (p *Programs) get(ctx context.Context, want *api.Program) (api.Program, error) {
	if sum, err := hex.DecodeString(want.SHA256); err != nil || len(sum) != sha256.Size {
		return api.Program{}, message.Err("upgrade.gone") // the checksum is used as a file name
	}
	if sum, err := programSum(p.file(want.SHA256)); err == nil && sum == want.SHA256 {
		return p.try(ctx, p.file(sum), sum)
	}
	if want.Node == p.member.ID() {
		return api.Program{}, message.Err("upgrade.gone")
	}
	resp, err := p.peers.Get(ctx, want.Node, "/program", url.Values{"sha256": {want.SHA256}})
	if no, told := errors.AsType[*peer.StatusError](err); told && no.Status == http.StatusNotFound {
		return api.Program{}, message.Err("upgrade.gone")
	}
	if err != nil {
		return api.Program{}, err
	}
	defer resp.Body.Close()
	return p.take(ctx, resp.Body, want.SHA256, true)
}

// here describes the binary that this machine runs.
func (p *Programs) here() (api.ProgramOf, error) {
	sum, err := p.own()
	if err != nil {
		return api.ProgramOf{}, err
	}
	file, err := os.Executable()
	if err != nil {
		return api.ProgramOf{}, fmt.Errorf("locate the running binary: %w", err)
	}
	of := api.ProgramOf{Node: p.member.ID(), SHA256: sum, Version: p.version, Platform: platform(), File: file}
	_, led := p.member.Leader()
	fresh, _ := p.member.Freshness()
	of.Ready = led && fresh == cluster.Fresh
	_, why := p.keeper()
	if why.IsZero() && !mayWrite(filepath.Dir(file)) {
		why = message.New("upgrade.no_write", "dir", filepath.Dir(file))
	}
	of.Obstacle = of.Codes.Say("obstacle", why)
	of.Upgrade, err = lastUpgrade(p.dataDir, sum)
	return of, err
}

func platform() string { return runtime.GOOS + "/" + runtime.GOARCH }

// Mount registers the handlers for other nodes' requests.
func (p *Programs) Mount(mux *http.ServeMux) {
	mux.HandleFunc("GET /program", p.sendProgram)
	mux.HandleFunc("POST /program", p.serveProgram)
}

// serveProgram executes orders from other nodes. They allow a long time for the response body, but
// not for the headers.
func (p *Programs) serveProgram(w http.ResponseWriter, r *http.Request) {
	var q programOrder
	// Unknown fields are allowed, because a newer binary may report more about itself.
	if err := json.NewDecoder(io.LimitReader(r.Body, 2*fsm.MaxEntry)).Decode(&q); err != nil {
		http.Error(w, "replace binary: "+err.Error(), http.StatusBadRequest)
		return
	}
	w.WriteHeader(http.StatusOK)
	if http.NewResponseController(w).Flush() != nil {
		return
	}
	of, err := p.do(r.Context(), q)
	if err != nil {
		p.logger.WarnContext(r.Context(), "rejected a request to replace the binary", "error", err)
	}
	peer.Respond(w, programReply{Of: of, Refused: message.Of(err)})
}

// sendProgram sends a locally stored binary to another node.
func (p *Programs) sendProgram(w http.ResponseWriter, r *http.Request) {
	sum := r.URL.Query().Get("sha256")
	if raw, err := hex.DecodeString(sum); err != nil || len(raw) != sha256.Size {
		http.Error(w, "sha256 must be a SHA-256 checksum", http.StatusBadRequest)
		return
	}
	f, err := os.Open(p.file(sum))
	if errors.Is(err, fs.ErrNotExist) {
		http.Error(w, "binary not found", http.StatusNotFound)
		return
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	defer f.Close()
	_, _ = io.Copy(w, f) // the receiver verifies the checksum
}

func programSum(file string) (string, error) {
	sum, _, err := fsutil.SHA256(file)
	if err != nil {
		return "", fmt.Errorf("compute the checksum of a binary: %w", err)
	}
	return sum, nil
}
