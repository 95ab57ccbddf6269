// Package checkpoint detects the checkpoints that a running attempt completes, and publishes them to
// the cluster.
package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

// Dir is CVLAB_CKPT_DIR below the run directory.
const Dir = "checkpoints"

const (
	// PollInterval is how often a running attempt is looked at: a read of one small file.
	PollInterval = 500 * time.Millisecond
	// MinInterval keeps a job that finishes a checkpoint with every batch from filling the cluster's log: what comes sooner is
	// overtaken, or waits so long. The last one of an attempt does not wait.
	MinInterval = 2 * time.Second
	// ScanInterval is how often the directory itself is listed, for those that no supervisor has noted.
	ScanInterval = 5 * time.Second
	// FinalTimeout is how long the end of an attempt waits for its last checkpoint to be read; its GPU is not free meanwhile.
	// A minute reads tens of GB.
	FinalTimeout = time.Minute
	// maxNames is how many names of a checkpoint directory are looked through for announcements.
	maxNames = 10_000
)

// RunDirs locates the run directories of this machine.
type RunDirs interface {
	Runs() string
	RunDir(experiment uint64, attempt int) string
	Recreate(experiment uint64, attempt int, owner *account.Account) error
}

// Summer computes the digest by which the archive identifies a file; see archive.Publisher.
type Summer interface {
	SumContent(ctx context.Context, from io.Reader) (archive.ManifestFile, error)
}

// Options configure a Watcher.
type Options struct {
	Replica *replica.Replica
	Dirs    RunDirs
	Archive Summer // if nil, files are identified by SHA-256
	// LogPath returns the path of an attempt's output. Manifests are stored in the same directory.
	LogPath func(token string) string
	Logger  *slog.Logger

	DiskMeter diskbudget.Meter // may be nil
}

// Watcher publishes the checkpoints of all attempts on one machine.
type Watcher struct {
	o       Options
	reading chan struct{} // holds one while a checkpoint's file is read
}

// NewWatcher returns a Watcher. It does nothing until Publish is called.
func NewWatcher(o Options) *Watcher { return &Watcher{o: o, reading: make(chan struct{}, 1)} }

// publisher makes the checkpoints of one attempt known.
type publisher struct {
	Options
	preempted <-chan struct{} // closed when a preemption waits for the next checkpoint
	token     fsm.Token
	late      bool             // see fsm.Publish.Late
	rights    *account.Account // of the attempt, nil for the node's own
	kept      archive.Publisher
	journal   journal
	listed    time.Time // when announcements were looked for last
	proposed  time.Time // when a checkpoint was published last
	size      uint64    // of that one, in bytes
	failed    string    // the last complaint, so that it is said once
}

// candidate is something that may be a whole checkpoint.
type candidate struct {
	path         string    // below the run directory
	announcement string    // the file that names it, "" for what was renamed into place
	at           time.Time // of the announcement
}

// Publish makes checkpoints of an attempt known, until ended is closed and what was there then is known too, or ctx ends.
func (w *Watcher) Publish(ctx context.Context, token fsm.Token, rights *account.Account, preempted, ended <-chan struct{}) {
	p := &publisher{Options: w.o, token: token, rights: rights, preempted: preempted, kept: w.kept(token)}
	p.readJournal(ctx)
	tick := time.NewTicker(PollInterval)
	defer tick.Stop()
	reading, stop := context.WithCancel(ctx)
	defer stop()
	for {
		// A read that the end interrupts would only begin again, so it goes on; the time limit counts from the end.
		select {
		case <-ctx.Done():
			return
		case <-ended:
		case <-tick.C:
		}
		over := false
		select {
		case <-ended:
			over = true
			w.o.Replica.AwaitAttempt(ctx, token)
			timer := time.AfterFunc(FinalTimeout, stop)
			defer timer.Stop()
		default:
		}
		p.look(ctx, reading, over)
		if over || ctx.Err() != nil {
			return
		}
	}
}

// PublishLast publishes the last checkpoint of an attempt that has exited. If the machine has rebooted
// since, it does so even if the cluster has closed the attempt.
func (w *Watcher) PublishLast(ctx context.Context, token fsm.Token, rights *account.Account, rebooted bool) {
	p := &publisher{Options: w.o, token: token, rights: rights, kept: w.kept(token)}
	p.readJournal(ctx)
	w.o.Replica.AwaitAttempt(ctx, token)
	p.late = rebooted
	reading, stop := context.WithTimeout(ctx, FinalTimeout)
	defer stop()
	p.look(ctx, reading, true)
}

// look publishes the newest checkpoint that is not known yet. Older ones were overtaken and are left out. Reading ends with
// reading; what was read is proposed for as long as ctx lives.
func (p *publisher) look(ctx, reading context.Context, last bool) {
	v := p.Replica.View()
	a := v.Attempt(p.token)
	if a == nil || !a.Open() && (!p.late || v.Superseded(a)) || a.Node != p.Replica.ID() {
		return // not known here yet, or closed: then nobody wants its checkpoints any more
	}
	if !last && time.Since(p.proposed) < p.between() {
		return
	}
	renames, err := supervisor.ReadRenames(p.kept.Records)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.complain(ctx, "supervisor's rename log", err)
	}
	list := last || time.Since(p.listed) >= ScanInterval
	if renames.Count <= p.journal.Handled && !list {
		return
	}
	run, err := archive.OpenRunDir(p.Dirs.Runs(), runs.Of(a))
	if errors.Is(err, fs.ErrNotExist) && !last {
		// Somebody has removed it while the job runs, to free some disk. What the job writes from now on has a place again.
		err = errors.Join(err, p.Dirs.Recreate(a.Experiment, a.Number, p.rights))
	}
	if err != nil {
		p.complain(ctx, "run directory", err)
		return
	}
	defer run.Close()
	candidates := p.candidates(ctx, run, renames)
	if list {
		p.listed = time.Now()
		candidates = append(candidates, p.announced(ctx, run, candidates)...)
	}
	for _, c := range candidates {
		if p.tryPublish(ctx, reading, run, a, c) {
			break
		}
		// A context is canceled before its children, so reading may not report the shutdown yet.
		if ctx.Err() != nil || reading.Err() != nil {
			return // the next daemon checks again, or the attempt ended too long ago
		}
	}
	for _, c := range candidates {
		if c.announcement != "" {
			_ = run.Remove(c.announcement) // a directory that does not let us costs a look now and then
		}
	}
	if renames.Count > p.journal.Handled {
		p.journal.Handled = renames.Count
		p.writeJournal(ctx)
	}
}

// candidates gives what was renamed into place since the last look, the newest first.
func (p *publisher) candidates(ctx context.Context, run *archive.RunDir, r supervisor.Renames) []candidate {
	var list []candidate
	for i := len(r.Newest) - 1; i >= 0 && r.Newest[i].N > p.journal.Handled; i-- {
		name := r.Newest[i].Name
		switch at := path.Join(Dir, name); {
		case runs.IsAnnouncement(name):
			if c, ok := p.announcement(ctx, run, at); ok {
				list = append(list, c)
			}
		case !unfinished(name) && archive.ValidCheckpoint(at):
			list = append(list, candidate{path: at})
		}
	}
	return list
}

// announced looks for announcements in the directory itself: those that came before somebody watched, or faster than they could be noted.
func (p *publisher) announced(ctx context.Context, run *archive.RunDir, known []candidate) []candidate {
	d, _, err := run.Open(Dir)
	if err != nil {
		return nil // the job has removed it
	}
	defer d.Close()
	names, err := d.Readdirnames(maxNames)
	if err != nil && !errors.Is(err, io.EOF) {
		p.complain(ctx, "checkpoint directory", err)
	}
	if len(names) == maxNames {
		p.complain(ctx, "checkpoint directory", fmt.Errorf("only the first %d entries were checked", maxNames))
	}
	var list []candidate
	for _, name := range names {
		at := path.Join(Dir, name)
		isKnown := slices.ContainsFunc(known, func(k candidate) bool { return k.announcement == at })
		if runs.IsAnnouncement(name) && !isKnown {
			if c, ok := p.announcement(ctx, run, at); ok {
				list = append(list, c)
			}
		}
	}
	slices.SortFunc(list, func(a, b candidate) int { return b.at.Compare(a.at) })
	return list
}

// announcement reads one; what makes no sense is removed, so that it is complained about once.
func (p *publisher) announcement(ctx context.Context, run *archive.RunDir, at string) (candidate, bool) {
	f, info, err := run.Open(at)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			p.complain(ctx, at, errors.Join(err, run.Remove(at))) // a link itself, never what it points to
		}
		return candidate{}, false
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, MaxAnnouncement+1))
	if err == nil && len(data) > MaxAnnouncement {
		err = fmt.Errorf("announcement exceeds %d bytes", MaxAnnouncement)
	}
	var to string
	if err == nil {
		to, err = decodeAnnouncement(data)
	}
	if err != nil {
		p.complain(ctx, at, errors.Join(err, run.Remove(at)))
		return candidate{}, false
	}
	return candidate{path: to, announcement: at, at: info.ModTime()}, true
}

// tryPublish reads one candidate and proposes it. It says whether the look is done: with this one, or with all of them.
func (p *publisher) tryPublish(ctx, reading context.Context, run *archive.RunDir, a *fsm.Attempt, c candidate) bool {
	at, begun := c.path, time.Now()
	if p.kept.Sum = archive.SumSHA256; p.Archive != nil {
		p.kept.Sum = p.Archive.SumContent
	}
	files, err := p.kept.Read(reading, run, at)
	defer func() {
		if err := p.kept.Discard(); err != nil {
			p.complain(ctx, at, err)
		}
	}()
	if err != nil {
		if ctx.Err() == nil {
			p.complain(ctx, at, err)
		}
		return false
	}
	m := archive.Manifest{Experiment: a.Experiment, Attempt: a.Number, Path: at, Files: files}
	data, digest, err := m.Encode()
	if err != nil {
		p.complain(ctx, at, err)
		return false
	}
	if c.announcement != "" && at == p.journal.Path && digest == p.journal.Digest {
		return true // renamed and announced
	}
	p.journal.Seq = max(p.journal.Seq, p.Replica.LastPublished(p.token, a.Experiment)) + 1
	if err = p.kept.Keep(p.journal.Seq, data); err == nil { // the number after it, so that none is used for two
		err = p.storeJournal()
	}
	if err != nil {
		p.complain(ctx, at, err)
		return false
	}
	p.Logger.InfoContext(ctx, "checkpoint read", "token", p.token.String(), "path", at, "files", len(files), "bytes", m.Size(), "took", time.Since(begun).Round(time.Millisecond))
	r, err := p.Replica.Propose(ctx, &fsm.Publish{
		Token: p.token, Node: p.Replica.ID(), Seq: p.journal.Seq, Path: at, Files: len(files), Size: m.Size(), Digest: digest,
		Written: p.written(run, files, begun), Late: p.late,
	})
	if err != nil {
		return false // the daemon ends; the next one reads it again
	}
	if r.Refused() {
		p.complain(ctx, at, errors.Join(errors.New(r.Message.String()), p.kept.Withdraw(p.journal.Seq)))
		return true
	}
	p.journal.Path, p.journal.Digest, p.proposed, p.size = at, digest, time.Now(), m.Size()
	p.writeJournal(ctx)
	if err := p.kept.DropReplaced(p.journal.Seq, p.size); err != nil {
		p.complain(ctx, "previous checkpoint", err)
	}
	p.failed = ""
	p.Logger.InfoContext(ctx, "checkpoint published", "token", p.token.String(), "path", at, "seq", p.journal.Seq)
	return true
}

// complain says why something is not published, once.
func (p *publisher) complain(ctx context.Context, what string, why error) {
	if text := what + ": " + why.Error(); text != p.failed {
		p.failed = text
		p.Logger.InfoContext(ctx, "no checkpoint was published", "token", p.token.String(), "path", what, "why", why)
	}
}

// kept has the checkpoints that an attempt publishes.
func (w *Watcher) kept(token fsm.Token) archive.Publisher {
	return archive.Publisher{Records: filepath.Dir(w.o.LogPath(token.String())), Turn: w.TakeTurn, DiskMeter: w.o.DiskMeter}
}

// DropEnded lets go of the checkpoints that an ended attempt need not keep any more.
func (w *Watcher) DropEnded(ctx context.Context, token fsm.Token, as fsm.Class) {
	dir := ""
	if a := w.o.Replica.View().Attempt(token); a != nil {
		dir = w.o.Dirs.RunDir(a.Experiment, a.Number)
	}
	kept := w.kept(token)
	if err := kept.DropEnded(as == fsm.ClassCompleted, dir); err != nil {
		w.o.Logger.InfoContext(ctx, "failed to remove unneeded checkpoints", "token", token.String(), "error", err)
	}
}

// TakeTurn waits until no other checkpoint's file is read on this machine: reading is nothing urgent and should disturb nobody.
func (w *Watcher) TakeTurn(ctx context.Context) (done func(), err error) {
	return chans.Acquire(ctx, w.reading)
}

// copyRate is how many bytes of checkpoints are published in a second at most, where there are other machines: the state remembers the
// newest few, and one of these must have been copied to another machine in the time that it takes to copy two.
const copyRate = 200 << 20

// between is how long after the last publication the next may come.
func (p *publisher) between() time.Duration {
	if chans.IsClosed(p.preempted) { // somebody waits for it
		return MinInterval
	}
	if a := p.Replica.View().Attempt(p.token); a != nil && a.Pause != nil {
		return MinInterval
	}
	nodes := 0
	for n := range p.Replica.View().Nodes() {
		if !n.Removed {
			nodes++
		}
	}
	if nodes < 2 {
		return MinInterval
	}
	return max(MinInterval, time.Duration(float64(p.size)/copyRate*float64(time.Second)))
}

// written says when a program has finished writing a checkpoint that was whole at a time. Files that were
// copied with the date of their originals are older than the run.
func (p *publisher) written(run *archive.RunDir, files []archive.ManifestFile, whole time.Time) time.Time {
	v := p.Replica.View()
	var last time.Time
	for _, f := range files {
		if info, err := run.Stat(f.Path); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	if a := v.Attempt(p.token); a == nil || last.Before(a.StartedAt) || last.After(whole) {
		last = whole
	}
	return last.UTC()
}
