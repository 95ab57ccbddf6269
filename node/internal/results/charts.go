// Package results derives what users see of runs from their files: metric curves, progress,
// summaries and search scores. It also records the machine's telemetry.
package results

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/node/internal/trainings"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// Charts reads the metrics of attempts. It follows local attempts continuously, so that a request
// never waits for a file. For other attempts it asks their machine, and reads copies of their files
// only while that machine is unreachable.
type Charts struct {
	Self   string // this node's ID
	Member member
	Peers  *peer.Client
	// RunsDir holds the files of local attempts, and CacheDir the columns that are derived from
	// them.
	RunsDir, CacheDir string
	Files             runaccess.Source
	Reading           func(*fsm.Attempt) gpu.Reading // the newest GPU reading, as it applies to one attempt
	Masks             func(*fsm.Experiment) (runaccess.Masks, error)
	SQLite            metrics.SQLite
	Telemetry         *Telemetry
	Commit            func(context.Context, fsm.Entry) (fsm.Result, error)
	Logger            *slog.Logger
	Away              func(node string) bool // reports whether a machine is known to be unreachable
	// Overdue reports whether an attempt has been silent for too long to predict its end. It may be
	// nil.
	Overdue func(fsm.Token) bool
	// Local selects from the files of this machine's attempts. If it is nil, Files lists them all.
	Local localFiles
	// Running returns the tokens of the attempts that have a supervisor on this machine.
	Running func() []string

	mu      sync.Mutex
	open    map[fsm.Token]*opened
	reached map[uint64]printed.Progress // progress of the local attempts

	// unread is the latest attempt for which Final has run out of time.
	unread atomic.Pointer[fsm.Token]
}

// localFiles is the part of the archive that Charts uses directly.
type localFiles interface {
	MetricsFiles(context.Context, runs.Ref) ([]runs.File, error)
	SavedFiles(context.Context, runs.Ref) ([]runs.File, error)
}

// member is the part of the cluster member that Charts uses.
type member interface {
	peer.Leadership
	State() *fsm.State
	Health() []membership.Health
}

// opened is one attempt whose columns are open.
type opened struct {
	files runFiles
	run   *metrics.Run
	said  said
	pace  printed.Pace // like noted, only poll uses it
	// noted is when the run's system metrics were last written.
	noted time.Time
	used  time.Time

	reader       *trainings.Reader
	joining      joining
	linking      linking
	continuation continuation
	observation  observation
}

const (
	// chartsEvery is how often the files of local attempts are polled.
	chartsEvery = time.Second
	// maxOpened limits the attempts whose columns stay open. Each holds an index, but no file.
	maxOpened = 256
	// progressTail is how much output is read for progress at once. Thousands of progress bars may
	// follow the line that names the epoch.
	progressTail = 1 << 20
	// progressHead is how much of the beginning of the output is always read.
	progressHead = 256 << 10
)

// Run follows the local attempts until ctx is done.
func (c *Charts) Run(ctx context.Context) error {
	tick := time.NewTicker(chartsEvery)
	defer tick.Stop()
	for {
		changed := c.Member.State().Changed()
		if !c.poll(ctx) {
			_ = chans.Wait(ctx, changed) // the loop checks ctx
		}
		if err := chans.Wait(ctx, tick.C); err != nil {
			return err
		}
	}
}

// poll reads what the local attempts have written, and reports whether there are any.
func (c *Charts) poll(ctx context.Context) (isBusy bool) {
	v := c.Member.State().View()
	reached := map[uint64]printed.Progress{}
	for a := range v.Open(c.Self) {
		isBusy = true
		e := v.Experiment(a.Experiment)
		isRankZero := a.Node == c.Self // only its files have the metrics of a gang
		if a.State != fsm.AttemptStarted || e == nil || !isRankZero || ctx.Err() != nil {
			continue
		}
		o, err := c.openAttempt(a)
		if err == nil {
			_ = c.link(ctx, v, a, o) // it has logged the failure, and tries again
			err = c.update(ctx, v, a, o, false)
		}
		if err != nil && ctx.Err() == nil {
			c.Logger.DebugContext(ctx, "metrics", "token", a.Token.String(), "error", err)
		}
		if o == nil {
			continue
		}
		if now := time.Now(); c.systemDue(a, o.noted, now) {
			o.noted = now
			if err := noteSystem(c.RunsDir, a, c.Reading(a), now); err != nil {
				c.Logger.DebugContext(ctx, "could not record system metrics of a run", "token", a.Token.String(), "error", err)
			}
		}
		p, own := c.progressOf(ctx, v, a, o)
		c.observe(ctx, v, a, o, false)
		if p.Epoch > 0 || p.Fraction > 0 {
			if own {
				p.Speed = o.pace.Measure(time.Now(), p)
			}
			p.Speed.Silent = c.Overdue != nil && c.Overdue(a.Token)
			reached[e.ID] = p
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reached = reached
	return isBusy
}

// openAttempt returns the columns of an attempt, and opens them if necessary.
func (c *Charts) openAttempt(a *fsm.Attempt) (*opened, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if o := c.open[a.Token]; o != nil {
		o.used = time.Now()
		return o, nil
	}
	files := c.filesOf(a)
	run, err := metrics.Open(files, c.columns(a), c.SQLite)
	if err != nil {
		return nil, err
	}
	run.Describe(describe(a), history.Start{})
	if c.open == nil {
		c.open = map[fsm.Token]*opened{}
	}
	if len(c.open) >= maxOpened {
		c.closeOldest()
	}
	o := &opened{files: files, run: run, used: time.Now()}
	o.reader = trainings.NewReader(files, run, filepath.Join(c.columns(a), "trainings"))
	o.joining.earlier = map[fsm.Token]*trainings.Attempt{}
	c.open[a.Token] = o
	return o, nil
}

func (c *Charts) closeOldest() {
	var oldest fsm.Token
	var used time.Time
	for t, o := range c.open {
		if oldest.IsZero() || o.used.Before(used) {
			oldest = t
			used = o.used
		}
	}
	delete(c.open, oldest)
}

// Metrics implements server.Charts.
func (c *Charts) Metrics(ctx context.Context, q curves.MetricsRequest) (curves.Curves, error) {
	node := q.Attempt.Node
	if node == c.Self {
		return c.local(ctx, q)
	}
	err := errAway
	if !c.Away(node) {
		var list curves.Curves
		if list, err = c.remote(ctx, q); err == nil || ctx.Err() != nil {
			return list, err
		}
	}
	list, copyErr := c.local(ctx, q)
	if errors.Is(copyErr, runs.ErrLost) {
		return curves.Curves{}, copyErr
	}
	if copyErr != nil {
		return curves.Curves{}, fmt.Errorf("request metrics from node %s: %w", node, err)
	}
	c.tidy(c.columns(q.Attempt))
	return list, nil
}

// remote asks the machine that ran the attempt.
func (c *Charts) remote(ctx context.Context, q curves.MetricsRequest) (curves.Curves, error) {
	query := url.Values{"token": {q.Attempt.Token.String()}, "key": q.Keys, "points": {strconv.Itoa(q.Points)},
		"from": {formatStep(q.From)}, "to": {formatStep(q.To)}, "smoothing": {formatStep(q.Smoothing)}, "system": {strconv.FormatBool(q.System)}}
	query.Set("notes", "true") // without it, release 23094862 answers in another format
	query.Set("whole", strconv.FormatBool(q.History))
	query.Set("peaks", strconv.FormatBool(q.Peaks))
	query.Set("training", strconv.Itoa(q.Training))
	if q.Offset != nil {
		query.Set("offset", strconv.FormatInt(*q.Offset, 10))
	}
	for _, of := range q.Rows {
		query.Add("row", string(of.Goal)+":"+of.Metric)
	}
	resp, err := c.Peers.Get(ctx, q.Attempt.Node, "/metrics", query)
	if err != nil {
		return curves.Curves{}, err
	}
	defer resp.Body.Close()
	if resp.Header.Get("X-Missing") != "" {
		return curves.Curves{}, fmt.Errorf("the run's files are no longer on its node: %w", fs.ErrNotExist)
	}
	var got curves.Curves
	if err := json.NewDecoder(resp.Body).Decode(&got); err != nil {
		return got, fmt.Errorf("request metrics from node %s: %w", q.Attempt.Node, err)
	}
	return got, nil
}

func formatStep(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }

// local reads the curves from the files of a run, or from their copies.
func (c *Charts) local(ctx context.Context, q curves.MetricsRequest) (curves.Curves, error) {
	o, err := c.openAttempt(q.Attempt)
	if err != nil {
		return curves.Curves{}, err
	}
	var incomplete, unread error
	if q.Peaks { // a user is waiting for a file, perhaps just after its machine has returned
		c.retryLinks(q.Attempt.Experiment)
	}
	if q.History {
		incomplete = c.link(ctx, c.Member.State().View(), q.Attempt, o)
	}
	if over := !q.Attempt.Open(); over || q.Attempt.Node != c.Self { // poll keeps the others up to date
		if unread = c.update(ctx, c.Member.State().View(), q.Attempt, o, over); unread != nil {
			c.Logger.DebugContext(ctx, "metrics", "token", q.Attempt.Token.String(), "error", unread)
		}
		if h, _ := o.run.History(); len(o.run.Series()) == 0 && (!q.History || len(h.Series) == 0) {
			if _, err := o.files.Find(ctx); err != nil {
				return curves.Curves{}, fmt.Errorf("read metrics: %w", err)
			}
		}
	}
	if e := c.Member.State().View().Experiment(q.Attempt.Experiment); q.History && lacksRecords(e, o.trainings()) && e.Results.HasSeveral() {
		var none curves.Curves
		none.AddNote(message.New("training.imported"))
		return none, nil
	}
	list, err := o.curvesOf(ctx, q)
	if err != nil {
		return curves.Curves{}, fmt.Errorf("read metrics: %w", err)
	}
	missing := missingFiles(unread)
	if len(missing) > 0 && len(list.Series) == 0 && len(q.Keys) == 0 {
		return curves.Curves{}, (&message.Error{Message: message.All(missing)}).Because(unread)
	}
	for _, m := range missing {
		list.AddNote(m)
	}
	if q.History {
		incomplete = cmp.Or(incomplete, o.trainings().Missing)
	}
	if incomplete != nil {
		list.AddNote(incompleteNote(incomplete))
	}
	list.Incomplete = incomplete != nil
	list.Pending = isPending(q.Attempt, incomplete)
	if q.Peaks && len(missing) > 0 { // the choice of a checkpoint does not show the notes
		list.Incomplete = true
		list.Pending = list.Pending || errors.Is(unread, errUnreachable)
	}
	return list, nil
}

// Mount registers the handlers for other nodes' requests.
func (c *Charts) Mount(mux *http.ServeMux) {
	mux.HandleFunc("GET /metrics", c.serveMetrics)
	mux.HandleFunc("GET /progress", c.serveProgress)
	mux.HandleFunc("GET /history", c.serveHistory)
	mux.HandleFunc("POST /reindex", c.serveReindex)
}

// serveMetrics serves the requests of another node's Metrics.
func (c *Charts) serveMetrics(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	token, err := fsm.ParseToken(query.Get("token"))
	points, err1 := strconv.Atoi(query.Get("points"))
	from, err2 := strconv.ParseFloat(query.Get("from"), 64)
	to, err3 := strconv.ParseFloat(query.Get("to"), 64)
	smoothing, err4 := strconv.ParseFloat(query.Get("smoothing"), 64)
	training, err5 := strconv.Atoi(query.Get("training"))
	if err := errors.Join(err, err1, err2, err3, err4, err5); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	a := c.Member.State().View().Attempt(token)
	if a == nil {
		http.Error(w, "attempt "+token.String()+" is not in this node's replica yet", http.StatusServiceUnavailable)
		return
	}
	q := curves.MetricsRequest{Attempt: a, Keys: query["key"], Points: min(points, metrics.MaxBuckets), From: from, To: to, Smoothing: smoothing, System: query.Get("system") == "true"}
	q.History = query.Get("whole") == "true"
	q.Peaks = query.Get("peaks") == "true"
	q.Training = training
	if offset, err := strconv.ParseInt(query.Get("offset"), 10, 64); err == nil {
		q.Offset = new(max(offset, 0))
	}
	for _, row := range query["row"] {
		goal, metric, _ := strings.Cut(row, ":")
		q.Rows = append(q.Rows, curves.Goal{Metric: metric, Goal: fsm.Goal(goal)})
	}
	// Release 23094862 discards an answer without these.
	w.Header().Set("X-Rows", "true")
	w.Header().Set("X-History", "true")
	list, err := c.local(r.Context(), q)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		w.Header().Set("X-Missing", "true")
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	default:
		peer.Respond(w, list)
	}
}

// errAway means that a machine was not asked, because it is known to be unreachable.
var errAway = errors.New("node is unreachable")
