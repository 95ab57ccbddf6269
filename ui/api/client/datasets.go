package client

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/deveronica/cvlab/ui/api"
)

// Datasets lists the datasets that the caller may use, and the machines that hold them.
func (c *Client) Datasets(ctx context.Context) (api.DatasetsAnswer, error) {
	return Get[api.DatasetsAnswer](ctx, c, "/api/datasets", nil)
}

// datasetCall returns a request for the dataset ref, which is NAME or OWNER/NAME.
func datasetCall(method, ref, action string, body any) call {
	query := url.Values{}
	if i := strings.LastIndexByte(ref, '/'); i >= 0 {
		query.Set("owner", ref[:i])
		ref = ref[i+1:]
	}
	return call{method: method, path: "/api/datasets/" + segment(ref) + action, query: query, body: body}
}

// Dataset returns one dataset. Here and in the other methods, ref is NAME or OWNER/NAME.
func (c *Client) Dataset(ctx context.Context, ref string) (api.Dataset, error) {
	return answer[api.Dataset](ctx, c, datasetCall(http.MethodGet, ref, "", nil))
}

// AddDataset starts to register a directory; use AwaitScan for the result. A request without a
// machine is not repeated, because another server would read its own directory.
func (c *Client) AddDataset(ctx context.Context, r api.DatasetRequest) (api.Scan, error) {
	return answer[api.Scan](ctx, c, call{method: http.MethodPost, path: "/api/datasets", body: r, once: r.Node == ""})
}

// UpdateDataset starts to record a new version of a dataset; use AwaitScan for the result.
func (c *Client) UpdateDataset(ctx context.Context, ref string, r api.DatasetUpdate) (api.Scan, error) {
	return answer[api.Scan](ctx, c, datasetCall(http.MethodPost, ref, "/update", r))
}

// ShareDataset changes who may use a dataset.
func (c *Client) ShareDataset(ctx context.Context, ref string, r api.DatasetSharing) (api.Dataset, error) {
	return answer[api.Dataset](ctx, c, datasetCall(http.MethodPost, ref, "/share", r))
}

// SyncDataset starts to copy a dataset to machines, and retries failed copies. Dataset reports the
// progress.
func (c *Client) SyncDataset(ctx context.Context, ref string, r api.DatasetCopies) (api.Dataset, error) {
	return answer[api.Dataset](ctx, c, datasetCall(http.MethodPost, ref, "/sync", r))
}

// PinDataset protects copies of a dataset from eviction. Named machines that lack it receive it.
func (c *Client) PinDataset(ctx context.Context, ref string, r api.DatasetCopies) (api.Dataset, error) {
	return answer[api.Dataset](ctx, c, datasetCall(http.MethodPost, ref, "/pin", r))
}

// UnpinDataset allows copies of a dataset to be evicted again.
func (c *Client) UnpinDataset(ctx context.Context, ref string, r api.DatasetCopies) (api.Dataset, error) {
	return answer[api.Dataset](ctx, c, datasetCall(http.MethodPost, ref, "/unpin", r))
}

// RemoveDataset unregisters a dataset and deletes its copies. If machines are named, it only
// deletes their copies. It never deletes an original.
func (c *Client) RemoveDataset(ctx context.Context, ref string, nodes ...string) (api.MessageAnswer, error) {
	q := datasetCall(http.MethodDelete, ref, "", nil)
	if len(nodes) > 0 {
		q.query["node"] = nodes
	}
	return answer[api.MessageAnswer](ctx, c, q)
}

// SnapshotEnvironment starts to snapshot a Python environment; use AwaitScan for the result.
func (c *Client) SnapshotEnvironment(ctx context.Context, r api.SnapshotRequest) (api.Scan, error) {
	return answer[api.Scan](ctx, c, call{method: http.MethodPost, path: "/api/environments", body: r, once: r.Node == ""})
}

// Scan returns the state of a scan. The server waits briefly for a running scan to end.
func (c *Client) Scan(ctx context.Context, id string) (api.Scan, error) {
	return Get[api.Scan](ctx, c, "/api/scans/"+segment(id), nil)
}

// CancelScan stops a scan. It has no effect on one that has ended.
func (c *Client) CancelScan(ctx context.Context, id string) (api.Scan, error) {
	return answer[api.Scan](ctx, c, call{method: http.MethodDelete, path: "/api/scans/" + segment(id)})
}

// cancelScanTime limits the attempt to cancel a scan whose client is giving up.
const cancelScanTime = 2 * time.Second

// AwaitScan waits until a scan has ended, and calls progress, which may be nil, about twice a
// second. It cancels the scan if ctx is done. A scan that failed or was cancelled is returned with
// an *api.Error.
func (c *Client) AwaitScan(ctx context.Context, scan api.Scan, progress func(api.Scan)) (api.Scan, error) {
	for scan.State == api.ScanRunning {
		if progress != nil {
			progress(scan)
		}
		next, err := c.Scan(ctx, scan.ID)
		if ctx.Err() != nil {
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelScanTime)
			_, _ = c.CancelScan(last, scan.ID) // otherwise the scan merely runs to its end
			cancel()
			return scan, context.Cause(ctx)
		}
		if err != nil {
			return scan, err
		}
		scan = next
	}
	if scan.State != api.ScanDone {
		return scan, api.NewError(http.StatusUnprocessableEntity, scan.Codes.Of("error", scan.Error))
	}
	return scan, nil
}
