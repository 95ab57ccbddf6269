package server

import (
	"maps"
	"net/http"
	"slices"
	"strconv"

	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

func (s *Server) listReaders(w http.ResponseWriter, r *http.Request) error {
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

// patchReaders changes who reads a project. The state decides whether a member may, since somebody else may submit to it at the same moment.
func (s *Server) patchReaders(w http.ResponseWriter, r *http.Request) error {
	var q api.ReadersPatch
	if err := handler.ReadBody(r, &q, false); err != nil {
		return err
	}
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
	case q.Private == nil && len(q.Add) == 0 && !s.saidOf(r, c.Project).Private:
		return api.NewError(http.StatusConflict, message.New("api.project_public", "project", c.Project))
	}
	// A mistyped name would let in whoever gets it later, or leave in who was to go.
	for _, name := range names {
		if !slices.Contains(s.saidOf(r, c.Project).Readers, name) && !s.Cluster.State().View().Knows(name) {
			return api.NewError(http.StatusUnprocessableEntity, message.New("api.reader_unknown", "user", message.Clip(name, 100)))
		}
	}
	if _, err := s.CommitAndApply(w, r, c); err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, readersOf(s.saidOf(r, c.Project)))
}

// redactText applies View.Redact to a text of an answer. The codes are copied, since other callers may share them.
func redactText(v fsm.View, codes *api.Codes, field string, text *string) {
	was := codes.Of(field, *text)
	if now := v.Redact(was); now != was {
		*codes = maps.Clone(*codes)
		*text = codes.Say(field, now)
	}
}

func redactExplanation(v fsm.View, x *api.Explanation) {
	redactText(v, &x.Codes, "sentence", &x.Sentence)
	x.Nodes, x.GPUs = slices.Clone(x.Nodes), slices.Clone(x.GPUs)
	for i := range x.Nodes {
		redactText(v, &x.Nodes[i].Codes, "sentence", &x.Nodes[i].Sentence)
	}
	for i := range x.GPUs {
		redactText(v, &x.GPUs[i].Codes, "sentence", &x.GPUs[i].Sentence)
	}
}

// redactDevice gives a machine as a caller may see it. Its health is read once for all callers, so the original stays as it is.
func redactDevice(v fsm.View, d api.Device) api.Device {
	if !v.Restricted() {
		return d
	}
	d.Unsaved, d.GPUs = slices.Clone(d.Unsaved), slices.Clone(d.GPUs)
	for i, u := range d.Unsaved {
		if v.Hides(u.ID) {
			d.Unsaved[i].Name = v.Experiment(u.ID).Name
		}
	}
	for i := range d.GPUs {
		g := &d.GPUs[i]
		g.Processes = slices.Clone(g.Processes)
		for j, p := range g.Processes {
			if v.Hides(p.Experiment) {
				g.Processes[j].Name = v.Experiment(p.Experiment).Name
			}
		}
	}
	for field, texts := range map[string]*[]string{"warnings.": &d.Warnings, "faults.": &d.Faults} {
		*texts = slices.Clone(*texts)
		for i := range *texts {
			redactText(v, &d.Codes, field+strconv.Itoa(i), &(*texts)[i])
		}
	}
	return d
}
