package report

import (
	"cmp"
	"context"
	_ "embed" // for the style sheet
	"encoding/base64"
	"errors"
	"fmt"
	"html"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/docs"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/media"
)

//go:embed export.css
var style string

// ExportPolicy is the content security policy of an exported file: no scripts and no requests.
const ExportPolicy = "default-src 'none'; style-src 'unsafe-inline'; img-src data:"

// Limits of an exported file.
const (
	exportPoints = 400
	// maxPictureBytes limits the total size of all images.
	maxPictureBytes = 64 << 20
)

// ExportOptions configures an export.
type ExportOptions struct {
	Language message.Language
	// Origin, such as https://lab:8000, is prepended to links to the web UI.
	Origin string
}

// exporter writes one file. All text from users or runs goes through printf, which escapes it.
type exporter struct {
	*page
	ExportOptions
	out          strings.Builder
	pictureBytes int
}

// Export returns a report as a self-contained HTML file. Content that is currently unavailable is
// replaced by a note.
func (r Reader) Export(ctx context.Context, report *fsm.Report, o ExportOptions) (string, error) {
	p, err := r.read(ctx, report.Text, report.Author)
	if err != nil {
		return "", err
	}
	x := &exporter{page: p, ExportOptions: o}
	x.printf(`<!doctype html><html lang="%s"><head><meta charset="utf-8"><meta http-equiv="Content-Security-Policy" content="%s">`, string(o.Language), ExportPolicy)
	x.printf(`<meta name="viewport" content="width=device-width, initial-scale=1"><link rel="icon" href="data:,"><title>%s</title>`, report.Title)
	x.out.WriteString("<style>\n" + style + "</style></head>\n")
	x.printf(`<body><header><h1>%s</h1><p class="note">%s · <a href="%s/reports/%d">%s</a></p></header>`+"\n<main>", report.Title,
		message.New("report.export_about", "user", report.Author, "revision", report.Revision, "time", r.Now.Format("2006-01-02 15:04 MST")),
		o.Origin, report.ID, message.New("report.export_live"))
	x.nodes(ctx, p.body)
	x.printf("</main></body></html>\n")
	return x.out.String(), nil
}

// printf escapes its string and message arguments, and renders messages in the file's language.
func (x *exporter) printf(format string, args ...any) {
	escaped := make([]any, len(args))
	for i, arg := range args {
		switch v := arg.(type) {
		case string:
			escaped[i] = html.EscapeString(v)
		case message.Message:
			escaped[i] = html.EscapeString(v.In(x.Language))
		default:
			escaped[i] = v
		}
	}
	fmt.Fprintf(&x.out, format, escaped...)
}

func (x *exporter) note(text any) { x.printf(`<p class="note">%s</p>`, text) }

func (x *exporter) nodes(ctx context.Context, nodes []docs.Node) {
	for _, n := range nodes {
		switch n.Name {
		case "":
			x.printf("%s", n.Text)
		case "block":
			index, _ := strconv.Atoi(n.Attributes["index"]) // package docs always writes a number
			x.block(ctx, &x.blocks[index])
		case "picture":
			// page.picture always writes a number.
			id, _ := strconv.ParseUint(n.Attributes["run"], 10, 64)
			x.image(ctx, id, 0, n.Attributes["path"], n.Attributes["alt"])
		case "table":
			x.printf(`<div class="wide" tabindex="0">`)
			x.element(ctx, n)
			x.printf("</div>")
		default:
			x.element(ctx, n)
		}
	}
}

func (x *exporter) element(ctx context.Context, n docs.Node) {
	x.printf("<%s", n.Name)
	for _, name := range slices.Sorted(maps.Keys(n.Attributes)) {
		value := n.Attributes[name]
		if name == "href" && strings.HasPrefix(value, "/") {
			value = x.Origin + value
		}
		if name != "data-line" {
			x.printf(` %s="%s"`, name, value)
		}
	}
	x.printf(">")
	if n.Name != "br" && n.Name != "hr" && n.Name != "img" {
		x.nodes(ctx, n.Inside)
		x.printf("</%s>", n.Name)
	}
}

func (x *exporter) block(ctx context.Context, b *api.ReportBlock) {
	x.printf(`<div class="block %s">`, b.Kind)
	if b.Title != "" {
		x.printf(`<p class="title">%s</p>`, b.Title)
	}
	for _, p := range b.Problems {
		x.printf(`<p class="problem">%s</p>`, message.New("report.export_problem", "line", p.Line, "problem", p.Codes.Of("message", p.Message)))
	}
	switch {
	case b.Means != nil:
		x.means(b.Means)
	case len(b.Problems) > 0 || len(b.Runs) == 0:
	case b.Kind == api.BlockChart:
		x.charts(ctx, b)
	case b.Kind == api.BlockTable:
		x.table(b)
	default:
		x.samples(ctx, b)
	}
	for i, text := range b.Notes {
		x.note(b.Codes.Of("notes."+strconv.Itoa(i), text))
	}
	x.printf("</div>\n")
}

func (x *exporter) runLink(run api.ReportRun) {
	number := strings.TrimSuffix(fmt.Sprintf("%d.%d", run.ID, run.Training), ".0")
	x.printf(`<a href="%s/runs/%d">%s <span class="number">#%s</span></a>`, x.Origin, run.ID, cmp.Or(run.Label, run.Name), number)
	switch {
	case run.Diverged:
		x.printf(` <span class="mark">%s</span>`, message.New("table.diverged"))
	case run.Status == fsm.Failed:
		x.printf(` <span class="mark">%s</span>`, message.New("table.failed"))
	}
}

func (x *exporter) means(t *api.MeanTable) {
	x.printf(`<div class="wide" tabindex="0"><table><thead><tr>`)
	for _, key := range t.By {
		x.printf("<th>%s</th>", key)
	}
	x.printf("<th>n</th>")
	for _, c := range t.Columns {
		x.printf(`<th class="metric">%s</th>`, c.Title)
	}
	x.printf("</tr></thead><tbody>")
	for _, row := range t.Rows {
		x.printf("<tr>")
		for _, label := range row.Labels {
			x.printf(`<th scope="row">%s</th>`, label)
		}
		x.printf("<td>%s</td>", row.Codes.Of("count", row.Count))
		for _, cell := range row.Cells {
			if cell.Best {
				x.printf(`<td class="metric"><strong>%s</strong></td>`, cell.Text)
			} else {
				x.printf(`<td class="metric">%s</td>`, cell.Text)
			}
		}
		x.printf("</tr>\n")
	}
	x.printf("</tbody></table></div>")
	for i, text := range t.Caption {
		x.note(t.Codes.Of("caption."+strconv.Itoa(i), text))
	}
	for i, text := range t.Notes {
		x.note(t.Codes.Of("notes."+strconv.Itoa(i), text))
	}
}

func (x *exporter) table(b *api.ReportBlock) {
	x.printf(`<div class="wide" tabindex="0"><table><thead><tr><th>%s</th>`, message.New("report.column_experiment"))
	for _, c := range b.Columns {
		x.printf(`<th class="%s">%s</th>`, c.Kind, c.Codes.Of("title", c.Title))
	}
	x.printf("</tr></thead><tbody>")
	for _, run := range b.Runs {
		x.printf(`<tr><th scope="row">`)
		x.runLink(run)
		x.printf("</th>")
		for i, cell := range run.Cells {
			switch kind := b.Columns[i].Kind; {
			case kind == columnStatus && run.StoppedEarly:
				x.printf("<td>%s</td>", message.New("report.stopped_early"))
			case kind == columnStatus:
				x.printf("<td>%s</td>", present.StatusMessage(run.Status))
			case cell.Best:
				x.printf(`<td class="%s"><strong>%s</strong></td>`, kind, cell.Text)
			default:
				x.printf(`<td class="%s">%s</td>`, kind, cell.Text)
			}
		}
		x.printf("</tr>\n")
	}
	x.printf("</tbody></table></div>")
}

func (x *exporter) charts(ctx context.Context, b *api.ReportBlock) {
	if len(b.Metrics) == 0 {
		x.note(message.New("report.no_values"))
		return
	}
	series, failed := make([][]api.MetricSeries, len(b.Runs)), make([]error, len(b.Runs))
	var g sync.WaitGroup
	for i, run := range b.Runs {
		training := x.View.Experiment(run.ID)
		if run.Training > 0 {
			training = training.AsRuns()[run.Training-1]
		}
		g.Go(func() {
			series[i], failed[i] = x.Source.Series(ctx, training, append(slices.Clone(b.Metrics), "epoch"), exportPoints, b.Smoothing)
		})
	}
	g.Wait()
	axis := map[string]message.Message{"step": message.New("report.axis_step"), "epoch": message.New("report.axis_epoch"), "time": message.New("report.axis_time")}[b.X]
	x.printf(`<div class="charts">`)
	for _, metric := range b.Metrics {
		var curves []curve
		var diverged []string
		for i, run := range b.Runs {
			if s := seriesNamed(series[i], metric); s != nil {
				curves = append(curves, curveOf(run, s, seriesNamed(series[i], "epoch"), b.X))
				if s.Diverged != nil {
					diverged = append(diverged, cmp.Or(run.Label, run.Name))
				}
			}
		}
		x.printf("<figure><figcaption>%s</figcaption>", metric)
		if svg := drawChart(b, metric, axis.In(x.Language), curves); svg != "" {
			x.out.WriteString(svg)
		} else {
			x.note(message.New("report.no_values"))
		}
		if len(diverged) > 0 {
			x.note(message.New("report.diverged", "names", diverged))
		}
		x.printf("</figure>\n")
	}
	x.printf(`</div><ul class="legend">`)
	for _, run := range b.Runs {
		x.out.WriteString(`<li><svg width="20" height="8" aria-hidden="true"><path d="M0 4H20" ` + stroke(run.Color) + `/></svg>`)
		x.runLink(run)
		x.printf("</li>")
	}
	x.printf("</ul>")
	for i, run := range b.Runs {
		if failed[i] != nil {
			x.note(message.New("report.curves_unavailable", "name", cmp.Or(run.Label, run.Name)))
		}
	}
}

func seriesNamed(all []api.MetricSeries, key string) *api.MetricSeries {
	if i := slices.IndexFunc(all, func(s api.MetricSeries) bool { return s.Key == key }); i >= 0 {
		return &all[i]
	}
	return nil
}

func (x *exporter) samples(ctx context.Context, b *api.ReportBlock) {
	var runs []*fsm.Experiment
	for _, run := range b.Runs {
		runs = append(runs, x.View.Experiment(run.ID))
	}
	x.printf(`<div class="samples">`)
	for i, found := range x.Pictures(ctx, runs, b.Files, b.Count) {
		x.printf("<div><p>")
		x.runLink(b.Runs[i])
		x.printf(`</p><div class="row">`)
		for _, picture := range found.Pictures {
			x.printf("<figure>")
			x.image(ctx, found.Experiment, picture.Attempt, picture.Path, b.Runs[i].Name+": "+picture.Path)
			x.printf(`<figcaption class="note">%s</figcaption></figure>`, picture.Path)
		}
		if found.Note != "" {
			x.note(found.Codes.Of("note", found.Note))
		}
		x.printf("</div></div>\n")
	}
	x.printf("</div>")
}

// image embeds an image of a run. Browsers do not run the scripts of an SVG displayed as an image.
func (x *exporter) image(ctx context.Context, id uint64, attempt int, file, alt string) {
	data, kind, err := x.Source.Picture(ctx, x.View.Experiment(id), attempt, file)
	switch {
	case errors.Is(err, media.ErrTooLarge), x.pictureBytes+len(data) > maxPictureBytes:
		x.printf(`<span class="note">%s</span>`, message.New("report.picture_too_large", "file", file))
	case err != nil:
		x.printf(`<span class="note">%s</span>`, message.New("report.picture_unavailable", "file", file))
	default:
		x.pictureBytes += len(data)
		x.printf(`<img alt="%s" src="data:%s;base64,%s">`, alt, kind, base64.StdEncoding.EncodeToString(data))
	}
}
