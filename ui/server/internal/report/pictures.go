package report

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Pictures returns each experiment's newest images that match pattern. With an empty pattern, it
// uses the experiment's first series.
func (r Reader) Pictures(ctx context.Context, runs []*fsm.Experiment, pattern string, count int) []api.ReportPictures {
	out := make([]api.ReportPictures, len(runs))
	var g sync.WaitGroup
	for i, e := range runs {
		g.Go(func() {
			series, note := r.Source.Pictures(ctx, e)
			found := api.ReportPictures{Experiment: e.ID, Pictures: api.NonNil(newestPictures(series, pattern, count))}
			switch {
			case len(found.Pictures) > 0 || !note.IsZero():
			case len(series) > 0:
				note = message.New("report.no_picture_matches", "pattern", pattern, "example", series[0][len(series[0])-1].Path)
			default:
				note = message.New("report.no_pictures")
			}
			found.Note = found.Codes.Say("note", note)
			out[i] = found
		})
	}
	g.Wait()
	return out
}

// newestPictures selects the first samples of the last step, then those of earlier steps, and
// returns them in step order.
func newestPictures(series [][]api.MediaFile, pattern string, count int) []api.MediaFile {
	if pattern == "" {
		series = series[:min(len(series), 1)]
	}
	files := slices.DeleteFunc(slices.Concat(series...), func(f api.MediaFile) bool { return pattern != "" && !matches(pattern, f.Path) })
	slices.SortStableFunc(files, func(a, b api.MediaFile) int { return cmp.Compare(b.Step, a.Step) })
	files = files[:min(len(files), count)]
	slices.SortStableFunc(files, func(a, b api.MediaFile) int { return cmp.Compare(a.Step, b.Step) })
	return files
}

// matches reports whether pattern matches a file's path, one of its parent directories, or its base
// name.
func matches(pattern, file string) bool {
	pattern = strings.Trim(strings.TrimPrefix(pattern, "./"), "/")
	file = norm.NFC.String(file)
	fits := func(name string) bool {
		matched, _ := path.Match(pattern, name) // validated by CheckPattern
		return matched || name == pattern       // a name may contain brackets
	}
	for at := file; at != "." && at != "/"; at = path.Dir(at) {
		if fits(at) {
			return true
		}
	}
	return fits(path.Base(file))
}
