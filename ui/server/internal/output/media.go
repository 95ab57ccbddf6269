package output

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/media"
)

// Limits of a media request.
const (
	maxSeries      = 200
	joinedAttempts = 20
	earlierTime    = 3 * time.Second // for all earlier attempts; machines may be offline
)

// Media lists an experiment's series of images, videos, audio files, HTML pages and tables.
func (s *Files) Media(w http.ResponseWriter, r *http.Request) error {
	q, err := s.parseFilesQuery(r)
	if err != nil {
		return err
	}
	out, err := s.mediaOf(r, q)
	if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, out)
}

// CompareMedia lists the media of several experiments. An unreachable machine affects only its own
// experiments.
func (s *Files) CompareMedia(w http.ResponseWriter, r *http.Request) error {
	v := s.View(r)
	ids, err := handler.ParseIDs(r.URL.Query()["id"], comparedAtOnce)
	if err != nil {
		return err
	}
	all := make([]attemptQuery, len(ids))
	for i, id := range ids {
		e, err := handler.Readable(v, id)
		if err != nil {
			return err
		}
		all[i] = attemptQuery{presenter: present.New(v), e: e, attempt: v.Attempt(e.Token)}
	}
	out := api.MediaComparison{Runs: make([]api.Media, len(ids))}
	var g sync.WaitGroup
	for i, q := range all {
		g.Go(func() {
			m, err := s.mediaOf(r, q)
			if err != nil {
				_, node := q.node()
				m.Note = m.Codes.Say("note", message.New("api.files_unavailable", "node", node))
			}
			out.Runs[i] = m
		})
	}
	g.Wait()
	return handler.Answer(w, http.StatusOK, out)
}

func (s *Files) mediaOf(r *http.Request, q attemptQuery) (api.Media, error) {
	series, out, err := s.series(r, q, true)
	if len(series) > maxSeries {
		out.Note = out.Codes.Say("note", message.New("media.many_series", "limit", maxSeries, "series", len(series)))
	}
	for _, x := range series[:min(len(series), maxSeries)] {
		out.Series = append(out.Series, x.MediaSeries)
	}
	return out, err
}

// series returns the series of the requested attempt, or else those of the newest attempt joined
// with earlier ones. out is the response without its series.
func (s *Files) series(r *http.Request, q attemptQuery, refresh bool) (series []*media.Series, out api.Media, err error) {
	out = api.Media{Experiment: q.e.ID, Series: []api.MediaSeries{}}
	if q.attempt == nil {
		return nil, out, nil
	}
	if q.attempt.FilesDeleted {
		out.Note = out.Codes.Say("note", deleted(s.Cluster.State().View(), q.attempt))
		return nil, out, nil
	}
	add := func(g *grouped) {
		series = media.Join(series, g.series)
		out.Listing = out.Listing || g.partial
		if g.cut {
			out.Note = out.Codes.Say("note", message.New("media.many_files", "limit", maxMediaFiles))
		}
	}
	files := s.files(r.Context())
	if g, err := s.listings.get(r.Context(), files, q.run(), q.attempt.Open(), refresh); err == nil {
		add(g)
	} else if errors.Is(err, runs.ErrLost) {
		out.Note = out.Codes.Say("note", message.Within(err))
	} else if !errors.Is(err, fs.ErrNotExist) {
		_, node := q.node()
		return nil, out, s.NotNow(r, err, message.New("api.files_unavailable", "node", node))
	}
	ctx, cancel := context.WithTimeout(r.Context(), earlierTime)
	defer cancel()
	for number := q.attempt.Number - 1; q.number == 0 && number > max(0, q.attempt.Number-joinedAttempts); number-- {
		a := attemptOf(q.presenter.View, q.e, number)
		if a == nil || a.FilesDeleted || q.rank >= len(a.Parts()) {
			continue
		}
		if g, err := s.listings.get(ctx, files, runs.OfRank(a, q.rank), false, refresh); err == nil {
			add(g)
		} else if !errors.Is(err, fs.ErrNotExist) {
			out.Note = out.Codes.Say("note", message.New("media.earlier_missing"))
		}
	}
	return series, out, nil
}

// MediaFiles lists the files of one series, optionally filtered by step or by sample.
func (s *Files) MediaFiles(w http.ResponseWriter, r *http.Request) error {
	q, err := s.parseFilesQuery(r)
	if err != nil {
		return err
	}
	query := r.URL.Query()
	offset, limit, err := window(r, defaultFiles, MaxFiles)
	if err != nil {
		return err
	}
	step, err := strconv.ParseFloat(query.Get("step"), 64)
	if err != nil && query.Has("step") {
		return api.NewError(http.StatusBadRequest, message.New("api.step_invalid", "field", "step"))
	}
	series, _, err := s.series(r, q, false)
	if err != nil {
		return err
	}
	id, sample := query.Get("series"), query.Get("sample")
	i := slices.IndexFunc(series, func(x *media.Series) bool { return x.ID == id })
	if i < 0 {
		return api.NewError(http.StatusNotFound, message.New("media.no_series", "series", message.Clip(id, 100), "experiment", q.e.ID))
	}
	out := api.MediaFiles{Files: []api.MediaFile{}}
	anyStep := !query.Has("step")
	anySample := !query.Has("sample")
	for _, f := range series[i].All {
		if (anyStep || f.Step == step) && (anySample || f.Sample == sample) {
			out.Total++
			if out.Total > offset && len(out.Files) < limit {
				out.Files = append(out.Files, f)
			}
		}
	}
	return handler.Answer(w, http.StatusOK, out)
}

// window parses the offset and limit of a list request.
func window(r *http.Request, usual, most int) (offset, limit int, err error) {
	if offset, err = handler.BoundedInt(r.URL.Query(), "offset", 0, 0, 1<<30); err != nil {
		return 0, 0, err
	}
	limit, err = handler.BoundedInt(r.URL.Query(), "limit", usual, 1, most)
	return offset, limit, err
}
