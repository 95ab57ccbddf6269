package output

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/media"
)

// Size limits of an image embedded in a report. A small file is embedded unchanged, which preserves
// animation.
const (
	embeddedAsItIs = 1 << 20
	maxEmbedded    = 16 << 20
)

// ReportSource reads curves and images for a report with the permissions of a request's caller. The
// experiments passed to it must be readable by that caller.
type ReportSource struct {
	files   *Files
	charts  curves.Charts
	request *http.Request
	view    fsm.View
}

// NewReportSource returns a ReportSource for a request. v is the caller's view.
func NewReportSource(files *Files, charts curves.Charts, r *http.Request, v fsm.View) ReportSource {
	return ReportSource{files: files, charts: charts, request: r, view: v}
}

func (s ReportSource) asked(e *fsm.Experiment, number int) attemptQuery {
	return attemptQuery{presenter: present.New(s.view), e: e, number: number, attempt: attemptOf(s.view, e, number)}
}

// Series implements report.Source.
func (s ReportSource) Series(ctx context.Context, e *fsm.Experiment, keys []string, points int, smoothing float64) ([]api.MetricSeries, error) {
	q := curves.MetricsRequest{Attempt: s.view.Attempt(e.Token), Keys: keys, From: math.Inf(-1), To: math.Inf(1), Points: points, Smoothing: smoothing}
	if q.Attempt == nil {
		return nil, nil
	}
	q.Training = cmp.Or(e.TrainingNumber, curves.EachTraining)
	got, err := curves.Joined(ctx, s.charts, q)
	return got.Series, err
}

// Pictures implements report.Source.
func (s ReportSource) Pictures(ctx context.Context, e *fsm.Experiment) (pictures [][]api.MediaFile, note message.Message) {
	q := s.asked(e, 0)
	series, about, err := s.files.series(s.request.WithContext(ctx), q, true)
	if err != nil {
		_, node := q.node()
		return nil, message.New("api.files_unavailable", "node", node)
	}
	for _, x := range series {
		if x.Kind == api.MediaImage && len(x.All) > 0 {
			pictures = append(pictures, x.All)
		}
	}
	if about.Listing {
		return pictures, message.New("report.pictures_listing")
	}
	return pictures, about.Codes.Of("note", about.Note)
}

// Picture implements report.Source.
func (s ReportSource) Picture(ctx context.Context, e *fsm.Experiment, attempt int, file string) ([]byte, string, error) {
	q := s.asked(e, attempt)
	if q.attempt == nil {
		return nil, "", fs.ErrNotExist
	}
	f, err := s.files.files(s.request.Context()).Open(ctx, q.run(), file)
	if refusal := Refusal(err); refusal != nil {
		return nil, "", refusal
	}
	if err != nil {
		return nil, "", fmt.Errorf("open image: %w", err)
	}
	defer func() { _ = f.Close() }()
	if f.Size > embeddedAsItIs {
		small, err := s.files.thumbnails.Of(ctx, fmt.Sprint("report ", q.attempt.Token, f.Version, f.Path), f, f.Size, media.MaxThumbnail)
		if err != nil || small.Data != nil {
			return small.Data, small.Type, err
		}
	}
	if f.Size > maxEmbedded {
		return nil, "", media.ErrTooLarge
	}
	data, err := io.ReadAll(f)
	if err != nil {
		return nil, "", fmt.Errorf("read image: %w", err)
	}
	return data, media.TypeOf(file), nil
}
