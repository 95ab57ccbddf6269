package clusterapi

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Audit serves the audit log, with node names in place of node IDs.
func (s *Handlers) Audit(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	limit, err := handler.BoundedInt(q, "limit", 100, 1, present.MaxLimit)
	if err != nil {
		return err
	}
	last, err := auditCursor(q.Get("cursor"))
	if err != nil {
		return err
	}
	presenter := present.New(s.View(r))
	out := api.Audit{Entries: []api.AuditEntry{}}
	before := last.Index
	if last.Position > 0 {
		before++
	}
	for a := range presenter.View.Audit(before) {
		if a.Index == last.Index && a.Position >= last.Position {
			continue
		}
		by := cmp.Or(presenter.NodeName(a.By), a.By)
		if want := q.Get("user"); want != "" && by != want {
			continue
		}
		if len(out.Entries) == limit {
			out.Next = strconv.FormatUint(last.Index, 10)
			if a.Index == last.Index {
				out.Next += "." + strconv.Itoa(last.Position)
			}
			break
		}
		out.Entries = append(out.Entries, auditEntry(a, by))
		last = a
	}
	return handler.Answer(w, http.StatusOK, out)
}

// auditCursor returns the last entry of the previous page. A cursor is a log index, followed by a
// position if the page ended within a group.
func auditCursor(text string) (last *fsm.Audited, err error) {
	last = new(fsm.Audited)
	if text == "" {
		return last, nil
	}
	index, position, within := strings.Cut(text, ".")
	if last.Index, err = strconv.ParseUint(index, 10, 64); err == nil && within {
		last.Position, err = strconv.Atoi(position)
	}
	if err != nil || last.Index == 0 || last.Position < 0 {
		return nil, present.BadCursor()
	}
	return last, nil
}

func auditEntry(a *fsm.Audited, by string) api.AuditEntry {
	x := api.AuditEntry{Index: a.Index, At: a.At, By: by, Experiment: a.Experiment, Assistant: a.Assistant, What: a.Kind, Refused: a.Refused}
	x.Sentence = x.Codes.Say("sentence", a.Sentence)
	return x
}
