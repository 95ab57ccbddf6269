package notify

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// Content is the content of a notification. Webhooks receive it as JSON.
type Content struct {
	// ID stays the same across retries.
	ID      string `json:"id"`
	Cluster string `json:"cluster"`
	Title   string `json:"title"`
	Text    string `json:"text"`
	// URL links to the event's page if there is only one event, and to the cluster's page
	// otherwise.
	URL    string  `json:"url,omitempty"`
	Events []Event `json:"events"`
	// More is the number of additional events that are not listed.
	More int `json:"more,omitempty"`
}

// Event is a single event in a notification.
type Event struct {
	// Event is "ended", "failed", "idle", "stalled", "started-over", "lost", "storage", or "test".
	Event string `json:"event"`
	Title string `json:"title"`
	Text  string `json:"text,omitempty"`
	URL   string `json:"url,omitempty"`

	Experiment uint64 `json:"experiment,omitempty"`
	Name       string `json:"name,omitempty"`
	Label      string `json:"label,omitempty"` // as in api.Experiment
	Project    string `json:"project,omitempty"`
	User       string `json:"user,omitempty"`
	Status     string `json:"status,omitempty"`
	// Class and Reason describe why the experiment failed. ExitCode is the exit code of its
	// program.
	Class    string `json:"class,omitempty"`
	Reason   string `json:"reason,omitempty"`
	ExitCode *int   `json:"exit_code,omitempty"`
	// Warning is set if the experiment completed although its output shows a failed command, or if
	// one of its trainings did not finish.
	Warning   string     `json:"warning,omitempty"`
	Machine   string     `json:"machine,omitempty"`
	Back      bool       `json:"back,omitempty"` // an offline machine is reachable again
	StartedAt *time.Time `json:"started_at,omitempty"`
	EndedAt   *time.Time `json:"ended_at,omitempty"`
	Seconds   float64    `json:"seconds,omitempty"`
	// Metrics holds the last value of each metric.
	Metrics map[string]fsm.Real `json:"metrics,omitempty"`
	// Result holds the metrics at the step where the goal was best, and whether the run diverged.
	Result *api.Result `json:"result,omitempty"`
	Sweep  *Sweep      `json:"sweep,omitempty"`
}

// Sweep counts the experiments of a sweep.
type Sweep struct {
	Count     int `json:"count"`
	Completed int `json:"completed"`
	Failed    int `json:"failed"`
	Cancelled int `json:"cancelled"`
	// Stopped counts the trials that a search stopped early. They are not included in Cancelled.
	Stopped int `json:"stopped_early,omitempty"`
	// Diverged counts the experiments whose loss stayed NaN. They are also counted by their status.
	Diverged int `json:"diverged,omitempty"`
	// Warned counts the completed experiments that have a warning.
	Warned int   `json:"warned,omitempty"`
	Best   *Best `json:"best,omitempty"`
}

// Best is the best result of a sweep, by the metric that its project is compared by.
type Best struct {
	Metric     string   `json:"metric"`
	Value      fsm.Real `json:"value"`
	Experiment uint64   `json:"experiment"`
	// Failed reports that the experiment failed after it had reached Value.
	Failed bool `json:"failed,omitempty"`
}

// writer composes the text of one notification.
type writer struct {
	view     fsm.View
	language message.Language
	// address is the URL of the cluster's web UI, or "" if unknown.
	address string
}

func (w writer) say(code string, args ...any) string {
	return message.New(code, args...).In(w.language)
}

// compose builds the content of a notification. It depends only on the state, so another leader
// produces the same content.
func (w writer) compose(n *fsm.Notification) Content {
	id, name, _ := w.view.Cluster()
	c := Content{ID: id + "-" + n.ID(), Cluster: name, URL: w.address, Events: []Event{}, More: n.More}
	for _, h := range n.Happened {
		c.Events = append(c.Events, w.event(h))
	}
	c.summarize(w)
	return c
}

// maxNamed is the maximum number of events that the text lists individually.
const maxNamed = 10

func (c *Content) summarize(w writer) {
	if len(c.Events) == 1 && c.More == 0 {
		e := c.Events[0]
		c.Title = e.Title
		c.Text = e.Text
		c.URL = cmp.Or(e.URL, c.URL)
		return
	}
	c.Title = w.say("notify.title_several", "count", len(c.Events)+c.More, "cluster", c.Cluster)
	var lines []string
	for _, e := range c.Events[:min(maxNamed, len(c.Events))] {
		lines = append(lines, e.Title)
		if e.Reason != "" {
			lines = append(lines, "  "+e.Reason)
		}
	}
	if left := len(c.Events) + c.More - maxNamed; left > 0 {
		lines = append(lines, w.say("notify.more", "count", left))
	}
	c.Text = strings.Join(lines, "\n")
}

// name returns the name by which people know the event's run or sweep.
func (x *Event) name() string { return cmp.Or(x.Label, x.Name) }

func (w writer) event(h fsm.Happening) Event {
	x := Event{Event: string(h.Event), Back: h.Back, Machine: w.nodeName(h.Node)}
	if h.Event == fsm.EventStorage {
		w.storage(&x, h)
		return x
	}
	e := w.view.Experiment(h.Experiment)
	if e == nil {
		w.machine(&x)
		return x
	}
	x.Experiment = e.ID
	x.Name = present.New(w.view).Name(e)
	x.Project = e.Project
	x.User = e.User
	x.Label = present.New(w.view).Label(e)
	x.URL = w.page(fmt.Sprintf("/runs/%d", e.ID))
	lines := []string{w.say("notify.facts", "project", e.Project, "user", e.User)}
	a := w.view.Attempt(h.Attempt)
	switch {
	case h.Sweep:
		lines = append(lines, w.sweep(&x, e, h)...)
	case h.Event == fsm.EventLost:
		x.Title = w.say("notify.title_lost", "node", x.Machine)
		lines = []string{w.say("notify.lost_run", "experiment", e.ID, "name", x.name())}
	case h.Event == fsm.EventIdle && a != nil:
		gpus := 0
		for _, p := range a.Parts() {
			gpus += len(p.GPUs)
		}
		x.Title = w.say("notify.title_idle", "experiment", e.ID, "name", x.name(), "gpus", gpus)
		lines = append(lines, w.say("notify.idle_since", "gpus", gpus, "node", x.Machine))
	case h.Event == fsm.EventStalled:
		lines = append(lines, w.stall(&x, e, h)...)
	case h.Event == fsm.EventStartedOver && a != nil:
		lines = append(lines, w.startedOver(&x, e, a)...)
	default:
		lines = append(lines, w.end(&x, e, a, h)...)
	}
	x.Text = strings.Join(lines, "\n")
	return x
}

// stall describes a run that makes no progress.
func (w writer) stall(x *Event, e *fsm.Experiment, h fsm.Happening) []string {
	x.Title = w.say("notify.title_stalled", "experiment", e.ID, "name", x.name())
	x.Reason = w.say("notify.stalled_for", "node", x.Machine, "duration", time.Duration(h.Quiet))
	lines := []string{x.Reason}
	if pause := time.Duration(h.LongestPause); pause >= time.Second {
		lines = append(lines, w.say("notify.stalled_pause", "duration", pause))
	}
	if w.view.Spec(e).OnStall == fsm.StallRestart {
		lines = append(lines, w.say("notify.stalled_restart"))
	}
	return append(lines, w.say("notify.stalled_stack", "experiment", e.ID))
}

// startedOver describes a run that lost its progress when it was resumed.
func (w writer) startedOver(x *Event, e *fsm.Experiment, a *fsm.Attempt) []string {
	x.Title = w.say("notify.title_started_over", "experiment", e.ID, "name", x.name())
	x.Reason = w.say("notify.started_over", "attempt", a.Number, "program", w.view.Spec(e).ResumeProgram())
	lines := []string{x.Reason}
	lines = append(lines, w.conditions(present.New(w.view).Conditions(e))...)
	if paused := w.view.Ancestors(a); len(paused) > 0 && paused[0].Class == fsm.ClassPaused {
		lines = append(lines, w.say("notify.started_over_kept", "attempt", paused[0].Number))
	}
	if a.Spent > 0 && w.view.Spec(e).TimeLimit > 0 {
		lines = append(lines, w.say("notify.started_over_limit"))
	}
	return append(lines, w.say("notify.started_over_fix", "experiment", e.ID))
}

// conditions describes a run's conditions. It omits the warning, which has a field in Event, and
// those about the run's place in the queue, which may be out of date when the notification arrives.
func (w writer) conditions(list api.Conditions) (lines []string) {
	for _, c := range list.Without(api.ConditionWarning, api.ConditionRequeued, api.ConditionPausing, api.ConditionOutage) {
		lines = append(lines, c.Codes.Of("message", c.Message).In(w.language))
		if c.Remedy != "" {
			lines = append(lines, c.Codes.Of("remedy", c.Remedy).In(w.language))
		}
	}
	return lines
}

// storage describes a machine's storage problem.
func (w writer) storage(x *Event, h fsm.Happening) {
	title := "storage.title_short"
	fix := "storage.fix_short"
	if h.Problem == fsm.StorageUnreplicated {
		title = "storage.title_unreplicated"
		fix = "storage.fix_unreplicated"
	}
	x.Title = w.say(title, "node", x.Machine)
	x.Reason = h.Detail.In(w.language)
	x.URL = w.page("/storage")
	x.Text = x.Reason
	if !h.NamesRemedy() {
		x.Text += "\n" + w.say(fix, "node", x.Machine)
	}
}

// machine describes an event that concerns only a machine.
func (w writer) machine(x *Event) {
	x.URL = w.page("/")
	if x.Back {
		x.Title = w.say("notify.title_back", "node", x.Machine)
		return
	}
	x.Title = w.say("notify.title_lost", "node", x.Machine)
	x.Text = w.say("notify.lost_machine", "minutes", int(lostAfter.Minutes()))
}

// end describes how an experiment ended. It uses the attempt's outcome, which remains valid even if
// the experiment has a newer attempt.
func (w writer) end(x *Event, e *fsm.Experiment, a *fsm.Attempt, h fsm.Happening) []string {
	status := e.Status
	reason := e.Message
	if a != nil && !a.Open() && a.Class != fsm.ClassCancelled && a.Class != fsm.ClassPaused {
		p := a.Blamed()
		x.Machine = w.nodeName(p.Node)
		x.ExitCode = a.ExitCode
		x.Class = string(a.Class)
		if e.Token != a.Token || (!e.Status.Ended() && e.Status != fsm.Held) {
			status = fsm.Failed
			reason = a.Message
		}
		if a.Class == fsm.ClassCompleted {
			status = fsm.Completed
		}
	}
	x.Status = string(status)
	x.Reason = reason.In(w.language)
	x.Title = w.say(map[fsm.Status]string{
		fsm.Completed: "notify.title_completed", fsm.Cancelled: "notify.title_cancelled", fsm.Held: "notify.title_held",
	}[status], "experiment", e.ID, "name", x.name())
	if status == fsm.Failed {
		x.Title = w.say("notify.title_failed", "experiment", e.ID, "name", x.name())
	}
	if status == fsm.Completed && fsm.IsWarning(reason) {
		x.Title = w.say("notify.title_warned", "experiment", e.ID, "name", x.name())
		x.Warning = x.Reason
	}
	x.Result = present.Result(e, present.New(w.view).Ranking(e), nil)
	if status == fsm.Completed && x.Result != nil && x.Result.Diverged {
		x.Title = w.say("notify.title_diverged", "experiment", e.ID, "name", x.name())
	}
	var lines []string
	if a != nil && !a.StartedAt.IsZero() {
		ended := a.EndedAt
		if ended.IsZero() {
			ended = h.At
		}
		ran := ended.Sub(a.StartedAt)
		x.StartedAt = &a.StartedAt
		x.EndedAt = &ended
		x.Seconds = ran.Seconds()
		x.Machine = cmp.Or(x.Machine, w.nodeName(a.Node))
		lines = append(lines, w.say("notify.ran", "duration", short(ran), "node", x.Machine))
		if e.Pauses > 0 {
			lines = append(lines, w.say("notify.paused", "count", e.Pauses, "duration", short(time.Duration(a.Served)+ran)))
		}
	}
	if status == fsm.Failed && x.Reason == "" && x.ExitCode != nil {
		x.Reason = w.say("notify.exit_code", "code", *x.ExitCode)
	}
	if x.Reason != "" {
		lines = append(lines, x.Reason)
	}
	if warning := present.TrainingWarning(e); !warning.IsZero() && !e.Warned() {
		x.Warning = warning.In(w.language)
		lines = append(lines, x.Warning)
	}
	if e.ReadWith() == fsm.Unread {
		lines = append(lines, w.say("training.unread"))
	}
	conditions := w.conditions(present.New(w.view).Conditions(e))
	return slices.Concat(lines, conditions, w.result(x.Result, e), w.metrics(x, e))
}

// maxMetrics is the maximum number of metrics that the text lists.
const maxMetrics = 5

// result describes the result row r, which may be nil, or why the run has none.
func (w writer) result(r *api.Result, e *fsm.Experiment) []string {
	if r == nil {
		return nil
	}
	if r.Diverged {
		m := cmp.Or(e.Results.DivergedLoss(), e.Results.Find(r.Ranking.Metric))
		return []string{w.say("notify.diverged", "metric", m.Name, "step", position(*m.Diverged))}
	}
	var where string
	switch {
	case r.MeanOf > 0:
		where = w.say("notify.at_mean", "count", r.MeanOf)
	case !math.IsNaN(float64(r.Epoch)):
		where = w.say("notify.at_epoch", "epoch", position(float64(r.Epoch)))
	case !math.IsNaN(float64(r.Step)):
		where = w.say("notify.at_step", "step", position(float64(r.Step)))
	}
	words := []string{r.Ranking.Metric + " " + number(fsm.Real(r.Value))}
	for _, m := range e.Results.Metrics {
		if v, known := r.Values[m.Name]; known && m.Name != r.Ranking.Metric && !slices.Contains(r.Final, m.Name) && len(words) < maxMetrics {
			words = append(words, m.Name+" "+number(fsm.Real(v)))
		}
	}
	return append([]string{w.say("notify.at_best", "metric", r.Ranking.Metric, "where", where, "metrics", words)}, w.caveats(&r.Ranking)...)
}

// caveats returns the reasons to doubt a guessed ranking.
func (w writer) caveats(r *api.Ranking) (lines []string) {
	for _, m := range r.Caveats() {
		lines = append(lines, m.In(w.language))
	}
	return lines
}

// position formats a step or an epoch without an exponent.
func position(v float64) string { return strconv.FormatFloat(math.Round(v*100)/100, 'f', -1, 64) }

func (w writer) metrics(x *Event, e *fsm.Experiment) []string {
	if e.Results == nil || len(e.Results.Metrics) == 0 {
		return nil
	}
	x.Metrics = map[string]fsm.Real{}
	var words []string
	for _, m := range e.Results.Metrics {
		x.Metrics[m.Name] = m.Last
		if len(words) < maxMetrics && !math.IsNaN(float64(m.Last)) {
			words = append(words, m.Name+" "+number(m.Last))
		}
	}
	if len(words) == 0 {
		return nil
	}
	return []string{w.say("notify.last", "metrics", words)}
}

// sweep counts the experiments of the sweep to which e belongs.
func (w writer) sweep(x *Event, e *fsm.Experiment, h fsm.Happening) []string {
	b := w.view.Batch(e.Batch)
	s := &Sweep{Count: b.Count}
	x.Sweep = s
	var lines []string
	ended := true
	members := analysis.Members(w.view, b)
	ranking := analysis.SweepRanking(w.view, b, members, analysis.ProjectRankings(w.view).Of(e))
	for _, one := range members {
		if analysis.ResultOf(one, ranking).Diverged {
			s.Diverged++
		}
		switch one.Status {
		case fsm.Completed:
			s.Completed++
			if one.Warned() {
				s.Warned++
				if s.Warned == 1 {
					x.Warning = one.Message.In(w.language)
				}
			}
		case fsm.Cancelled:
			if one.StoppedEarly() {
				s.Stopped++
			} else {
				s.Cancelled++
			}
		case fsm.Failed, fsm.Held:
			s.Failed++
			if s.Failed == 1 {
				x.Reason = one.Message.In(w.language)
				lines = append(lines, w.say("notify.first_reason", "experiment", one.ID, "reason", cmp.Or(x.Reason, string(one.Class))))
			}
		}
		ended = ended && one.Status.Ended()
	}
	if best, value := analysis.Best(members, ranking); best != nil {
		s.Best = &Best{Metric: ranking.Metric, Value: fsm.Real(value), Experiment: best.ID, Failed: analysis.ResultOf(best, ranking).Failed}
		lines = append(lines, w.caveats(ranking)...)
	}
	if s.Diverged > 0 {
		lines = append(lines, w.say("notify.diverged_count", "count", s.Diverged))
	}
	if s.Warned > 0 {
		lines = append(lines, w.say("notify.warned", "count", s.Warned, "warning", x.Warning))
	}
	if s.Stopped > 0 {
		lines = append(lines, w.say("search.stopped_count", "count", s.Stopped))
	}
	x.Status = string(fsm.Running)
	code := "notify.title_sweep_failing"
	if ended {
		x.Status = string(fsm.Completed)
		code = "notify.title_sweep_completed"
		if s.Failed > 0 {
			x.Status = string(fsm.Failed)
			code = "notify.title_sweep_failed"
		}
	}
	x.Label = present.New(w.view).Script(e)
	x.Name = b.Spec.Name
	if x.Name == "" || strings.Contains(x.Name, "{") { // a template for per-experiment values
		x.Name = e.Project
	}
	x.Title = w.say(code, "name", x.name(), "count", s.Count, "completed", s.Completed, "failed", s.Failed)
	if s.Best != nil {
		code = "notify.best"
		if s.Best.Failed {
			code = "notify.best_failed"
		}
		lines = append(lines, w.say(code, "metric", s.Best.Metric, "value", number(s.Best.Value), "experiment", s.Best.Experiment))
	}
	return lines
}

func (w writer) nodeName(id string) string {
	if n := w.view.Node(id); n != nil {
		return n.Name
	}
	return id
}

func (w writer) page(path string) string {
	if w.address == "" {
		return ""
	}
	return strings.TrimSuffix(w.address, "/") + path
}

func number(v fsm.Real) string { return fmt.Sprintf("%.4g", float64(v)) }

// short formats a duration compactly, such as 2h13m or 45s.
func short(d time.Duration) string {
	if d >= time.Minute {
		d = d.Round(time.Minute)
	}
	return api.DurationText(d)
}
