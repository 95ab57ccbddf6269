package output

import (
	"archive/zip"
	"compress/flate"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Zip streams an archive of all files of an attempt that the caller may read.
func (s *Files) Zip(w http.ResponseWriter, r *http.Request) error {
	q, err := s.askedFiles(r)
	if err != nil {
		return err
	}
	if q.attempt == nil {
		return api.NewError(http.StatusNotFound, message.New("api.not_started", "experiment", q.e.ID))
	}
	page, err := s.files(r.Context()).List(r.Context(), q.run(), "", defaultFiles)
	if err != nil {
		return s.fileError(r, q, ".", err)
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})
	dir := fmt.Sprintf("experiment-%d", q.e.ID)
	w.Header().Set("Content-Type", "application/zip")
	w.Header().Set("Content-Disposition", `attachment; filename="`+dir+`.zip"`)
	if err := s.writeZip(&handler.PatientWriter{ResponseWriter: w, Control: control}, r, q, dir, page); err != nil {
		s.Log.WarnContext(r.Context(), "ZIP download interrupted", "experiment", q.e.ID, "error", err)
		_ = control.SetWriteDeadline(time.Unix(1, 0)) // abort, so the client notices the truncation
	}
	return nil
}

func (s *Files) writeZip(w io.Writer, r *http.Request, q asked, dir string, page runs.Page) (err error) {
	z := zip.NewWriter(w)
	// Checkpoints and images do not compress. Stored entries of unknown length would work, but some
	// unzip programs reject them.
	packer, err := flate.NewWriter(nil, flate.NoCompression)
	if err != nil {
		return fmt.Errorf("start archive: %w", err)
	}
	z.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) {
		packer.Reset(w)
		return packer, nil
	})
	for {
		for _, link := range page.Links {
			page.Files = append(page.Files, link.File) // addFile skips those of directories
		}
		for _, f := range page.Files {
			if err := s.addFile(z, r, q, dir, f.Path); err != nil {
				return fmt.Errorf("add %s: %w", f.Path, err)
			}
		}
		if page.Next == "" {
			return z.Close()
		}
		if _, err := handler.Readable(s.View(r), q.e.ID); err != nil || !s.StillSignedIn(r) {
			return errors.Join(err, handler.ErrSignedOut)
		}
		if page, err = s.files(r.Context()).List(r.Context(), q.run(), page.Next, defaultFiles); err != nil {
			return err
		}
	}
}

// addFile adds a file to the archive. It skips files that the caller may not read, files that the
// run has since removed, and names that would escape the directory on Windows.
func (s *Files) addFile(z *zip.Writer, r *http.Request, q asked, dir, name string) error {
	if !fs.ValidPath(strings.ReplaceAll(name, `\`, "/")) {
		return nil
	}
	f, err := s.files(r.Context()).Open(r.Context(), q.run(), name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, runs.ErrNotRegular) || errors.Is(err, runaccess.ErrDenied) {
		return nil
	} else if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	entry, err := z.CreateHeader(&zip.FileHeader{Name: dir + "/" + name, Method: zip.Deflate, Modified: f.Modified})
	if err == nil {
		_, err = io.CopyN(entry, f, f.Size)
	}
	return err
}
