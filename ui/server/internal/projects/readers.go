package projects

import (
	"net/http"
	"slices"

	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

func (s *Handlers) ListReaders(w http.ResponseWriter, r *http.Request) error {
	out := api.ReadersAnswer{Projects: []api.Readers{}}
	for p := range s.View(r).PrivateProjects() {
		out.Projects = append(out.Projects, readersOf(p))
	}
	return handler.Answer(w, http.StatusOK, out)
}

func readersOf(p *fsm.Project) api.Readers {
	x := api.Readers{Project: p.Name, Private: p.Private, Readers: api.NonNil(p.Readers), Owner: p.Owner}
	if p.Private {
		x.Alias = p.AliasName()
	}
	return x
}

// PatchReaders changes the readers of a project. The state machine decides whether a member may do
// so, since another user may submit to the project concurrently.
func (s *Handlers) PatchReaders(w http.ResponseWriter, r *http.Request, q api.ReadersPatch) error {
	c := &fsm.SetReaders{
		Project: norm.NFC.String(q.Project), Public: q.Private != nil && !*q.Private, Add: q.Add, Remove: q.Remove,
		Admin: handler.CallerOf(r).Role.Allows(fsm.Admin),
	}
	if err := handler.CheckText("project", c.Project, api.MaxName); err != nil {
		return err
	}
	names := slices.Concat(q.Add, q.Remove)
	switch {
	case q.Private == nil && len(names) == 0, c.Public && len(names) > 0:
		return api.NewError(http.StatusBadRequest, message.New("api.readers_fields"))
	case len(names) > fsm.MaxReaders:
		return api.NewError(http.StatusUnprocessableEntity, message.New("state.readers_invalid", "most", fsm.MaxReaders))
	case q.Private == nil && len(q.Add) == 0 && !s.settingsOf(r, c.Project).Private:
		return api.NewError(http.StatusConflict, message.New("api.project_public", "project", c.Project))
	}
	// A mistyped name would admit a future user of that name, or fail to remove the intended
	// reader.
	for _, name := range names {
		if !slices.Contains(s.settingsOf(r, c.Project).Readers, name) && !s.Cluster.State().View().Knows(name) {
			return api.NewError(http.StatusUnprocessableEntity, message.New("api.reader_unknown", "user", message.Clip(name, 100)))
		}
	}
	if _, err := s.CommitAndApply(w, r, c); err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, readersOf(s.settingsOf(r, c.Project)))
}
