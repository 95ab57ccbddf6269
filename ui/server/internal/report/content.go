package report

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/docs"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/media"
	"github.com/deveronica/cvlab/ui/server/internal/table"
)

// Source reads data that is not in the replicated state, with the reader's permissions.
type Source interface {
	// Series returns the curves of the given metrics, each limited to points points. Empty keys
	// selects all metrics, and zero points returns only their names.
	Series(ctx context.Context, e *fsm.Experiment, keys []string, points int, smoothing float64) ([]api.MetricSeries, error)
	// Pictures returns the files of each image series. note explains why the result may be
	// incomplete.
	Pictures(ctx context.Context, e *fsm.Experiment) (series [][]api.MediaFile, note message.Message)
	// Picture returns an image of an attempt (0 for the newest), sized for embedding. The error may
	// be media.ErrTooLarge.
	Picture(ctx context.Context, e *fsm.Experiment, attempt int, file string) (data []byte, mediaType string, err error)
}

// Tables selects and compares runs as the result routes do.
type Tables interface {
	table.Source
	Presenter(ctx context.Context, v fsm.View) *present.Presenter
}

// Reader renders reports for one user.
type Reader struct {
	// View is the state as that user may read it.
	View   fsm.View
	Source Source
	Tables Tables
	Now    time.Time
}

// Normalize converts text to its stored form, regardless of the editor: no byte order mark, and \n
// line endings.
func Normalize(text string) string {
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimPrefix(text, "\uFEFF"))
}

// page holds the state of one rendering of a report.
type page struct {
	Reader
	presenter *present.Presenter
	author    string

	body     []docs.Node
	blocks   []api.ReportBlock
	problems []api.Problem
	private  map[string]bool
	colors   map[uint64]int
	rankings *analysis.Rankings
	// headings is the stack of enclosing heading levels, as written in the source.
	headings []string
}

// Content renders text against the current state. In its searches, user:me is the author, so that
// all readers get the same experiments.
func (r Reader) Content(ctx context.Context, text, author string) (api.ReportContent, error) {
	p, err := r.read(ctx, text, author)
	if err != nil {
		return api.ReportContent{}, err
	}
	body, err := json.Marshal(api.NonNil(p.body))
	if err != nil {
		return api.ReportContent{}, fmt.Errorf("encode report elements: %w", err)
	}
	return api.ReportContent{
		Body: body, Blocks: api.NonNil(p.blocks), Problems: api.NonNil(p.problems), PrivateProjects: api.NonNil(slices.Sorted(maps.Keys(p.private))),
	}, nil
}

// maxProblems is the maximum number of problems listed.
const maxProblems = 100

func (r Reader) read(ctx context.Context, text, author string) (*page, error) {
	p := &page{Reader: r, presenter: r.Tables.Presenter(ctx, r.View), author: author, private: map[string]bool{}, colors: map[uint64]int{}, rankings: analysis.ProjectRankings(r.View)}
	doc, err := docs.ReadUserText(text, func(language string) bool { _, is := kindOf(language); return is })
	if tooComplex, is := errors.AsType[*docs.TooComplexError](err); is {
		p.problems = []api.Problem{problemAt(tooComplex.Line, "", message.New("report.too_complex"))}
		p.body = []docs.Node{element("pre", nil, docs.Node{Text: text})}
		return p, nil
	}
	if err != nil {
		return nil, fmt.Errorf("parse report: %w", err)
	}
	p.body = p.checked(doc.Body)
	for i, source := range doc.Blocks {
		b := parseBlock(source)
		if i >= maxBlocks {
			b.fail(b.Line, "", message.New("report.too_many_blocks", "most", maxBlocks))
		}
		if len(b.Problems) == 0 {
			p.fill(ctx, b)
		}
		p.blocks, p.problems = append(p.blocks, b.ReportBlock), append(p.problems, b.Problems...)
	}
	for _, line := range conflictLines(text) {
		p.problems = append(p.problems, problemAt(line, "conflict", message.New("report.conflict")))
	}
	slices.SortStableFunc(p.problems, func(a, b api.Problem) int { return cmp.Compare(a.Line, b.Line) })
	p.problems = p.problems[:min(len(p.problems), maxProblems)]
	return p, nil
}

func element(name string, attributes map[string]string, inside ...docs.Node) docs.Node {
	if attributes == nil {
		attributes = map[string]string{}
	}
	return docs.Node{Name: name, Attributes: attributes, Inside: inside}
}

// checked sanitizes user-written elements: links lead only to the web, and no image is fetched from
// another site.
func (p *page) checked(nodes []docs.Node) []docs.Node {
	out := make([]docs.Node, 0, len(nodes))
	for _, n := range nodes {
		n.Inside = p.checked(n.Inside)
		switch n.Name {
		case "h1", "h2", "h3", "h4", "h5", "h6":
			n.Name = p.heading(n.Name)
		case "input": // a task list checkbox
			box := "☐"
			if hasKey(n.Attributes, "checked") {
				box = "☑"
			}
			n = docs.Node{Text: box}
		case "img":
			n = p.picture(n)
		case "a":
			n.Attributes["href"] = linkTarget(n.Attributes["href"])
			if n.Attributes["href"] == "" {
				out = append(out, n.Inside...)
				continue
			}
		}
		out = append(out, n)
	}
	return out
}

func hasKey(m map[string]string, key string) bool {
	_, has := m[key]
	return has
}

// heading renumbers heading levels from 2 without gaps, since the title is the only h1 and screen
// readers rely on the order.
func (p *page) heading(written string) string {
	for len(p.headings) > 0 && p.headings[len(p.headings)-1] >= written {
		p.headings = p.headings[:len(p.headings)-1]
	}
	p.headings = append(p.headings, written)
	return "h" + strconv.Itoa(min(len(p.headings)+1, 6))
}

// linkTarget returns the sanitized target of a link, or "" if it is not allowed.
func linkTarget(address string) string {
	u, err := url.Parse(address)
	switch {
	case err != nil:
		return ""
	case strings.HasPrefix(address, "#"):
		return "#" + docs.HeadingPrefix + u.Fragment
	case u.Scheme == "http", u.Scheme == "https", u.Scheme == "mailto", u.Scheme == "" && u.Host == "" && strings.HasPrefix(address, "/") && !strings.HasPrefix(address, "//"):
		return address
	}
	return ""
}

// picture converts ![text](17/samples/a.png) to ["picture", {"run": "17", "path": "samples/a.png",
// "alt": "text"}]. Data URLs are left unchanged.
func (p *page) picture(n docs.Node) docs.Node {
	address, alt := n.Attributes["src"], n.Attributes["alt"]
	if strings.HasPrefix(address, "data:image/") {
		return element("img", map[string]string{"src": address, "alt": alt})
	}
	line, _ := strconv.Atoi(n.Attributes["data-line"]) // package docs always writes a number
	plain, _ := url.PathUnescape(address)              // an invalid path matches no experiment
	run, file, _ := strings.Cut(plain, "/")
	id, err := strconv.ParseUint(run, 10, 64)
	text := docs.Node{Text: cmp.Or(alt, address)}
	switch e := p.View.Experiment(id); {
	case err != nil || !fs.ValidPath(file) || media.KindOf(file) != api.MediaImage:
		p.problems = append(p.problems, problemAt(line, "", message.New("report.picture_foreign")))
		if target := linkTarget(address); target != "" {
			return element("a", map[string]string{"href": target}, text)
		}
	case e == nil:
		p.problems = append(p.problems, problemAt(line, "", message.New("report.runs_missing", "experiments", []uint64{id})))
	case !e.Hidden:
		p.notePrivate(e)
		return element("picture", map[string]string{"run": strconv.FormatUint(id, 10), "path": file, "alt": text.Text})
	}
	return text
}

func (p *page) notePrivate(e *fsm.Experiment) {
	if said := p.View.Project(e.Project); said != nil && said.Private {
		p.private[e.Project] = true
	}
}
