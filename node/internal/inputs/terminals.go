package inputs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/server"
)

// terminals does what the state asks of the machine that has a submission's data: it reads
// directories and originals, and puts back what runs have written.
type terminals struct {
	*Scans
	ended signal

	mu   sync.Mutex
	busy map[string]bool // by the key of a task
}

// taskRetry is the pause after a task has failed.
const taskRetry = 2 * time.Second

// follow starts the tasks that the state has for this machine, until ctx is done.
func (t *terminals) follow(ctx context.Context) error {
	t.busy = map[string]bool{}
	for {
		began := time.Now()
		changed := t.opts.Member.State().Changed()
		t.mu.Lock()
		for key, task := range t.tasks(t.view()) {
			if !t.busy[key] {
				t.busy[key] = true
				t.background.start(func(ctx context.Context) { t.perform(ctx, key, task) })
			}
		}
		t.mu.Unlock()
		// Examining a long queue must take only a small part of a core.
		if backoff.Sleep(ctx, min(max(20*time.Since(began), 5*time.Millisecond), time.Second)) != nil {
			return ctx.Err()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-t.ended:
		}
	}
}

func (t *terminals) perform(ctx context.Context, key string, task func(context.Context) error) {
	if err := task(ctx); err != nil && ctx.Err() == nil {
		t.opts.Logger.InfoContext(ctx, "a task for a submission's data failed and will be retried", "task", key, "error", err)
		_ = backoff.Sleep(ctx, taskRetry)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.busy, key)
	t.ended.send()
}

// tasks returns what there is to do, by keys. One reading serves all batches that wait for it.
func (t *terminals) tasks(v fsm.View) map[string]func(context.Context) error {
	tasks := map[string]func(context.Context) error{}
	waiting := map[string][]*fsm.Batch{}
	for b := range v.BatchesWithInputs() {
		for _, d := range v.Unchecked(&b.Spec) {
			if key := "check " + d.String(); d.Node == t.self {
				waiting[key] = append(waiting[key], b)
				tasks[key] = func(ctx context.Context) error { return t.checkDataset(ctx, d, waiting[key]) }
			}
		}
		if b.Scan.Wanted && b.Spec.Terminal.Node == t.self {
			key := fmt.Sprint("scan ", b.User, b.Spec.Directories())
			waiting[key] = append(waiting[key], b)
			tasks[key] = func(ctx context.Context) error { return t.scanDirectories(ctx, v, waiting[key]) }
		}
	}
	for _, id := range v.PutBacks() {
		e := v.Experiment(id)
		if s := v.Spec(e); s.Terminal.Node == t.self {
			key := "put back " + e.User // one at a time, in order
			if e.PutBack.Delayed {
				key += " from " + v.Attempt(e.Token).Node
			}
			if tasks[key] == nil {
				tasks[key] = func(ctx context.Context) error { return t.putBack(ctx, e) }
			}
		}
	}
	return tasks
}

// checkDataset records a new version if a dataset's original has changed. If it cannot be read, as
// when its owner has deleted it after a sync, the current version stays.
func (t *terminals) checkDataset(ctx context.Context, d *fsm.Dataset, batches []*fsm.Batch) error {
	order := server.ScanOrder{User: d.Owner, Dataset: d.Name, Path: d.Path, Update: true}
	if _, err := t.register(ctx, order, func(trees.Progress) {}); ctx.Err() != nil {
		return err
	} else if err != nil {
		t.opts.Logger.InfoContext(ctx, "could not read the original of a dataset", "dataset", d.String(), "error", err)
	}
	defer t.wakeup.send()
	for _, b := range batches {
		if _, err := t.persist(ctx, t.self, &fsm.UseLatest{Batch: b.ID, Node: t.self}); err != nil {
			return err
		}
	}
	return nil
}

// scanDirectories reads the directories that some batches have in common, as of the state v.
func (t *terminals) scanDirectories(ctx context.Context, v fsm.View, batches []*fsm.Batch) error {
	defer t.wakeup.send()
	user := batches[0].User
	directories := batches[0].Spec.Directories()
	if err := t.mayScan(ctx, server.ScanOrder{User: user}); err != nil {
		return t.reportScan(ctx, batches, fsm.ReportScan{Seen: v.Index(), Problem: plain(err)})
	}
	// Until the report is committed, the disk is ahead of the state.
	unlock, err := t.lockDirectories(ctx, user, &batches[0].Spec)
	if err != nil {
		return err
	}
	defer unlock()
	report := fsm.ReportScan{Seen: v.Index()}
	before := t.firstStart(batches[len(batches)-1])
	for _, d := range directories {
		info, err := t.scanDirectory(ctx, user, d, before)
		if ctx.Err() != nil || errors.Is(err, trees.ErrChanged) { // something is writing there
			return err
		}
		if err != nil {
			report = fsm.ReportScan{Seen: v.Index(), Problem: t.scanFailure(user, d.Path, err)}
			break
		}
		report.Trees = append(report.Trees, info)
	}
	return t.reportScan(ctx, batches, report)
}

// lockDirectories keeps scans and deliveries out of the unregistered data of a spec.
func (t *terminals) lockDirectories(ctx context.Context, user string, s *fsm.Spec) (unlock func(), _ error) {
	paths := map[string]bool{}
	for _, d := range s.Directories() {
		paths[d.Path] = true
	}
	for _, own := range s.OwnData() {
		paths[own.Path] = true
	}
	var held []func()
	unlock = func() {
		for _, release := range held {
			release()
		}
	}
	for _, name := range slices.Sorted(maps.Keys(paths)) {
		release, err := t.lineages.lock(ctx, lineage{user, name, trees.Dataset})
		if err != nil {
			unlock()
			return nil, err
		}
		held = append(held, release)
	}
	return unlock, nil
}

func (t *terminals) reportScan(ctx context.Context, batches []*fsm.Batch, report fsm.ReportScan) error {
	for _, b := range batches {
		report.Batch = b.ID
		if _, err := t.persist(ctx, t.self, new(report)); err != nil {
			return err
		}
	}
	return nil
}

// treeOf returns the root and the header of a directory's trees.
func treeOf(user string, d fsm.Directory) (string, trees.Header) {
	h := trees.Header{Owner: user, Kind: trees.Dataset, Lineage: d.Path, Include: d.Only}
	h.Exclude = slices.AppendSeq(slices.Clone(d.Except), maps.Keys(d.Links))
	if !d.File {
		return d.Path, h
	}
	h.Include = []string{path.Base(d.Path)}
	return path.Dir(d.Path), h
}

func (t *terminals) scanDirectory(ctx context.Context, user string, d fsm.Directory, before time.Time) (fsm.TreeInfo, error) {
	root, header := treeOf(user, d)
	var result trees.Result
	began := time.Now()
	err := t.watch.run(ctx, root, stallTime, func(ctx context.Context, alive func()) (err error) {
		if err := t.asUser(ctx, user, func() error { return localdata.Provide(d) }); err != nil {
			return err
		}
		result, err = t.cache.ScanBefore(ctx, root, header, before, advancing(alive, func(trees.Progress) {}))
		return err
	})
	if err != nil {
		return fsm.TreeInfo{}, err
	}
	t.originals.looked(result.ID, began)
	return t.describe(ctx, result, root), nil
}

// firstStart returns when the first of a batch's running attempts began to use its directories in
// place, or the zero time. What has appeared since may be a cache that is half written. Attempts
// from before the last change do not count, since the scan must include that.
func (t *terminals) firstStart(b *fsm.Batch) (first time.Time) {
	v := t.view()
	for a := range v.Open(t.self) {
		e := v.Experiment(a.Experiment)
		if e.Batch != b.ID || e.Copies != nil || a.Token.Index < b.Scan.Changed {
			continue
		}
		began := time.Now() // it has not been launched yet
		dir := filepath.Join(t.opts.RunsDir, strconv.FormatUint(e.ID, 10), strconv.Itoa(a.Number))
		if record, found := places.Read(workdir.State(dir)); found {
			began = record.Made
		}
		if first.IsZero() || began.Before(first) {
			first = began
		}
	}
	return first
}
