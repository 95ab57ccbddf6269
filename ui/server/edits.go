package server

import (
	"net/http"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// setEditTag says in an answer's ETag what people had written of something, so that a change can be made to depend on it.
func setEditTag(w http.ResponseWriter, of interface{ EditTag() string }) {
	w.Header().Set("ETag", `"`+of.EditTag()+`"`)
}

// seenTag gives the ETag on which a change depends; none for a change that is made in any case.
func seenTag(r *http.Request) (string, error) {
	text := strings.TrimSpace(r.Header.Get("If-Match"))
	if text == "" || text == "*" {
		return "", nil
	}
	tag := strings.Trim(strings.TrimPrefix(text, "W/"), `"`)
	if tag == "" || strings.ContainsAny(tag, `", `) {
		return "", api.NewError(http.StatusBadRequest, message.New("api.if_match_invalid"))
	}
	return tag, nil
}

// tagsOf reads tags as people write them; nil for none.
func tagsOf(given *[]string) ([]string, error) {
	if given == nil {
		return nil, nil
	}
	if len(*given) > fsm.MaxTags {
		return nil, api.NewError(http.StatusUnprocessableEntity, message.New("api.too_many_tags", "limit", fsm.MaxTags))
	}
	tags := make([]string, 0, len(*given))
	for _, tag := range *given {
		if err := handler.CheckText("tag", tag, api.MaxName); err != nil {
			return nil, err
		}
		tags = append(tags, norm.NFC.String(tag))
	}
	return tags, nil
}

func changedMeanwhile() error {
	return api.NewError(http.StatusPreconditionFailed, message.New("state.changed_meanwhile"), message.New("api.read_before_edit"))
}

// editForOlder lets this node decide what a cluster of an older state version cannot: it compares and works out the tags by what it knows. Two
// changes at the very same moment may still miss each other there. A change of many is left as it is, and refused with the reason.
func (s *Server) editForOlder(c *fsm.Annotate) error {
	v := s.Cluster.State().View()
	if v.Version() >= fsm.VersionOfEdits || len(c.Experiments) != 1 {
		return nil
	}
	e := v.Experiment(c.Experiments[0])
	if e == nil {
		return nil
	}
	if c.Seen != "" && c.Seen != e.EditTag() {
		return changedMeanwhile()
	}
	c.Tags = retagged(c.Tags, e.Tags, c.AddTags, c.RemoveTags)
	c.Seen, c.AddTags, c.RemoveTags = "", nil, nil
	return nil
}

// editProjectForOlder is the same for a project.
func (s *Server) editProjectForOlder(r *http.Request, c *fsm.SetProject) error {
	if s.View(r).Version() >= fsm.VersionOfEdits {
		return nil
	}
	p := s.saidOf(r, c.Name)
	if c.Seen != "" && c.Seen != p.EditTag() {
		return changedMeanwhile()
	}
	c.Tags = retagged(c.Tags, p.Tags, c.AddTags, c.RemoveTags)
	c.Seen, c.AddTags, c.RemoveTags = "", nil, nil
	return nil
}

// retagged gives all tags after a change; nil if they stay as they are.
func retagged(set *[]string, had, add, remove []string) *[]string {
	if len(add)+len(remove) == 0 {
		return set
	}
	if set != nil {
		had = *set
	}
	tags := fsm.Retag(had, add, remove)
	return &tags
}

// saidOf gives what people have said of a project, an empty one if nobody has said anything.
func (s *Server) saidOf(r *http.Request, project string) *fsm.Project {
	if p := s.View(r).Project(project); p != nil {
		return p
	}
	return &fsm.Project{Name: project}
}
