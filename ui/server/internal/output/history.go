package output

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// History gives what a node has measured of itself.
func (s *Metrics) History(w http.ResponseWriter, r *http.Request) error {
	n, err := s.Node(r)
	if err != nil {
		return err
	}
	hours, err := handler.BoundedInt(r.URL.Query(), "hours", 0, 0, 24)
	if err != nil {
		return err
	}
	h, err := s.Charts.History(r.Context(), n.ID, hours)
	if err != nil {
		return s.NotNow(r, err, message.New("api.history_unavailable", "node", n.Name))
	}
	return handler.Answer(w, http.StatusOK, named(h, n))
}

func named(h api.History, n *fsm.Node) api.History {
	h.Node, h.Name = n.ID, n.Name
	h.Times, h.CPU, h.Memory, h.GPUs = api.NonNil(h.Times), api.NonNil(h.CPU), api.NonNil(h.Memory), api.NonNil(h.GPUs)
	for i := range h.GPUs {
		h.GPUs[i].Fill(len(h.Times))
	}
	return h
}

// System gives what a run's cards and machine did in its time.
func (s *Metrics) System(w http.ResponseWriter, r *http.Request) error {
	q, err := parseAttemptQuery(s.View(r), r)
	if err != nil {
		return err
	}
	points, err := handler.BoundedInt(r.URL.Query(), "points", defaultPoints, 1, curves.MaxPoints)
	if err != nil {
		return err
	}
	if q.attempt == nil {
		return handler.Answer(w, http.StatusOK, named(api.History{}, &fsm.Node{}))
	}
	node := cmp.Or(q.presenter.View.Node(q.attempt.Node), &fsm.Node{ID: q.attempt.Node})
	got, err := s.Charts.Metrics(r.Context(), curves.MetricsRequest{Attempt: q.attempt, From: math.Inf(-1), To: math.Inf(1), Points: points, System: true})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s.NotNow(r, err, message.New("api.telemetry_unavailable", "node", node.Name))
	}
	return handler.Answer(w, http.StatusOK, named(historyOf(got.Series, node), node))
}

// historyOf puts the series of a SystemFile side by side. Their points are of the same lines, but a card may have missed some.
func historyOf(series []api.MetricSeries, n *fsm.Node) api.History {
	h := api.History{}
	for _, x := range series {
		if _, key, _ := strings.Cut(x.Key, curves.SystemFile+":"); key == "cpu" || x.Key == "cpu" {
			h.Times = x.Wall
		}
	}
	for _, x := range series {
		key := strings.TrimPrefix(x.Key, curves.SystemFile+":")
		switch card, what, of := strings.Cut(key, "/"); {
		case key == "cpu":
			h.CPU = aligned(h.Times, x)
		case key == "memory":
			h.Memory = aligned(h.Times, x)
		case of:
			index, err := strconv.Atoi(strings.TrimPrefix(card, "gpu"))
			if err != nil {
				continue
			}
			*figuresOf(gpuOf(&h, index, n), what) = aligned(h.Times, x)
		}
	}
	return h
}

// aligned gives a series at the given times, null where it has no point.
func aligned(times []api.Number, x api.MetricSeries) []api.Number {
	out := make([]api.Number, len(times))
	j := 0
	for i, t := range times {
		for j < len(x.Wall) && x.Wall[j] < t {
			j++
		}
		out[i] = api.Number(math.NaN())
		if j < len(x.Wall) && x.Wall[j] == t {
			out[i] = x.Values[j]
		}
	}
	return out
}

func gpuOf(h *api.History, index int, n *fsm.Node) *api.GPUHistory {
	i := slices.IndexFunc(h.GPUs, func(g api.GPUHistory) bool { return g.Index == index })
	if i < 0 {
		i = len(h.GPUs)
		h.GPUs = append(h.GPUs, api.GPUHistory{Index: index})
		for _, g := range n.GPUs {
			if g.Index == index {
				h.GPUs[i].UUID, h.GPUs[i].Name = g.UUID, g.Name
			}
		}
	}
	return &h.GPUs[i]
}

func figuresOf(g *api.GPUHistory, what string) *[]api.Number {
	switch what {
	case "utilization":
		return &g.Utilization
	case "memory_used":
		return &g.MemoryUsed
	case "temperature":
		return &g.Temperature
	case "power":
		return &g.Power
	}
	return new([]api.Number)
}
