// Package code receives, serves and compares the code snapshots that users ship.
package code

import (
	"archive/tar"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Service serves the code routes, and reads snapshots with the rights of a request's caller.
type Service struct {
	*handler.Base
	Store Store
	Gate  *runaccess.Gate // decides who reads a snapshot
}

// Store stores snapshots of users' working trees.
type Store interface {
	// Lacks returns the files of a snapshot whose content is incomplete on this node, each once,
	// with the number of bytes already stored.
	Lacks(ctx context.Context, s api.CodeSnapshot) ([]api.CodeGap, error)
	// Take stores the content of a file from an offset to its end. Data received before an error is
	// retained. Content that does not match its hash is dropped, with an error that wraps
	// runs.ErrChanged.
	Take(ctx context.Context, sha256 string, from int64, content io.Reader) error
	// Keep stores a snapshot whose files are all present, and returns its digest.
	Keep(ctx context.Context, s api.CodeSnapshot) (digest string, err error)
	runaccess.CodeStore
}

// Limits of a snapshot.
const (
	MaxList = 64 << 20 // bytes of a snapshot, excluding file content
)

// Put receives a snapshot and responds with the missing files, or with the digest under which it is
// stored.
func (s *Service) Put(w http.ResponseWriter, r *http.Request) error {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(api.CodeTime))
	_ = control.SetWriteDeadline(time.Now().Add(api.CodeTime))
	var c api.CodeSnapshot
	if err := handler.ReadBody(r, &c, false); err != nil {
		return err
	}
	if err := c.Check(); err != nil {
		return err
	}
	var out api.CodeShipped
	var err error
	if out.Missing, err = s.Store.Lacks(r.Context(), c); err != nil {
		return err
	}
	out.Missing = api.NonNil(out.Missing)
	if len(out.Missing) > 0 {
		return handler.Answer(w, http.StatusOK, out)
	}
	c.Owner = handler.CallerOf(r).User // so each user's copy of the same tree has its own digest
	if out.Digest, err = s.Store.Keep(r.Context(), c); err != nil {
		return err
	}
	s.Log.InfoContext(r.Context(), "code snapshot stored", "user", handler.CallerOf(r).User, "digest", out.Digest, "files", len(c.Files))
	return handler.Answer(w, http.StatusOK, out)
}

// PutFiles receives file contents as a tar archive. Each entry is named by its SHA-256, or
// SHA256@OFFSET if the bytes before the offset are already stored.
func (s *Service) PutFiles(w http.ResponseWriter, r *http.Request) error {
	control := http.NewResponseController(w)
	body := &handler.DeadlineReader{Body: r.Body, Control: control}
	in := tar.NewReader(body)
	count := 0
	for {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			_ = control.SetWriteDeadline(time.Now().Add(handler.WriteTime))
			return handler.Done(w, message.New("api.code_files_taken", "files", count))
		}
		if err != nil {
			return brokenUpload(err)
		}
		sum, from, ok := entryName(h)
		if !ok || h.Typeflag != tar.TypeReg || h.Size > api.MaxCode {
			return api.NewError(http.StatusBadRequest, message.New("api.code_file_unknown", "file", message.Clip(h.Name, 100)), message.New("api.code_ship"))
		}
		if err := s.Store.Take(r.Context(), sum, from, in); err != nil {
			if errors.Is(err, runs.ErrChanged) {
				return api.NewError(http.StatusConflict, message.New("api.code_file_changed"), message.New("api.send_snapshot_again"))
			}
			return brokenUpload(err)
		}
		count++
	}
}

func brokenUpload(err error) error {
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return err
	}
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, tar.ErrHeader) || errors.Is(err, os.ErrDeadlineExceeded) {
		return api.NewError(http.StatusBadRequest, message.New("api.upload_incomplete"), message.New("api.resume_upload"))
	}
	return err
}

func entryName(h *tar.Header) (sum string, from int64, ok bool) {
	sum, offset, begun := strings.Cut(h.Name, "@")
	if raw, err := hex.DecodeString(sum); err != nil || len(raw) != 32 || strings.ToLower(sum) != sum {
		return "", 0, false
	}
	if begun {
		if _, err := fmt.Sscanf(offset, "%d", &from); err != nil || from < 0 || from > api.MaxCode || fmt.Sprint(from) != offset {
			return "", 0, false
		}
	}
	return sum, from, true
}
