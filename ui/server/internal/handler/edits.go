package handler

import (
	"cmp"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// maxNotes is the size limit of an experiment's or project's notes, in bytes.
const maxNotes = 2000

// SetEditTag sets the response's ETag from the user-editable fields, so that a later change can be
// conditional on them.
func SetEditTag(w http.ResponseWriter, of interface{ EditTag() string }) {
	w.Header().Set("ETag", `"`+of.EditTag()+`"`)
}

// SeenTag returns the ETag on which a change is conditional, or "" for an unconditional change.
func SeenTag(r *http.Request) (string, error) {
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

// tagsOf validates and normalizes user-supplied tags. It returns nil if none are given.
func tagsOf(given *[]string) ([]string, error) {
	if given == nil {
		return nil, nil
	}
	if len(*given) > fsm.MaxTags {
		return nil, api.NewError(http.StatusUnprocessableEntity, message.New("api.too_many_tags", "limit", fsm.MaxTags))
	}
	tags := make([]string, 0, len(*given))
	for _, tag := range *given {
		if err := CheckText("tag", tag, api.MaxName); err != nil {
			return nil, err
		}
		tags = append(tags, norm.NFC.String(tag))
	}
	return tags, nil
}

// NFC normalizes a name to NFC. macOS decomposes Hangul and accents, so names that look identical
// would otherwise differ.
func NFC(name *string) *string {
	if name == nil {
		return nil
	}
	c := norm.NFC.String(*name)
	return &c
}

// ParseTimeLimit validates a new time limit. It returns nil if none is given.
func ParseTimeLimit(given *api.Duration) (*fsm.Duration, error) {
	if given == nil {
		return nil, nil
	}
	if time.Duration(*given) > spec.MaxTimeLimit {
		return nil, api.NewError(http.StatusUnprocessableEntity, message.New("exit.limit_out_of_range", "max_days", int(spec.MaxTimeLimit/(24*time.Hour))))
	}
	return new(fsm.Duration(*given)), nil
}

// ParseOnResume validates a new value of the on_resume option. An empty one means auto.
func ParseOnResume(given string) (string, error) {
	text, err := spec.CheckOnResume(cmp.Or(strings.TrimSpace(given), fsm.OnResumeAuto))
	if err != nil {
		return "", api.NewError(http.StatusUnprocessableEntity, message.Of(err), message.New("resume.hint_on_resume", "example", fsm.UsualOnResume))
	}
	return text, nil
}

// ParseProject validates the name of a project that runs move to.
func ParseProject(given string) (string, error) {
	name := *NFC(&given)
	if strings.TrimSpace(name) == "" || name == "." || name == ".." {
		return "", api.NewError(http.StatusUnprocessableEntity, message.New("project.name_invalid"))
	}
	return name, CheckText("project", name, api.MaxName)
}

func ParsePatch(p *api.Patch, ids []uint64) (*fsm.Annotate, error) {
	if p == nil || *p == (api.Patch{}) {
		return nil, api.NewError(http.StatusBadRequest, message.New("api.no_change"), message.New("api.experiment_fields"))
	}
	c := &fsm.Annotate{Experiments: ids, Name: NFC(p.Name), Tags: p.Tags, Notes: p.Notes}
	tags, err := tagsOf(p.Tags)
	if err != nil {
		return nil, err
	}
	if p.Tags != nil {
		c.Tags = &tags
	}
	if c.AddTags, err = tagsOf(p.AddTags); err != nil {
		return nil, err
	}
	if c.RemoveTags, err = tagsOf(p.RemoveTags); err != nil {
		return nil, err
	}
	if p.Priority != nil {
		v, err := fsm.ParsePriority(*p.Priority)
		if err != nil || *p.Priority == "" {
			return nil, api.NewError(http.StatusUnprocessableEntity, message.New("api.priority_unknown", "priority", message.Clip(*p.Priority, 50)))
		}
		c.Priority = &v
	}
	if c.TimeLimit, err = ParseTimeLimit(p.TimeLimit); err != nil {
		return nil, err
	}
	if p.Resumable != nil {
		if _, err := api.ParseChoice(string(*p.Resumable)); err != nil {
			return nil, api.NewError(http.StatusBadRequest, message.New("api.bad_choice", "value", ""))
		}
		c.Resumable = map[api.Choice]fsm.ResumableChoice{api.Yes: fsm.ResumableYes, api.No: fsm.ResumableNo, api.Auto: fsm.ResumableAuto}[*p.Resumable]
	}
	if p.OnResume != nil {
		if c.OnResume, err = ParseOnResume(*p.OnResume); err != nil {
			return nil, err
		}
	}
	if p.Order != nil {
		c.Places = *p.Order
	}
	if p.Name != nil {
		if strings.TrimSpace(*p.Name) == "" {
			return nil, api.NewError(http.StatusUnprocessableEntity, message.New("api.name_empty"))
		}
		if err := CheckText("name", *p.Name, api.MaxName); err != nil {
			return nil, err
		}
	}
	if p.Project != nil {
		if c.Project, err = ParseProject(*p.Project); err != nil {
			return nil, err
		}
	}
	if p.Notes != nil && (len(*p.Notes) > maxNotes || !utf8.ValidString(*p.Notes)) {
		return nil, api.NewError(http.StatusUnprocessableEntity, message.New("api.notes_invalid", "limit", maxNotes))
	}
	return c, nil
}
