package kitapi

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// This file answers scripts that were written against cvlab-kit's own server, in its shapes over the state of this cluster.

// Kit answers the routes of cvlab-kit's own server.
type Handlers struct {
	*handler.Base
	Charts curves.Charts
}

// UpstreamList is cvlab-kit's answer to a question for the queue.
type UpstreamList struct {
	Jobs  []api.UpstreamJob `json:"jobs"`
	Total int               `json:"total"`
}

// UpstreamStats are cvlab-kit's figures of the queue.
type UpstreamStats struct {
	Total     int `json:"total_jobs"`
	Pending   int `json:"pending_jobs"`
	Queued    int `json:"queued_jobs"`
	Running   int `json:"running_jobs"`
	Completed int `json:"completed_jobs"`
	Failed    int `json:"failed_jobs"`
	Cancelled int `json:"cancelled_jobs"`
	GPUs      int `json:"total_gpu_count"`
	UsedGPUs  int `json:"used_gpu_count"`
	CPUs      int `json:"total_cpu_cores"`
	UsedCPUs  int `json:"used_cpu_cores"`
	// Memory is not counted there either; the averages are null where nothing was run yet.
	Memory     float64  `json:"total_memory_gb"`
	UsedMemory float64  `json:"used_memory_gb"`
	QueueTime  *float64 `json:"avg_queue_time_minutes"`
	RunTime    *float64 `json:"avg_execution_time_minutes"`
	Longest    *float64 `json:"longest_running_job_minutes"`
}

// upstreamStatus gives cvlab-kit's word: what waits is "queued" there, and what is held "paused".
func upstreamStatus(s fsm.Status) string {
	switch s {
	case fsm.Pending:
		return "queued"
	case fsm.Held:
		return "paused"
	}
	return string(s)
}

// isoTime writes a time as Python's isoformat does for the local time of this machine, which is what cvlab-kit sends.
func isoTime(t time.Time) string { return t.Local().Format("2006-01-02T15:04:05.000000") }

func isoWhen(t time.Time) *string {
	if t.IsZero() {
		return nil
	}
	text := isoTime(t)
	return &text
}

// JobOf shows an experiment in the shape of cvlab-kit; x is the same in that of cvlab.
func JobOf(v fsm.View, e *fsm.Experiment, x *api.Experiment) api.UpstreamJob {
	j := api.UpstreamJob{
		UID: strconv.FormatUint(e.ID, 10), Name: x.Name, Project: e.Project, Status: upstreamStatus(e.Status), Priority: e.Priority.String(),
		CreatedAt: isoTime(e.CreatedAt), QueuedAt: isoTime(e.CreatedAt), StartedAt: isoWhen(e.StartedAt), CompletedAt: isoWhen(e.EndedAt),
		RetryCount: e.Failures, MaxRetries: v.Spec(e).Retries, User: e.User, Tags: api.NonNil(e.Tags), Metadata: map[string]any{}, CurrentMetrics: map[string]any{},
	}
	if r := e.Results; r != nil {
		j.Progress, j.CurrentMetrics = r.Fraction, lastValues(r)
		if r.Epochs > 0 {
			j.CurrentEpoch, j.TotalEpochs = &r.Epoch, &r.Epochs
		}
	}
	if e.Status == fsm.Completed {
		j.Progress = 1
	}
	if x.Node != "" {
		j.AssignedDevice = &x.Node
	}
	if e.Status == fsm.Failed || e.Status == fsm.Cancelled {
		text := strings.TrimSuffix(fmt.Sprintf("%s: %s", e.Class, e.Message), ": ")
		j.ErrorMessage = &text
	}
	return j
}

// List answers GET /api/queue/list.
func (s *Handlers) List(w http.ResponseWriter, r *http.Request) error {
	v := r.URL.Query()
	limit, err := handler.BoundedInt(v, "limit", present.DefaultLimit, 1, present.MaxLimit)
	if err != nil {
		return err
	}
	offset, err := handler.BoundedInt(v, "offset", 0, 0, 1<<31)
	if err != nil {
		return err
	}
	presenter := present.New(s.View(r))
	out := UpstreamList{Jobs: []api.UpstreamJob{}}
	for e := range presenter.View.Newest() {
		if p := v.Get("project"); p != "" && e.Project != p {
			continue
		}
		if st := v.Get("status"); st != "" && upstreamStatus(e.Status) != st && string(e.Status) != st {
			continue
		}
		if out.Total++; out.Total > offset && len(out.Jobs) < limit {
			out.Jobs = append(out.Jobs, JobOf(presenter.View, e, new(presenter.Experiment(e))))
		}
	}
	return handler.Answer(w, http.StatusOK, out)
}

// Stats answers GET /api/queue/stats.
func (s *Handlers) Stats(w http.ResponseWriter, _ *http.Request) error {
	v := s.Cluster.State().View()
	c := v.Counts()
	out := UpstreamStats{
		Queued: c[fsm.Pending], Pending: c[fsm.Held], Running: c[fsm.Running], Completed: c[fsm.Completed], Failed: c[fsm.Failed], Cancelled: c[fsm.Cancelled],
	}
	for _, n := range c {
		out.Total += n
	}
	for n := range v.Nodes() {
		out.GPUs, out.CPUs = out.GPUs+len(n.GPUs), out.CPUs+n.CPUSlots
		for a := range v.Open(n.ID) {
			if gpus := len(a.On(n.ID).GPUs); gpus > 0 {
				out.UsedGPUs += gpus
			} else {
				out.UsedCPUs++
			}
		}
	}
	out.times(v, s.Cluster.Now())
	return handler.Answer(w, http.StatusOK, out)
}

// times fills in how long experiments have waited and run, in minutes.
func (u *UpstreamStats) times(v fsm.View, now time.Time) {
	var waited, ran, longest time.Duration
	begun, ended := 0, 0
	for e := range v.Experiments() {
		if e.StartedAt.IsZero() {
			continue
		}
		waited, begun = waited+e.StartedAt.Sub(e.CreatedAt), begun+1
		switch {
		case !e.EndedAt.IsZero():
			ran, ended = ran+e.EndedAt.Sub(e.StartedAt), ended+1
		case e.Status == fsm.Running:
			longest = max(longest, now.Sub(e.StartedAt))
		}
	}
	mean := func(sum time.Duration, of int) *float64 {
		if of == 0 {
			return nil
		}
		minutes := sum.Minutes() / float64(of)
		return &minutes
	}
	u.QueueTime, u.RunTime = mean(waited, begun), mean(ran, ended)
	if longest > 0 {
		u.Longest = mean(longest, 1)
	}
}

// Cancel answers POST /api/queue/experiment/{uid}/cancel.
func (s *Handlers) Cancel(w http.ResponseWriter, r *http.Request) error {
	// Its scripts send this without a body, or with one that means nothing.
	e, err := handler.ExperimentNumbered(s.View(r), handler.PathValue(r, "uid"))
	if err != nil {
		return err
	}
	if err := handler.MayChange(handler.CallerOf(r), e); err != nil {
		return err
	}
	if _, err := s.Commit(w, r, &fsm.Cancel{Experiments: []uint64{e.ID}}); err != nil {
		return err
	}
	return handler.Done(w, message.New("api.kit_cancelled", "experiment", e.ID))
}
