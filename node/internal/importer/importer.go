// Package importer turns runs that were made elsewhere into finished experiments. It reads cvlab's
// exports, and the directories of cvlab-kit and of W&B.
package importer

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
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/internal/codestore"
	"github.com/deveronica/cvlab/node/internal/results"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/api"
)

// Importer imports exported runs, and those of cvlab-kit's own server and of W&B. Each becomes a
// finished experiment with its files among this machine's runs.
type Importer struct {
	Member interface {
		ID() string
		State() *fsm.State
		Propose(ctx context.Context, e fsm.Entry) (fsm.Result, error)
		WaitIndex(ctx context.Context, index uint64) error
	}
	Archive interface {
		List(ctx context.Context, run runs.Ref, after string, limit int) (runs.Page, error)
		Adopt(run runs.Ref) error
	}
	Charts  *results.Charts
	Code    *codestore.Store
	RunsDir string // the directory of this machine's runs
	// LogPath returns the path of the output of the attempt with a token.
	LogPath func(token string) string
	Budget  *diskbudget.Budget
	Logger  *slog.Logger

	mu sync.Mutex // one import at a time
}

const (
	// importStage begins the names under which files lie until their experiment has its number.
	importStage = ".import-"
	// One sync of the disk makes a batch durable: at most so many runs, and no more of them once so
	// many bytes are there.
	batchRuns  = 512
	batchBytes = 1 << 30
	// importedAtOnce is how many runs are copied, and then stored, side by side: the log syncs once
	// for all that wait.
	importedAtOnce = 64
	// listedAtOnce is the page size with which a known run is checked for lost files.
	listedAtOnce = 10_000
)

// importing is one import that goes on.
type importing struct {
	*Importer
	root  *os.Root
	stage string // where the files lie until their experiments have numbers
	by    string // who asked

	codeMu sync.Mutex
	code   map[string]string // the digests of restored code, by those in the export
}

// importItem is one run of a batch and what becomes of it.
type importItem struct {
	run   *pastRun
	known *fsm.Experiment // nil if nobody has imported it
	all   []pastPart      // as its experiment has them
	parts []pastPart      // those that the cluster lacks
	files string          // where their copies lie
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
	found, problems, err := findPastRuns(ctx, root, q.Project, time.Now())
	if err != nil {
		return err
	}
	for _, text := range problems {
		tell(api.Imported{State: api.ImportLeftOut, Message: text})
	}
	now := &importing{Importer: m, root: root, by: by, code: map[string]string{}}
	if !q.DryRun {
		if now.stage, err = m.newStage(); err != nil {
			return err
		}
		defer os.RemoveAll(now.stage)
	}
	refused := now.prepareProjects(ctx, found, q)
	for left := found; len(left) > 0; {
		var batch []*importItem
		batch, left = m.nextBatch(ctx, left, q, refused)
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

// nextBatch takes the first runs and says of each what there is to do. refused holds the reasons
// why runs cannot be added.
func (m *Importer) nextBatch(ctx context.Context, found []*pastRun, q api.ImportRequest, refused map[*pastRun]error) (batch []*importItem, left []*pastRun) {
	v := m.Member.State().View()
	for size := int64(0); len(found) > 0 && len(batch) < batchRuns && size < batchBytes; found = found[1:] {
		r := found[0]
		a := &importItem{run: r}
		a.line = api.Imported{State: api.ImportNew, Run: r.name, Project: r.project, Files: r.count(), Bytes: uint64(r.size), Outcome: string(r.class), Message: r.message}
		a.known, a.parts = r.match(v, q.Project != "")
		a.all = a.parts
		if a.known == nil {
			a.err = refused[r]
		} else {
			a.line.Experiment = a.known.ID
			a.parts, a.err = m.lacking(ctx, v, a.known, a.parts)
		}
		switch {
		case a.known != nil && len(a.parts) == 0:
			a.line.State = api.ImportKnown
			if a.known.FilesDeleted != nil && r.export != nil && r.count() > 0 {
				a.line.State = api.ImportLeftOut
				a.err = fmt.Errorf("its files were deleted from experiment %d; to get them back as a new experiment, import with --project", a.known.ID)
			}
		case q.DryRun:
			a.line.State = api.ImportWould
		default:
			size += r.size
		}
		batch = append(batch, a)
	}
	return batch, found
}

// lacking returns the parts of an experiment whose files are lost, or were never put in place
// because an import was interrupted.
func (m *Importer) lacking(ctx context.Context, v fsm.View, e *fsm.Experiment, parts []pastPart) (lacking []pastPart, err error) {
	for _, p := range parts {
		a := numbered(v, e.ID, p.attempt)
		if a == nil || a.FilesDeleted || m.has(runs.Of(a)) {
			continue
		}
		lost := e.Origin != "" && a.Node == m.Member.ID()
		for page, more := (runs.Page{}), true; more && !lost; more = page.Next != "" {
			page, err = m.Archive.List(ctx, runs.Of(a), page.Next, listedAtOnce)
			lost = errors.Is(err, runs.ErrLost) || errors.Is(err, fs.ErrNotExist) || (len(page.Missing) > 0 && page.Lost)
			if !lost && (err != nil || len(page.Missing) > 0) {
				return nil, fmt.Errorf("experiment %d has files on a machine that is offline; if that is gone, remove it with cvlab machine remove and repeat the import", e.ID)
			}
		}
		if lost {
			lacking = append(lacking, p)
		}
	}
	return lacking, nil
}

// numbered returns the attempt of an experiment with a number, or nil.
func numbered(v fsm.View, experiment uint64, number int) *fsm.Attempt {
	for a := range v.Attempts(experiment) {
		if a.Number == number {
			return a
		}
	}
	return nil
}

func (m *Importer) home(run runs.Ref) string {
	return filepath.Join(m.RunsDir, strconv.FormatUint(run.Experiment, 10), strconv.Itoa(run.Attempt))
}

func (m *Importer) has(run runs.Ref) bool {
	return fsutil.Exists(m.home(run))
}

// take brings the files of a batch, makes them durable, commits the experiments and puts the files
// in their place, in this order.
func (m *importing) take(ctx context.Context, batch []*importItem) error {
	var coming []*importItem
	var claimed int64
	for i, a := range batch {
		if a.line.State == api.ImportKnown && a.err == nil && api.FromExport(a.known) && a.known.Withheld == nil {
			a.err = m.withhold(ctx, a) // it was imported before the cluster could record that
		}
		if a.line.State != api.ImportNew || a.err != nil {
			continue
		}
		if lack := m.Budget.Claim(ctx, diskbudget.Record, claimed+a.run.size); lack > 0 {
			a.err = fmt.Errorf("its files need %d MiB, which is %d MiB more than this machine has; free up disk space, or repeat the import on another machine", a.run.size>>20, lack>>20+1)
			continue
		}
		claimed += a.run.size
		a.files = filepath.Join(m.stage, strconv.Itoa(i))
		coming = append(coming, a)
	}
	if len(coming) == 0 {
		return nil
	}
	if err := each(ctx, coming, importedAtOnce, m.copy); err != nil {
		return err
	}
	if err := atomicfile.SyncDisk(m.stage); err != nil {
		return err
	}
	atOnce := importedAtOnce
	if coming[0].run.export != nil { // IDs keep their order
		atOnce = 1
	}
	if err := each(ctx, coming, atOnce, m.store); err != nil {
		return err
	}
	return each(ctx, coming, importedAtOnce, m.settle)
}

// each does a step for the runs to which nothing has happened yet; its error is the context's.
func each(ctx context.Context, batch []*importItem, atOnce int, step func(context.Context, *importItem) error) error {
	var g errgroup.Group
	g.SetLimit(atOnce)
	for _, a := range batch {
		if a.err == nil && ctx.Err() == nil {
			g.Go(func() error {
				a.err = step(ctx, a)
				return nil
			})
		}
	}
	return errors.Join(g.Wait(), context.Cause(ctx))
}

// store commits a run whose copy is complete, unless the cluster knows it.
func (m *importing) store(ctx context.Context, a *importItem) error {
	c := m.command(ctx, a)
	if a.known != nil {
		return nil
	}
	res, err := m.commit(ctx, c)
	if err == nil {
		a.line.Experiment = res.Experiments[0]
	}
	return err
}

// settle gives the copy of a stored run the number of its experiment.
func (m *importing) settle(ctx context.Context, a *importItem) (err error) {
	if a.run.export != nil {
		if err := m.withhold(ctx, a); err != nil {
			return err
		}
	}
	v := m.Member.State().View()
	for _, p := range a.parts {
		number := p.attempt
		if a.known == nil {
			number = max(number, v.Experiment(a.line.Experiment).ImportedAttempt)
		}
		if attempt := numbered(v, a.line.Experiment, number); attempt != nil {
			err = errors.Join(err, m.place(ctx, a.staged(p), p.records, runs.Of(attempt)))
		}
	}
	return err
}

// place moves a staged part to where its attempt would have left it. The directory comes last, so
// that the next import completes an interrupted one.
func (m *importing) place(ctx context.Context, staged string, records []pastFile, run runs.Ref) error {
	err := errors.Join(os.MkdirAll(filepath.Dir(m.home(run)), worker.ModeOfRuns(m.RunsDir)), m.placeRecords(ctx, records, run))
	if err == nil {
		err = os.Rename(staged, m.home(run))
	}
	if err != nil && !m.has(run) { // the tree may have the same run twice
		return fmt.Errorf("move the files into place: %w", err)
	}
	return m.Archive.Adopt(run)
}

// placeRecords writes the log and the package list of an attempt, if the import has them.
func (m *importing) placeRecords(ctx context.Context, records []pastFile, run runs.Ref) (err error) {
	if len(records) == 0 {
		return nil
	}
	dir := filepath.Dir(m.LogPath(run.Token.String()))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for _, f := range records { // left by an interrupted import
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, f.to)))
	}
	for _, f := range records {
		err = errors.Join(err, appendFrom(ctx, m.root, f, filepath.Join(dir, f.to), true))
	}
	// The tombstone keeps the node from taking it for an attempt that it was about to start.
	return errors.Join(err, supervisor.Bury(dir))
}

func (a *importItem) staged(p pastPart) string {
	return filepath.Join(a.files, strconv.Itoa(p.attempt))
}

func (a *importItem) warn(text string) {
	a.line.Warning = strings.TrimPrefix(a.line.Warning+"; "+text, "; ")
}

// told is the line about a run.
func (a *importItem) told() api.Imported {
	if a.err != nil {
		a.line.State = api.ImportLeftOut
		a.line.Message = a.err.Error()
	}
	return a.line
}

// command returns the command that stores a run, after restoring its code if it has any.
func (m *importing) command(ctx context.Context, a *importItem) *fsm.Import {
	r := a.run
	c := &fsm.Import{Node: m.Member.ID(), Origin: r.origin, Spec: r.spec(), StartedAt: r.started.UTC(), EndedAt: r.ended.UTC(), Class: r.class, Message: message.Plain(r.message)}
	var err error
	if x := r.export; x != nil {
		c.Message = x.Run.Codes.Of("message", x.Run.Message) // its code tells which parts are private
		c.Results = x.Results
		c.User = x.Run.User
		c.Tags = x.Run.Tags
		c.Notes = x.Run.Notes
		c.ExitCode = x.Run.ExitCode
		var got spec.Received
		for _, p := range x.Run.Received {
			got.Parameters = append(got.Parameters, spec.Parameter{Key: p.Key, Value: p.Value})
		}
		c.Received = got.Encode(credential.Mask{})
		if c.Spec.Code, err = m.restoreCode(ctx, x); err != nil {
			a.warn(fmt.Sprint("its code could not be restored: ", err))
		}
		v := m.Member.State().View()
		switch e := x.submission(v); {
		case a.known != nil || e == nil || e.Status.Ended():
		case v.AwaitsImport(e.ID) && e.ImportedAttempt == 0 && r.origin == api.ExportOrigin+x.Key:
			c.Finishes = e.ID
		default:
			a.warn(fmt.Sprintf("the cluster also runs it again; to stop that: cvlab cancel %d", e.ID))
		}
	} else if a.known == nil {
		dir := a.staged(r.parts[0])
		if c.Results, err = m.Charts.SummarizeDir(ctx, r.project, r.epochs, dir, dir+"-columns"); err != nil {
			m.Logger.InfoContext(ctx, "could not summarize the metrics of an imported run", "run", r.name, "error", err)
		}
	}
	return c
}

func (m *importing) commit(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	res, err := m.Member.Propose(ctx, fsm.Entry{By: m.by, At: time.Now().UTC(), Command: c})
	if err == nil && !res.Refused() {
		err = m.Member.WaitIndex(ctx, res.Index)
	}
	switch {
	case err != nil:
		return res, fmt.Errorf("could not store the run; repeat the import: %w", err)
	case res.Refused():
		return res, errors.New(res.Message.String())
	}
	return res, nil
}

// copy brings a run's files to its place in the stage, as the run itself would have left them.
func (m *importing) copy(ctx context.Context, a *importItem) error {
	for _, p := range a.parts {
		dir := a.staged(p)
		mode := fs.FileMode(0o755)
		if a.run.export != nil { // it may be of a private project, and its files are not masked
			mode = 0o700
		}
		err := os.MkdirAll(dir, mode)
		for _, f := range p.files {
			if err == nil && f.Link == "" {
				err = appendFrom(ctx, m.root, f, filepath.Join(dir, filepath.FromSlash(f.to)), false)
			}
		}
		if err == nil {
			err = createLinks(dir, p.files)
		}
		config := filepath.Join(dir, "config.yaml")
		if _, absent := os.Lstat(config); err == nil && absent != nil && a.run.config != "" {
			err = os.WriteFile(config, []byte(a.run.config), 0o644)
		}
		if err != nil {
			return errors.Join(fmt.Errorf("copy its files: %w", err), os.RemoveAll(a.files))
		}
	}
	return nil
}

// createLinks creates the links among files. They come last, so that nothing is written through
// one.
func createLinks(dir string, files []pastFile) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, f := range files {
		if f.Link != "" {
			err = errors.Join(err, root.MkdirAll(filepath.Dir(f.to), 0o755), root.Symlink(runs.UnescapePath(f.Link), f.to))
		}
	}
	return err
}

// appendFrom appends a file of root to another one, which it creates if necessary.
func appendFrom(ctx context.Context, root *os.Root, f pastFile, to string, sync bool) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	from, info, err := openRegular(root, f.from)
	if err != nil {
		return err
	}
	defer from.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = out.Seek(0, io.SeekEnd) // O_APPEND would rule out copy_file_range
	for n := int64(1); err == nil && n > 0; {
		if err = ctx.Err(); err == nil {
			n, err = io.CopyN(out, from, 64<<20)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	if err == nil && f.Mode != 0 {
		err = out.Chmod(f.Mode.Perm() | 0o400)
	}
	if err == nil && sync {
		err = out.Sync()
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
