package client

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"sync"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Shipped is the result of ShipCode.
type Shipped struct {
	Digest string // identifies the snapshot in AddRequest.Code
	Bytes  int64  // bytes sent, which the server lacked
}

// ShipCode uploads a snapshot, using open to read its files. It sends only the content that the
// server lacks, and resumes an interrupted upload, on another server if necessary.
func (c *Client) ShipCode(ctx context.Context, s api.CodeSnapshot, open func(api.CodeFile) (*os.File, error)) (Shipped, error) {
	return c.ShipCodeWithProgress(ctx, s, open, func(_, _ int64) {})
}

// ShipCodeWithProgress is like ShipCode, and reports the bytes of content sent so far and in total.
// It calls report from another goroutine, but never concurrently or after it has returned.
func (c *Client) ShipCodeWithProgress(ctx context.Context, s api.CodeSnapshot, open func(api.CodeFile) (*os.File, error), report func(sent, total int64)) (Shipped, error) {
	var done Shipped
	question, err := json.Marshal(s)
	if err != nil {
		return done, fmt.Errorf("encode the snapshot: %w", err)
	}
	bySum := map[string]api.CodeFile{}
	for _, f := range s.Files {
		bySum[f.SHA256] = f
	}
	least := int64(-1)
	vain := 0
	for {
		var got api.CodeShipped
		err := c.send(ctx, api.CodePath, nil, "application/json", bytes.NewReader(question), &got)
		if err == nil && got.Digest != "" {
			done.Digest = got.Digest
			return done, nil
		}
		if err == nil {
			left := int64(0)
			for _, g := range got.Missing {
				left += bySum[g.SHA256].Size - g.Have + 1
			}
			if least < 0 || left < least {
				least = left
				vain = 0
			}
			total := done.Bytes + left - int64(len(got.Missing))
			err = c.sendCode(ctx, got.Missing, bySum, open, func(n int) {
				done.Bytes += int64(n)
				report(done.Bytes, total)
			})
		}
		no, refused := errors.AsType[*api.Error](err)
		vain++
		isFinal := refused && no.Status < 500 && no.Status != http.StatusBadRequest
		if err != nil && (isFinal || vain > 8 || errors.Is(err, errOwnFile)) {
			return done, err
		}
		if vain > 8 {
			return done, errors.New("the code upload is still incomplete after several attempts")
		}
		if err != nil {
			c.current.Add(1) // try another server
			if err := backoff.Sleep(ctx, retryPause(vain, true)); err != nil {
				return done, err
			}
		}
	}
}

var errOwnFile = errors.New("read the code")

// counter is a writer that passes on the length of each write.
type counter func(n int)

func (count counter) Write(b []byte) (int, error) {
	count(len(b))
	return len(b), nil
}

// sendCode sends the missing content and counts its bytes.
func (c *Client) sendCode(ctx context.Context, missing []api.CodeGap, files map[string]api.CodeFile, open func(api.CodeFile) (*os.File, error), count counter) error {
	in, out := io.Pipe()
	packed := make(chan error, 1)
	var packing sync.WaitGroup
	packing.Go(func() {
		err := packCode(out, missing, files, open, count)
		out.CloseWithError(err)
		packed <- err
	})
	err := c.send(ctx, api.CodeFilesPath, nil, "application/x-tar", in, nil)
	in.CloseWithError(io.ErrClosedPipe)
	packing.Wait()
	if own := <-packed; errors.Is(own, errOwnFile) {
		return own
	}
	return err
}

func packCode(to io.Writer, missing []api.CodeGap, files map[string]api.CodeFile, open func(api.CodeFile) (*os.File, error), count counter) error {
	w := tar.NewWriter(to)
	for _, g := range missing {
		f, known := files[g.SHA256]
		if !known || g.Have < 0 || g.Have > f.Size {
			return fmt.Errorf("the server requested %q, which is not in the snapshot", message.Clip(g.SHA256, 64))
		}
		if err := packFile(w, f, g.Have, open, count); err != nil {
			return err
		}
	}
	return w.Close()
}

func packFile(w *tar.Writer, f api.CodeFile, from int64, open func(api.CodeFile) (*os.File, error), count counter) error {
	content, err := open(f)
	if err != nil {
		return fmt.Errorf("%w: %w", errOwnFile, err)
	}
	defer content.Close()
	name := f.SHA256
	if from > 0 {
		name += fmt.Sprintf("@%d", from)
		if _, err := content.Seek(from, io.SeekStart); err != nil {
			return fmt.Errorf("%w: %w", errOwnFile, err)
		}
	}
	if err := w.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: f.Size - from, Mode: 0o600}); err != nil {
		return err
	}
	_, err = io.CopyN(io.MultiWriter(w, count), content, f.Size-from)
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: %s was truncated during the upload", errOwnFile, f.Path)
	}
	return err
}

// send makes a single request with a large body to one server, and allows a long time for the
// response.
func (c *Client) send(ctx context.Context, path string, query url.Values, kind string, body io.Reader, out any) error {
	_, e := c.server(0)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url(path, query, ""), body)
	if err != nil {
		return fmt.Errorf("create request: %w", err)
	}
	c.setHeaders(req, call{method: http.MethodPost}, false)
	req.Header.Set("Content-Type", kind)
	resp, err := e.patient().Do(req)
	if err != nil {
		return api.Unreachable(e.base.String(), err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return problemOf(resp)
	}
	if out == nil {
		_, err = io.Copy(io.Discard, io.LimitReader(resp.Body, maxAnswer))
		return err
	}
	return decodeAnswer(resp.Body, out)
}

// patient returns a client that waits up to api.CodeTime for the response headers.
func (e endpoint) patient() *http.Client {
	patient := func(t *http.Transport) *http.Transport {
		t = t.Clone()
		t.ResponseHeaderTimeout = api.CodeTime
		t.DisableKeepAlives = true // the client is used only once
		return t
	}
	switch t := e.Http.Transport.(type) {
	case *http.Transport:
		return &http.Client{Transport: patient(t)}
	case *proxyFallback:
		both := &proxyFallback{direct: patient(t.direct), proxied: patient(t.proxied), proxy: t.proxy}
		both.useProxy.Store(t.useProxy.Load())
		return &http.Client{Transport: both}
	}
	return e.Http
}

// OpenCodeFile returns the content of one file of a snapshot.
func (c *Client) OpenCodeFile(ctx context.Context, digest, file string) (io.ReadCloser, error) {
	resp, err := c.open(ctx, call{method: http.MethodGet, path: api.CodePath + "/" + digest + "/files/" + file, accept: "*/*"})
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}
