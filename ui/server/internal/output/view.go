package output

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/media"
)

// viewPolicy only lets a browser render a file. An SVG or HTML file opened by its URL has an opaque
// origin, runs no scripts and loads nothing.
const viewPolicy = "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data:; font-src data:; media-src 'self'; form-action 'none'; frame-ancestors 'none'"

// Limits of the rows in one response.
const (
	defaultRows = 100
	maxRows     = 1000
)

// open opens the requested file if the caller may read it and fits accepts its type.
func (s *Files) open(r *http.Request, q attemptQuery, fits func(name string) bool) (*runs.Reader, error) {
	name, err := filePath(r)
	if err != nil {
		return nil, err
	}
	if q.attempt == nil {
		return nil, api.NewError(http.StatusNotFound, message.New("api.not_started", "experiment", q.e.ID))
	}
	if !fits(name) {
		return nil, api.NewError(http.StatusUnsupportedMediaType, message.New("media.not_viewable", "file", message.Clip(name, 100)))
	}
	f, err := s.openFile(r.Context(), q.run(), name)
	if err != nil {
		return nil, s.fileError(r, q, name, err)
	}
	return f, nil
}

// ViewFile serves a file with its media type for display in a browser. With the size parameter, it
// serves a thumbnail of an image.
func (s *Files) ViewFile(w http.ResponseWriter, r *http.Request) error {
	q, err := s.parseFilesQuery(r)
	if err != nil {
		return err
	}
	side, err := handler.BoundedInt(r.URL.Query(), "size", 0, 1, media.MaxThumbnail)
	if err != nil {
		return err
	}
	f, err := s.open(r, q, func(name string) bool { return media.KindOf(name) != "" })
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	tag := fmt.Sprintf(`"%s-%d-%s-%d"`, q.attempt.Token, q.rank, f.Version, side)
	content := io.ReadSeeker(f)
	kind := ""
	if side > 0 && media.KindOf(f.Path) == api.MediaImage && r.Header.Get("If-None-Match") != tag {
		small, err := s.thumbnails.Of(r.Context(), tag+f.Path, f, f.Size, side)
		if errors.Is(err, media.ErrTooLarge) {
			return api.NewError(http.StatusUnprocessableEntity,
				message.New("media.image_too_large", "file", message.Clip(f.Path, 100), "limit", media.MaxMegapixels, "size", media.MaxImageBytes>>20))
		} else if err != nil {
			return s.fileError(r, q, f.Path, err)
		}
		if small.Data != nil {
			content = bytes.NewReader(small.Data)
			kind = small.Type
		}
	}
	h := w.Header()
	h.Set("Content-Security-Policy", viewPolicy)
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "private, no-cache")
	if r.URL.Query().Has("version") {
		h.Set("Cache-Control", "private, max-age=600")
	}
	h.Set("ETag", tag)
	serve(w, r, f, kind, content)
	return nil
}

// serve sends content with support for ranges. If kind is empty, the media type is derived from the
// file name.
func serve(w http.ResponseWriter, r *http.Request, f *runs.Reader, kind string, content io.ReadSeeker) {
	if kind == "" {
		kind = media.TypeOf(f.Path)
	}
	if kind == "text/html" && beginsAsUTF8(f) {
		kind += "; charset=utf-8" // programs seldom declare it
	}
	w.Header().Set("Content-Type", kind)
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})
	http.ServeContent(&handler.DeadlineWriter{ResponseWriter: w, Control: control}, r, "", f.Modified, content)
}

func beginsAsUTF8(f *runs.Reader) bool {
	head := make([]byte, min(f.Size, 64<<10))
	n, _ := f.ReadAt(head, 0) // an error surfaces when the file is sent
	return utf8.Valid(head[:bytes.LastIndexByte(head[:n], '>')+1])
}

// Table serves rows of a CSV or TSV file, and the confusion matrix and precision-recall curves that
// it contains.
func (s *Files) Table(w http.ResponseWriter, r *http.Request) error {
	q, err := s.parseFilesQuery(r)
	if err != nil {
		return err
	}
	offset, limit, err := window(r, defaultRows, maxRows)
	if err != nil {
		return err
	}
	f, err := s.open(r, q, func(name string) bool { return media.KindOf(name) == api.MediaTable })
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if f.Size > 1<<20 { // a large table takes many times its size in memory
		s.longTables.Lock()
		defer s.longTables.Unlock()
	}
	if err := r.Context().Err(); err != nil {
		return fmt.Errorf("wait to read a table: %w", err)
	}
	data := make([]byte, min(f.Size, media.MaxTableBytes+1))
	if _, err := io.ReadFull(f, data); err != nil {
		return s.fileError(r, q, f.Path, err)
	}
	return handler.Answer(w, http.StatusOK, media.ReadTable(f.Path, data, offset, limit))
}
