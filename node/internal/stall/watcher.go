package stall

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/node/internal/shortage"
)

// Options configures a Watcher.
type Options struct {
	Self    string // this node's ID
	View    func() fsm.View
	Commit  func(context.Context, fsm.Entry) (fsm.Result, error)
	Runner  Runner
	Peers   *peer.Client
	RunsDir string
	// Utilization returns the mean utilization of each GPU during a recent span, between 0 and 1.
	// It omits those that report none.
	Utilization func(gpus []string, span time.Duration) []float64
	// Floor is the shortest silence that counts as a stall; 0 means DefaultFloor.
	Floor  time.Duration
	Logger *slog.Logger
}

// Status is the assessment of an attempt, as it appears in health reports.
type Status struct {
	Token fsm.Token `json:"t"`
	// Since is the Unix time of the last progress of a stalled attempt, and otherwise 0.
	Since int64 `json:"s,omitempty"`
	// Longest is its longest earlier pause in seconds, or 0 if it has no history.
	Longest int64 `json:"l,omitempty"`
	// WaitsForFiles reports that it spends most of its time blocked on files.
	WaitsForFiles bool `json:"f,omitempty"`
	// Loader is set if a GPU of the reporting machine waits for its DataLoader.
	Loader LoaderWait `json:"d,omitzero"`
}

// assessment is the published state of a watched attempt.
type assessment struct {
	Status
	overdue bool
}

// Watcher watches the attempts that run on this machine, and reads the stacks of any attempt.
type Watcher struct {
	o       Options
	every   time.Duration // between samples
	machine *machine

	mu      sync.Mutex
	watched map[fsm.Token]assessment
	loaders map[fsm.Token]LoaderWait
}

const (
	// samplesPerFloor determines the sampling interval: 10 s by default.
	samplesPerFloor = 60
	// samplesPerSave bounds the observation that a restart of the node loses.
	samplesPerSave = 6
	// requestTimeout limits a sample or a commit.
	requestTimeout = 10 * time.Second
)

// New returns a Watcher, which watches nothing before Run.
func New(o Options) *Watcher {
	o.Floor = cmp.Or(o.Floor, DefaultFloor)
	every := min(max(o.Floor/samplesPerFloor, 50*time.Millisecond), DefaultFloor/samplesPerFloor)
	return &Watcher{
		o: o, every: every, watched: map[fsm.Token]assessment{}, loaders: map[fsm.Token]LoaderWait{},
		machine: &machine{runner: o.Runner, runsDir: o.RunsDir, maxAge: every},
	}
}

// Run watches until ctx is done. Each attempt has its own goroutine, so that a hung file system or
// an unreachable rank delays only the runs that use it.
func (w *Watcher) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		for a := range w.o.View().Open(w.o.Self) {
			if _, _, ok := w.responsible(a.Token); ok && claim(w, w.watched, a.Token) {
				wg.Go(func() { w.watch(ctx, a) })
			}
			if len(w.gpusHere(a.Token)) > 0 && claim(w, w.loaders, a.Token) {
				wg.Go(func() { w.watchLoaders(ctx, a.Token) })
			}
		}
		if err := backoff.Sleep(ctx, w.every); err != nil {
			return err
		}
	}
}

// responsible returns an attempt and its experiment if this machine must watch it. A gang is
// watched by the machine of its lowest rank that is still running.
func (w *Watcher) responsible(token fsm.Token) (*fsm.Attempt, *fsm.Experiment, bool) {
	v := w.o.View()
	a := v.Attempt(token)
	if a == nil || a.State != fsm.AttemptStarted {
		return nil, nil, false
	}
	e := v.Experiment(a.Experiment)
	if e == nil || e.Token != token || v.Spec(e).Interactive {
		return nil, nil, false
	}
	_, stopping := e.Stop(a)
	nodes := running(a)
	return a, e, stopping == "" && len(nodes) > 0 && nodes[0] == w.o.Self
}

// running returns the nodes on which an attempt has not ended, by rank.
func running(a *fsm.Attempt) (nodes []string) {
	for _, p := range a.Parts() {
		if p.Open() {
			nodes = append(nodes, p.Node)
		}
	}
	return nodes
}

// claim reports whether an attempt was not in one of w's maps yet, and adds it.
func claim[V any](w *Watcher, assessments map[fsm.Token]V, token fsm.Token) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	v, watched := assessments[token]
	assessments[token] = v
	return !watched
}

func release[V any](w *Watcher, assessments map[fsm.Token]V, token fsm.Token) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(assessments, token)
}

// Statuses returns the attempts that are stalled or wait for files or data, ordered by token.
func (w *Watcher) Statuses() (list []Status) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for token, v := range w.watched {
		v.Loader = w.loaders[token]
		if v.Since != 0 || v.WaitsForFiles {
			list = append(list, v.Status)
		}
	}
	for token, l := range w.loaders {
		if l.Percent > 0 && !slices.ContainsFunc(list, func(s Status) bool { return s.Token == token }) {
			list = append(list, Status{Token: token, Loader: l})
		}
	}
	slices.SortFunc(list, func(a, b Status) int { return cmp.Compare(a.Token.String(), b.Token.String()) })
	return list
}

// Overdue reports whether an attempt has been silent for too long to predict its end.
func (w *Watcher) Overdue(token fsm.Token) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.watched[token].overdue
}

// watch samples an attempt until it ends or ctx is done.
func (w *Watcher) watch(ctx context.Context, a *fsm.Attempt) {
	token := a.Token
	defer release(w, w.watched, token)
	r := w.restore(ctx, a)
	var wait fileWait
	for n, last := 1, time.Now(); ; n++ {
		a, e, ok := w.responsible(token)
		if !ok {
			return
		}
		p := policy{floor: w.o.Floor, restarts: e.Stalls}
		before := r
		s, err := w.sample(ctx, a, r.Seen)
		now := time.Now()
		switch {
		case err != nil: // without a sample of every rank, silence proves nothing
			w.o.Logger.DebugContext(ctx, "could not sample the activity of a run", "token", token.String(), "error", err)
		case !s.frozen:
			r.Detector.observe(p, now.Sub(last), s.progressed)
			wait.observe(s.blocked)
			if s.progressed {
				r.Since = now
				r.Captured = false
				r.Reported = false
			}
			if r.Detector.stalled(p) {
				w.handleStall(ctx, a, e, &r)
			} else {
				w.keepEarlyStacks(ctx, a, p, &r, s.progressed)
			}
		}
		last = now
		if n%samplesPerSave == 0 || r.Reported != before.Reported || r.Captured != before.Captured {
			if err := w.machine.store(token, recordFile, r); err != nil {
				w.o.Logger.DebugContext(ctx, "could not save the pauses of a run", "token", token.String(), "error", err)
			}
		}
		w.publish(token, r, p, wait.waits)
		if backoff.Sleep(ctx, w.every) != nil {
			return
		}
	}
}

// restore returns the stored record of an attempt. A new attempt inherits the longest pause of the
// latest earlier one whose machine responds.
func (w *Watcher) restore(ctx context.Context, a *fsm.Attempt) record {
	var r record
	if err := w.machine.load(a.Token, recordFile, &r); err == nil && r.Seen != nil {
		return r
	}
	r = record{Since: time.Now(), Seen: map[string]activity{}}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	v := w.o.View()
	for a = v.Attempt(a.Previous); a != nil && ctx.Err() == nil; a = v.Attempt(a.Previous) {
		if earlier, err := request(ctx, w, a.Node, recordPath, a.Token, w.localRecord); err == nil && earlier != nil {
			r.Detector.Longest = earlier.Detector.Longest
			break
		}
	}
	return r
}

// summary combines the samples of an attempt's machines.
type summary struct{ progressed, frozen, blocked bool }

// sample samples all machines of an attempt and updates seen. Progress on any of them is progress
// of the attempt, since usually only one rank prints.
func (w *Watcher) sample(ctx context.Context, a *fsm.Attempt, seen map[string]activity) (s summary, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, node := range running(a) {
		old := seen[node]
		now, err := request(ctx, w, node, activityPath, a.Token, func(ctx context.Context, token fsm.Token) (activity, error) {
			return w.machine.sample(ctx, token, old)
		})
		if err != nil {
			return s, err
		}
		s = summary{now.progressedSince(old), s.frozen || now.Frozen, s.blocked || now.Blocked}
		if s.frozen {
			break // its last writes are noticed after the thaw
		}
		seen[node] = now
		if s.progressed {
			break
		}
	}
	return s, nil
}

// handleStall saves the stacks and notifies the owner. A restart waits for the next sample, which
// confirms that the attempt has not resumed meanwhile.
func (w *Watcher) handleStall(ctx context.Context, a *fsm.Attempt, e *fsm.Experiment, r *record) {
	logger := w.o.Logger.With("token", a.Token.String(), "experiment", a.Experiment)
	if !r.Captured {
		logger.InfoContext(ctx, "stalled", "quiet", r.Detector.Quiet, "longest_pause", r.Detector.Longest)
		stacks := w.Capture(ctx, a)
		if ctx.Err() != nil {
			return
		}
		stacks.Saved, r.Captured = true, true
		if err := w.machine.store(a.Token, stacksFile, stacks); err != nil {
			logger.WarnContext(ctx, "could not save the stacks of a stalled run", "error", err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	quiet := max(time.Since(r.Since), r.Detector.Quiet)
	switch {
	case !r.Reported:
		report := &fsm.ReportStall{Token: a.Token, Quiet: fsm.Duration(quiet), LongestPause: fsm.Duration(r.longestPause())}
		_, err := w.o.Commit(ctx, fsm.Entry{By: w.o.Self, At: time.Now().UTC(), Command: report})
		r.Reported = err == nil
		if !r.Reported {
			logger.InfoContext(ctx, "could not report a stall; retrying", "error", err)
		}
	case w.o.View().Spec(e).OnStall == fsm.StallRestart:
		why := message.New("stall.stopped", "quiet", quiet.Round(time.Second), "experiment", a.Experiment, "attempt", a.Number)
		if err := w.o.Runner.Stop(ctx, a.Token.String(), shortage.Reason(fsm.ClassStalled, why).Encode()); err != nil {
			logger.InfoContext(ctx, "could not stop a stalled run; retrying", "error", err)
		}
	}
}

// longestPause returns the longest pause as users see it: in whole seconds, or 0 without a history.
func (r record) longestPause() time.Duration {
	if !r.Detector.hasHistory() {
		return 0
	}
	return max(r.Detector.Longest.Round(time.Second), time.Second)
}

func (w *Watcher) publish(token fsm.Token, r record, p policy, waitsForFiles bool) {
	v := assessment{Token: token, WaitsForFiles: waitsForFiles, overdue: r.Detector.overdue(p)}
	if r.Detector.stalled(p) {
		v.Since = r.Since.Unix()
		v.Longest = int64(r.longestPause().Seconds())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.watched[token] = v
}
