// Package reportapi serves the routes for reports and saved views. Package report renders them.
package reportapi

import (
	"cmp"
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/output"
	"github.com/deveronica/cvlab/ui/server/internal/report"
)

// Handlers serves the report and saved view routes.
type Handlers struct {
	*handler.Base
	Files  *output.Files
	Charts curves.Charts
	Tables report.Tables
}

// exportTime is how long an export waits for curves and images. Clients time out after 15 s.
const exportTime = 12 * time.Second

func (s *Handlers) reportReader(r *http.Request, v fsm.View) report.Reader {
	return report.Reader{View: v, Source: output.NewReportSource(s.Files, s.Charts, r, v), Tables: s.Tables, Now: s.Cluster.Now().UTC()}
}

// pathNumber returns the {id} of a path. If it is too large, the result is 0, which is never a
// valid ID.
func pathNumber(r *http.Request) uint64 {
	id, err := strconv.ParseUint(handler.PathValue(r, "id"), 10, 64)
	if err != nil {
		return 0
	}
	return id
}

func readableReport(v fsm.View, id uint64) (*fsm.Report, error) {
	if v.HidesReport(id) {
		return nil, api.NewError(http.StatusForbidden, message.New("report.private", "report", id))
	}
	if found := v.Report(id); found != nil {
		return found, nil
	}
	return nil, api.NewError(http.StatusNotFound, message.New("report.not_found", "report", id))
}

// manages reports whether the caller has full control over a report or a saved view.
func manages(who handler.Caller, a fsm.Authored) bool {
	return who.Role.Allows(fsm.Admin) || (who.Role.Allows(fsm.Member) && who.User == a.Author)
}

func reportSummary(v fsm.View, who handler.Caller, x *fsm.Report) api.ReportSummary {
	project := v.Project(x.Project)
	return api.ReportSummary{
		ID: x.ID, Title: x.Title, Project: x.Project, Private: project != nil && project.Private, Shared: x.Shared,
		Author: x.Author, CreatedAt: x.CreatedAt, Revision: x.Revision, EditedBy: x.EditedBy, EditedAt: x.EditedAt, DeletedAt: api.TimeOrNull(x.DeletedAt),
		MayManage: manages(who, x.Authored), MayEdit: manages(who, x.Authored) || (x.Shared && who.Role.Allows(fsm.Member)),
	}
}

func (s *Handlers) List(w http.ResponseWriter, r *http.Request) error {
	v := s.View(r)
	who := handler.CallerOf(r)
	q := r.URL.Query()
	project, user := q.Get("project"), q.Get("user")
	if user == "me" {
		user = who.User
	}
	out := api.ReportsAnswer{Reports: []api.ReportSummary{}}
	for x := range v.Reports() {
		isVisible := !x.Deleted() || manages(who, x.Authored)
		isOfProject := project == "" || x.Project == project
		isOfUser := user == "" || x.Author == user
		if x.Deleted() == handler.Flag(r, "deleted") && isVisible && isOfProject && isOfUser {
			out.Reports = append(out.Reports, reportSummary(v, who, x))
		}
	}
	slices.SortFunc(out.Reports, func(a, b api.ReportSummary) int {
		return cmp.Or(b.EditedAt.Compare(a.EditedAt), cmp.Compare(b.ID, a.ID))
	})
	return handler.Answer(w, http.StatusOK, out)
}

// shownReport returns a report with its content. A deleted report is readable only by users who can
// restore it.
func (s *Handlers) shownReport(r *http.Request, id uint64) (api.Report, error) {
	v := s.View(r)
	who := handler.CallerOf(r)
	x, err := readableReport(v, id)
	if err != nil {
		return api.Report{}, err
	}
	if x.Deleted() && !manages(who, x.Authored) {
		return api.Report{}, deletedReport(id)
	}
	content, err := s.reportReader(r, v).Content(r.Context(), x.Text, x.Author)
	return api.Report{ReportSummary: reportSummary(v, who, x), Text: x.Text, Content: content}, err
}

func deletedReport(id uint64) error {
	return api.NewError(http.StatusNotFound, message.New("report.deleted", "report", id))
}

func (s *Handlers) answerReport(w http.ResponseWriter, r *http.Request, status int, id uint64) error {
	out, err := s.shownReport(r, id)
	if err != nil {
		return err
	}
	return handler.Answer(w, status, out)
}

func (s *Handlers) Get(w http.ResponseWriter, r *http.Request) error {
	return s.answerReport(w, r, http.StatusOK, pathNumber(r))
}

func (s *Handlers) Add(w http.ResponseWriter, r *http.Request) error {
	return s.saveReport(w, r, 0, http.StatusCreated)
}

func (s *Handlers) Patch(w http.ResponseWriter, r *http.Request) error {
	if pathNumber(r) == 0 { // the state treats 0 as a new report
		return api.NewError(http.StatusNotFound, message.New("report.not_found", "report", 0))
	}
	return s.saveReport(w, r, pathNumber(r), http.StatusOK)
}

func (s *Handlers) saveReport(w http.ResponseWriter, r *http.Request, id uint64, status int) error {
	var q api.ReportRequest
	if err := handler.ReadBody(r, &q, false); err != nil {
		return err
	}
	if q == (api.ReportRequest{Revision: q.Revision}) {
		return api.NewError(http.StatusBadRequest, message.New("api.no_change"), message.New("report.fields"))
	}
	c := &fsm.SaveReport{ID: id, Title: handler.NFC(q.Title), Project: handler.NFC(q.Project), Shared: q.Shared, Seen: q.Revision, Admin: handler.CallerOf(r).Role.Allows(fsm.Admin)}
	if c.Title != nil {
		*c.Title = strings.Join(strings.Fields(*c.Title), " ")
		// The state enforces the real limit.
		if err := handler.CheckText("title", *c.Title, fsm.MaxReportText); err != nil {
			return err
		}
	}
	if q.Text != nil {
		text, err := reportText(*q.Text)
		if err != nil {
			return err
		}
		c.Text = &text
	}
	if err := s.checkReportProject(r, c); err != nil {
		return err
	}
	res, err := s.commitAuthored(w, r, c)
	if err != nil {
		return err
	}
	return s.answerReport(w, r, status, res.Saved)
}

// checkReportProject rejects an unknown project, because a typo in a private project's name would
// make the report public.
func (s *Handlers) checkReportProject(r *http.Request, c *fsm.SaveReport) error {
	v := s.View(r)
	if c.Project == nil || *c.Project == "" || v.Project(*c.Project) != nil {
		return nil
	}
	for e := range v.Experiments() {
		if !e.Hidden && e.Project == *c.Project {
			return nil
		}
	}
	return handler.NoProject(*c.Project)
}

func reportText(text string) (string, error) {
	text = report.Normalize(text)
	if len(text) > fsm.MaxReportText {
		return "", api.NewError(http.StatusUnprocessableEntity, message.New("report.too_long", "most", fsm.MaxReportText>>10))
	}
	return text, nil
}

// commitAuthored commits a change to a report or a saved view. These use a revision instead of an
// ETag, so an outdated change gets its own hint.
func (s *Handlers) commitAuthored(w http.ResponseWriter, r *http.Request, c fsm.Command) (fsm.Result, error) {
	res, err := s.CommitAndApply(w, r, c)
	if refusal, is := errors.AsType[*api.Error](err); is && res.Code == fsm.Outdated {
		refusal.Hint = refusal.Codes.Say("hint", message.New("report.name_revision"))
	}
	return res, err
}

func (s *Handlers) Delete(w http.ResponseWriter, r *http.Request) error {
	if _, err := s.Commit(w, r, &fsm.DeleteReport{ID: pathNumber(r), Admin: handler.CallerOf(r).Role.Allows(fsm.Admin)}); err != nil {
		return err
	}
	return handler.Done(w, message.New("report.removed", "report", pathNumber(r), "days", fsm.ReportRestoreDays))
}

func (s *Handlers) Restore(w http.ResponseWriter, r *http.Request) error {
	if _, err := s.Commit(w, r, &fsm.DeleteReport{ID: pathNumber(r), Undo: true, Admin: handler.CallerOf(r).Role.Allows(fsm.Admin)}); err != nil {
		return err
	}
	return handler.Done(w, message.New("report.restored", "report", pathNumber(r)))
}

func (s *Handlers) Preview(w http.ResponseWriter, r *http.Request, q api.ReportPreviewRequest) error {
	text, err := reportText(q.Text)
	if err != nil {
		return err
	}
	content, err := s.reportReader(r, s.View(r)).Content(r.Context(), text, cmp.Or(q.Author, handler.CallerOf(r).User))
	if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, content)
}

func (s *Handlers) Merge(w http.ResponseWriter, r *http.Request, q api.ReportMergeRequest) error {
	newest, err := s.shownReport(r, pathNumber(r))
	if err != nil {
		return err
	}
	base, baseErr := reportText(q.Base)
	text, textErr := reportText(q.Text)
	if err := cmp.Or(baseErr, textErr); err != nil {
		return err
	}
	out := api.ReportMerged{Newest: newest}
	out.Text, out.Conflicts = report.Merge(base, report.Edit{By: handler.CallerOf(r).User, Text: text}, report.Edit{By: newest.EditedBy, Text: newest.Text})
	return handler.Answer(w, http.StatusOK, out)
}

func (s *Handlers) Pictures(w http.ResponseWriter, r *http.Request) error {
	v := s.View(r)
	q := r.URL.Query()
	ids, err := handler.ParseIDs(q["id"], report.MaxPictureRuns)
	if err != nil {
		return err
	}
	count, err := handler.BoundedInt(q, "limit", 1, 1, report.MaxPictures)
	if err != nil {
		return err
	}
	if why := report.CheckPattern(q.Get("files")); !why.IsZero() {
		return api.NewError(http.StatusBadRequest, why)
	}
	runs := make([]*fsm.Experiment, len(ids))
	for i, id := range ids {
		if runs[i], err = handler.Readable(v, id); err != nil {
			return err
		}
	}
	return handler.Answer(w, http.StatusOK, api.ReportPicturesAnswer{Runs: s.reportReader(r, v).Pictures(r.Context(), runs, q.Get("files"), count)})
}

func (s *Handlers) Export(w http.ResponseWriter, r *http.Request) error {
	v := s.View(r)
	x, err := readableReport(v, pathNumber(r))
	if err != nil {
		return err
	}
	if x.Deleted() {
		return deletedReport(x.ID)
	}
	switch {
	case !handler.Flag(r, "include_private"):
		v = v.WithoutPrivate(x.Project) // the author has chosen that project's readers as the report's
	case !manages(handler.CallerOf(r), x.Authored):
		return api.NewError(http.StatusForbidden, message.New("report.export_private", "user", x.Author, "report", x.ID))
	}
	o := report.ExportOptions{Language: message.Language(cmp.Or(r.URL.Query().Get("language"), "en")), Origin: strings.TrimSuffix(v.Delivery().Address, "/")}
	if o.Language != message.English && o.Language != message.Korean {
		return api.NewError(http.StatusBadRequest, message.New("report.choice_invalid", "option", "language", "choices", []string{"en", "ko"}))
	}
	if o.Origin == "" {
		o.Origin = "http://" + r.Host
		if r.TLS != nil {
			o.Origin = "https://" + r.Host
		}
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{}) // not every writer supports deadlines
	ctx, cancel := context.WithTimeout(r.Context(), exportTime)
	defer cancel()
	page, err := s.reportReader(r, v).Export(ctx, x, o)
	if err != nil {
		return err
	}
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Length", strconv.Itoa(len(page)))
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": api.ReportFileName(x.Title)}))
	h.Set("Content-Security-Policy", "sandbox; frame-ancestors 'none'; "+report.ExportPolicy)
	h.Set("Cache-Control", "no-store")
	// Fails only if the client has disconnected.
	_, _ = io.CopyN(&handler.DeadlineWriter{ResponseWriter: w, Control: control}, strings.NewReader(page), int64(len(page)))
	return nil
}
