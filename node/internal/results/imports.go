package results

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/api"
)

// Importer takes runs of cvlab-kit's own server and of W&B into the cluster: a fact for each, and its files among this machine's runs.
type Importer struct {
	Member interface {
		ID() string
		State() *fsm.State
		Propose(ctx context.Context, e fsm.Entry) (fsm.Result, error)
	}
	RunsDir string // the directory of this machine's runs
	Logger  *slog.Logger

	mu sync.Mutex // one import at a time
}

const (
	// importStage begins the names under which files lie until their experiment has its number.
	importStage = ".import-"
	// roomLeft is what an import leaves free on the disk, in bytes.
	roomLeft = 2 << 30
	// One sync of the disk makes a batch durable: at most so many runs, and no more of them once so many bytes are there.
	batchRuns  = 512
	batchBytes = 1 << 30
	// importedAtOnce is how many runs are copied, and then stored, side by side: the log syncs once for all that wait.
	importedAtOnce = 64
)

// importing is one import that goes on.
type importing struct {
	*Importer
	root  *os.Root
	stage string // where the files lie until their experiments have numbers
	by    string // who asked
}

// arrival is one run of a batch and what becomes of it.
type arrival struct {
	run   *pastRun
	known *fsm.Experiment // nil if nobody has imported it
	files string          // where its copy lies; empty if none is needed
	err   error
	line  api.Imported
}

// Import implements api.Imports.
func (m *Importer) Import(ctx context.Context, q api.ImportRequest, by string, tell func(api.Imported)) error {
	root, err := os.OpenRoot(q.Dir)
	if err != nil {
		return fmt.Errorf("open the import directory: %w", err)
	}
	defer root.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	runs, problems, err := findPastRuns(ctx, root, q.Project, time.Now())
	if err != nil {
		return err
	}
	for _, text := range problems {
		tell(api.Imported{State: api.ImportLeftOut, Message: text})
	}
	now := &importing{Importer: m, root: root, by: by}
	if !q.DryRun {
		if now.stage, err = m.newStage(); err != nil {
			return err
		}
		defer os.RemoveAll(now.stage)
	}
	for left := runs; len(left) > 0; {
		var batch []*arrival
		batch, left = m.nextBatch(left, q)
		if !q.DryRun {
			err = now.take(ctx, batch)
		}
		if err != nil {
			return err
		}
		for _, a := range batch {
			tell(a.told())
		}
	}
	return nil
}

// newStage makes the directory of one import, and removes what one has left that was broken off.
func (m *Importer) newStage() (string, error) {
	if err := os.MkdirAll(m.RunsDir, 0o755); err != nil {
		return "", fmt.Errorf("create the runs directory: %w", err)
	}
	left, err := filepath.Glob(filepath.Join(m.RunsDir, importStage+"*"))
	for _, dir := range left {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	if err != nil {
		return "", fmt.Errorf("remove files of an interrupted import: %w", err)
	}
	stage, err := os.MkdirTemp(m.RunsDir, importStage)
	if err != nil {
		return "", fmt.Errorf("create the staging directory: %w", err)
	}
	return stage, nil
}

// nextBatch takes the first runs and says of each what there is to do.
func (m *Importer) nextBatch(runs []*pastRun, q api.ImportRequest) (batch []*arrival, left []*pastRun) {
	v := m.Member.State().View()
	for size := int64(0); len(runs) > 0 && len(batch) < batchRuns && size < batchBytes; runs = runs[1:] {
		r := runs[0]
		a := &arrival{run: r, known: v.ByOrigin(r.origin)}
		a.line = api.Imported{State: api.ImportNew, Run: r.name, Project: r.project, Files: len(r.files), Bytes: uint64(r.size), Outcome: string(r.class), Message: r.message}
		if a.known != nil {
			a.line.Experiment = a.known.ID
		}
		switch {
		case a.known != nil && !m.lacks(v, a.known):
			a.line.State = api.ImportKnown
		case q.DryRun:
			a.line.State = api.ImportWould
		default:
			size += r.size
		}
		batch = append(batch, a)
	}
	return batch, runs
}

// lacks says whether an import broke off when it had stored this experiment and not yet put its files in place.
func (m *Importer) lacks(v fsm.View, e *fsm.Experiment) bool {
	a := v.Attempt(e.Token)
	return a != nil && a.Node == m.Member.ID() && !m.has(e.ID)
}

func (m *Importer) home(id uint64) string {
	return filepath.Join(m.RunsDir, strconv.FormatUint(id, 10), "1")
}

func (m *Importer) has(id uint64) bool {
	_, err := os.Stat(m.home(id))
	return err == nil
}

// take brings the files of a batch, makes them durable, commits the experiments and puts the files in their place, in this order.
func (m *importing) take(ctx context.Context, batch []*arrival) error {
	free, err := m.room()
	if err != nil {
		return err
	}
	var coming []*arrival
	for i, a := range batch {
		switch {
		case a.line.State != api.ImportNew:
		case a.run.size > free:
			a.err = fmt.Errorf("its files need %d MiB, but only %d MiB are available; free up disk space, or start the node with another --data", a.run.size>>20, max(free, 0)>>20)
		default:
			free -= a.run.size
			a.files = filepath.Join(m.stage, strconv.Itoa(i))
			coming = append(coming, a)
		}
	}
	if len(coming) == 0 {
		return nil
	}
	if err := each(ctx, coming, m.copy); err != nil {
		return err
	}
	if err := syncDisk(m.stage); err != nil {
		return err
	}
	return each(ctx, coming, m.settle)
}

// each does a step for the runs to which nothing has happened yet; its error is the context's.
func each(ctx context.Context, runs []*arrival, step func(context.Context, *arrival) error) error {
	var g errgroup.Group
	g.SetLimit(importedAtOnce)
	for _, a := range runs {
		if a.err == nil && ctx.Err() == nil {
			g.Go(func() error {
				a.err = step(ctx, a)
				return nil
			})
		}
	}
	return errors.Join(g.Wait(), context.Cause(ctx))
}

// settle stores a run whose copy is complete, and gives the copy the number of its experiment.
func (m *importing) settle(ctx context.Context, a *arrival) error {
	if a.known == nil {
		id, err := m.propose(ctx, a.run, m.by, m.results(ctx, a))
		if err != nil {
			return err
		}
		a.line.Experiment = id
	}
	home := m.home(a.line.Experiment)
	if err := os.MkdirAll(filepath.Dir(home), worker.ModeOfRuns(m.RunsDir)); err != nil {
		return fmt.Errorf("create the run directory: %w", err)
	}
	if err := os.Rename(a.files, home); err != nil && !m.has(a.line.Experiment) { // the tree may have the same run twice
		return fmt.Errorf("move the files into place: %w", err)
	}
	return nil
}

// told is the line about a run.
func (a *arrival) told() api.Imported {
	if a.err != nil {
		a.line.State, a.line.Message = api.ImportLeftOut, a.err.Error()
	}
	return a.line
}

// results sums up a run's curves for lists; nil if they say nothing.
func (m *importing) results(ctx context.Context, a *arrival) *fsm.Results {
	r, err := summarizeDir(ctx, m.Member.State().View(), a.run.project, a.run.epochs, a.files, a.files+"-columns")
	if err != nil {
		m.Logger.InfoContext(ctx, "could not summarize the metrics of an imported run", "run", a.run.name, "error", err)
	}
	return r
}

func (m *Importer) propose(ctx context.Context, r *pastRun, by string, results *fsm.Results) (uint64, error) {
	res, err := m.Member.Propose(ctx, fsm.Entry{By: by, At: time.Now().UTC(), Command: &fsm.Import{
		Node: m.Member.ID(), Origin: r.origin, Spec: r.spec(), StartedAt: r.started.UTC(), EndedAt: r.ended.UTC(), Class: r.class, Message: message.Plain(r.message), Results: results,
	}})
	switch {
	case err != nil:
		return 0, fmt.Errorf("could not store the run; repeat the import: %w", err)
	case res.Refused():
		return 0, errors.New(res.Message.String())
	}
	return res.Experiments[0], nil
}

// copy brings a run's files to its place in the stage, as the run itself would have left them.
func (m *importing) copy(ctx context.Context, a *arrival) error {
	err := os.Mkdir(a.files, 0o755)
	for _, f := range a.run.files {
		if err == nil {
			err = copyFrom(ctx, m.root, f.from, filepath.Join(a.files, filepath.FromSlash(f.to)))
		}
	}
	if err == nil && a.run.config != "" {
		err = os.WriteFile(filepath.Join(a.files, "config.yaml"), []byte(a.run.config), 0o644)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("copy its files: %w", err), os.RemoveAll(a.files))
	}
	return nil
}

// room is how many bytes an import may write: the cluster's log lies on the same disk.
func (m *Importer) room() (int64, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(m.RunsDir, &s); err != nil {
		return 0, fmt.Errorf("check free disk space: %w", err)
	}
	return int64(s.Bavail)*s.Bsize - roomLeft, nil
}

// syncDisk makes all that was written to a directory's disk durable.
func syncDisk(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("sync the copies: %w", err)
	}
	defer f.Close()
	if err := unix.Syncfs(int(f.Fd())); err != nil {
		return fmt.Errorf("sync the copies: %w", err)
	}
	return nil
}

func copyFrom(ctx context.Context, root *os.Root, name, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	from, info, err := openRegular(root, name)
	if err != nil {
		return err
	}
	defer from.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	for n := int64(1); err == nil && n > 0; {
		if err = ctx.Err(); err == nil {
			n, err = io.CopyN(out, from, 64<<20)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return errors.Join(err, out.Close(), os.Chtimes(to, info.ModTime(), info.ModTime()))
}

// openRegular opens a file without blocking, since it may have been replaced by a pipe.
func openRegular(root *os.Root, name string) (*os.File, fs.FileInfo, error) {
	f, err := root.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return nil, nil, errors.Join(fmt.Errorf("%s is no longer a regular file", name), err, f.Close())
	}
	return f, info, nil
}
