package output

import (
	"archive/zip"
	"compress/flate"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Zip streams an archive of all files of an attempt that the caller may read. If files are
// missing, its name and a header say so, and MISSING.txt lists them. Unless the request names a
// rank, the archive has the files of all machines.
func (s *Files) Zip(w http.ResponseWriter, r *http.Request) error {
	q, err := s.parseFilesQuery(r)
	if err != nil {
		return err
	}
	if q.attempt == nil {
		return api.NewError(http.StatusNotFound, message.New("api.not_started", "experiment", q.e.ID))
	}
	if r.URL.Query().Has("rank") {
		q.attempt = q.attempt.ByRank(q.rank)
		q.rank = 0
	}
	all, err := s.listAll(r, q)
	if err != nil {
		return err
	}
	if only := r.URL.Query().Get("directory"); only != "" {
		all.Page = s.below(r, q, all.Page, only)
		if len(all.Files)+len(all.Missing) == 0 {
			return s.fileError(r, q, only, fs.ErrNotExist)
		}
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})
	dir := fmt.Sprintf("experiment-%d", q.e.ID)
	name := dir
	if len(all.Missing) > 0 {
		name += "-incomplete"
		w.Header().Set(api.HeaderIncomplete, "1")
	}
	w.Header().Set("Content-Type", "application/zip")
	w.Header().Set("Content-Disposition", `attachment; filename="`+name+`.zip"`)
	if err := s.writeZip(&handler.DeadlineWriter{ResponseWriter: w, Control: control}, r, q, dir, all); err != nil {
		s.Log.WarnContext(r.Context(), "ZIP download interrupted", "experiment", q.e.ID, "error", err)
		_ = control.SetWriteDeadline(time.Unix(1, 0)) // abort, so the client notices the truncation
	}
	return nil
}

// zipListing has all pages of a listing as one, with the links among the files.
type zipListing struct {
	runs.Page
	ranks map[string]int // by path
}

func (s *Files) listAll(r *http.Request, q attemptQuery) (zipListing, error) {
	all := zipListing{Lost: true, ranks: map[string]int{}}
	for page, err := range runaccess.ListRanks(r.Context(), s.files(r.Context()), q.attempt, MaxFiles) {
		if err != nil {
			return all, s.fileError(r, q.onRank(page.Rank), ".", err)
		}
		for _, link := range page.Links {
			page.Files = append(page.Files, link.File) // addFile skips those of directories
		}
		for _, f := range slices.Concat(page.Files, page.Missing) {
			all.ranks[f.Path] = page.Rank
		}
		all.Files = append(all.Files, page.Files...)
		all.Missing = append(all.Missing, page.Missing...)
		all.Lost = all.Lost && (page.Lost || len(page.Missing) == 0)
	}
	return all, nil
}

// below returns the part of a listing that is in a directory, which may be a link.
func (s *Files) below(r *http.Request, q attemptQuery, all runs.Page, dir string) runs.Page {
	dir = strings.TrimSuffix(dir, "/")
	if target, err := s.files(r.Context()).Resolve(r.Context(), q.run(), dir); err == nil {
		dir = target
	}
	outside := func(f runs.File) bool { return !strings.HasPrefix(f.Path, dir+"/") }
	all.Files, all.Missing = slices.DeleteFunc(all.Files, outside), slices.DeleteFunc(all.Missing, outside)
	return all
}

func (s *Files) writeZip(w io.Writer, r *http.Request, q attemptQuery, dir string, all zipListing) error {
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
	for i, f := range all.Files {
		if i > 0 && i%defaultFiles == 0 {
			if _, err := handler.Readable(s.View(r), q.e.ID); err != nil || !s.StillSignedIn(r) {
				return errors.Join(err, handler.ErrSignedOut)
			}
		}
		if err := s.addFile(z, r, q.onRank(all.ranks[f.Path]), dir, f.Path); err != nil {
			return fmt.Errorf("add %s: %w", f.Path, err)
		}
	}
	if len(all.Missing) > 0 {
		note := q.onRank(all.ranks[all.Missing[0].Path]).missingNote(all.Lost)
		if err := addMissing(z, note, all.Missing); err != nil {
			return err
		}
	}
	return z.Close()
}

func addMissing(z *zip.Writer, note message.Message, files []runs.File) error {
	lines := []string{note.String(), note.In(message.Korean), ""}
	for _, f := range files {
		lines = append(lines, f.Path)
	}
	entry, err := z.CreateHeader(&zip.FileHeader{Name: "MISSING.txt", Method: zip.Deflate, Modified: time.Now()})
	if err == nil {
		_, err = fmt.Fprintln(entry, strings.Join(lines, "\n"))
	}
	return err
}

// addFile adds a file to the archive. It skips files that the caller may not read, files that the
// run has since removed, and names that would escape the directory on Windows.
func (s *Files) addFile(z *zip.Writer, r *http.Request, q attemptQuery, dir, name string) error {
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
