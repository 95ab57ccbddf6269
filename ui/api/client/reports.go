package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/deveronica/cvlab/ui/api"
)

func reportPath(id uint64) string { return "/api/reports/" + strconv.FormatUint(id, 10) }

// Reports lists the reports of one project or of all projects. If deleted is set, it lists the
// deleted reports that the caller can restore.
func (c *Client) Reports(ctx context.Context, project string, deleted bool) (api.ReportsAnswer, error) {
	return Get[api.ReportsAnswer](ctx, c, "/api/reports", url.Values{"project": {project}, "deleted": {strconv.FormatBool(deleted)}})
}

// Report returns one report.
func (c *Client) Report(ctx context.Context, id uint64) (api.Report, error) {
	return Get[api.Report](ctx, c, reportPath(id), nil)
}

// SaveReport updates a report, or creates one if id is 0.
func (c *Client) SaveReport(ctx context.Context, id uint64, q api.ReportRequest) (api.Report, error) {
	if id == 0 {
		return answer[api.Report](ctx, c, call{method: http.MethodPost, path: "/api/reports", body: q})
	}
	return answer[api.Report](ctx, c, call{method: http.MethodPatch, path: reportPath(id), body: q})
}

// PreviewReport renders the text of a report without saving it.
func (c *Client) PreviewReport(ctx context.Context, text string) (api.ReportContent, error) {
	return answer[api.ReportContent](ctx, c, call{method: http.MethodPost, path: "/api/reports/preview", body: api.ReportPreviewRequest{Text: text}})
}

// DeleteReport deletes a report.
func (c *Client) DeleteReport(ctx context.Context, id uint64) (api.MessageAnswer, error) {
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: reportPath(id)})
}

// RestoreReport restores a deleted report.
func (c *Client) RestoreReport(ctx context.Context, id uint64) (api.MessageAnswer, error) {
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodPost, path: reportPath(id) + "/restore"})
}

// ExportReport returns a report as a single HTML file. language is en or ko. The file omits the
// runs of private projects other than the report's own.
func (c *Client) ExportReport(ctx context.Context, id uint64, language string) (io.ReadCloser, error) {
	return c.exportReport(ctx, id, url.Values{"language": {language}})
}

// ExportWholeReport is like ExportReport, but includes all runs that the caller may read. It is for
// the report's author and administrators.
func (c *Client) ExportWholeReport(ctx context.Context, id uint64, language string) (io.ReadCloser, error) {
	return c.exportReport(ctx, id, url.Values{"language": {language}, "include_private": {"true"}})
}

func (c *Client) exportReport(ctx context.Context, id uint64, query url.Values) (io.ReadCloser, error) {
	resp, err := c.open(ctx, call{method: http.MethodGet, path: reportPath(id) + "/export", query: query, accept: "text/html"})
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// SavedViews lists the lab's saved views.
func (c *Client) SavedViews(ctx context.Context) (api.SavedViewsAnswer, error) {
	return Get[api.SavedViewsAnswer](ctx, c, "/api/views", nil)
}

// SaveView saves a view for the lab.
func (c *Client) SaveView(ctx context.Context, q api.SavedViewRequest) (api.SavedView, error) {
	return answer[api.SavedView](ctx, c, call{method: http.MethodPost, path: "/api/views", body: q})
}

// DeleteView deletes one of the lab's saved views.
func (c *Client) DeleteView(ctx context.Context, id uint64) (api.MessageAnswer, error) {
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: "/api/views/" + strconv.FormatUint(id, 10)})
}
