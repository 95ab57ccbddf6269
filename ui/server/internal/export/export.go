// Package export serves finished runs as a tar archive of plain directories.
package export

import (
	"archive/tar"
	"cmp"
	"fmt"
	"hash/crc32"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/code"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Handler serves the export route. It reads everything with the rights of the caller.
type Handler struct {
	*handler.Base
	Gate   *runaccess.Gate
	Code   *code.Service
	Charts curves.Charts
}

// Omittable returns the parts of a run that a request may omit.
func Omittable() []string { return []string{"files", "code", "metrics"} }

// Get streams the finished runs of a project, those with some IDs, or all that the caller reads.
func (s *Handler) Get(w http.ResponseWriter, r *http.Request) error {
	list, err := selected(s.View(r), r.URL.Query())
	if err != nil {
		return err
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})
	w.Header().Set("Content-Type", "application/x-tar")
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": dirName(cmp.Or(r.URL.Query().Get("project"), "cvlab-export")) + ".tar"}))
	out := tar.NewWriter(&handler.DeadlineWriter{ResponseWriter: w, Control: control})
	for _, id := range list {
		if err = s.writeRun(out, control, r, id); err != nil {
			break
		}
	}
	if err == nil {
		err = out.Close()
	}
	if err != nil {
		s.Log.WarnContext(r.Context(), "export interrupted", "error", err)
		_ = control.SetWriteDeadline(time.Unix(1, 0)) // abort, so the client notices the truncation
	}
	return nil
}

// selected returns the IDs of the runs that a query selects.
func selected(v fsm.View, q url.Values) (ids []uint64, err error) {
	for _, part := range q["omit"] {
		if !slices.Contains(Omittable(), part) {
			return nil, api.NewError(http.StatusBadRequest, message.New("storage.omit_invalid", "parts", Omittable()))
		}
	}
	finished := func(e *fsm.Experiment) bool { return e.Status.Ended() && !e.StartedAt.IsZero() }
	if q.Has("id") {
		if ids, err = handler.ParseIDs(q["id"], fsm.MaxBatch); err != nil {
			return nil, err
		}
		for _, id := range ids {
			if e, err := handler.Readable(v, id); err != nil {
				return nil, err
			} else if !finished(e) {
				return nil, api.NewError(http.StatusConflict, message.New("storage.not_finished", "experiment", id))
			}
		}
		return ids, nil
	}
	project := *handler.NFC(new(q.Get("project")))
	exists := false
	for e := range v.Experiments() {
		if !e.Hidden && (project == "" || e.Project == project) {
			exists = true
			if finished(e) {
				ids = append(ids, e.ID)
			}
		}
	}
	if !exists && project != "" {
		return nil, handler.NoProject(project)
	}
	return ids, nil
}

// dirName makes a project's name a single directory name that common file systems accept, and that
// is neither hidden nor taken for an option.
func dirName(project string) string {
	var name strings.Builder
	for i, c := range project {
		first := i == 0
		last := i == len(project)-1
		isBadStart := first && (c == '.' || c == '-')
		isBadEnd := last && (c == '.' || c == ' ')
		if c < ' ' || strings.ContainsRune(`/\:*?"<>|%`, c) || isBadStart || isBadEnd {
			fmt.Fprintf(&name, "%%%02X", c)
		} else {
			name.WriteRune(c)
		}
	}
	const maxName = 200 // file systems allow 255 bytes
	if name.Len() > maxName {
		return fmt.Sprintf("%s-%08x", strings.ToValidUTF8(name.String()[:maxName], ""), crc32.ChecksumIEEE([]byte(project)))
	}
	return name.String()
}
