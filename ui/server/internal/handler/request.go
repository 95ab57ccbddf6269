package handler

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/gorilla/mux"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// ExperimentOf returns the experiment in the request path.
func ExperimentOf(view fsm.View, r *http.Request) (*fsm.Experiment, error) {
	return ExperimentNumbered(view, PathValue(r, "id"))
}

// ExperimentNumbered parses a user-supplied ID and returns the experiment if it is Readable.
func ExperimentNumbered(view fsm.View, word string) (*fsm.Experiment, error) {
	id, err := strconv.ParseUint(word, 10, 64)
	if err == nil && view.Experiment(id) != nil {
		return Readable(view, id)
	}
	return nil, NoExperiment(message.Clip(word, 20))
}

// NoExperiment returns the error for an unknown experiment ID.
func NoExperiment(number any) *api.Error {
	return api.NewError(http.StatusNotFound, message.New("state.experiment_not_found", "experiment", number), message.New("api.list_experiments"))
}

// CheckText rejects names that would corrupt a line in a log, a table or a terminal.
func CheckText(what, text string, most int) error {
	if len(text) > most {
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.text_too_long", "field", message.Word(what), "bytes", len(text), "limit", most))
	}
	if !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.text_invalid", "field", message.Word(what)))
	}
	return nil
}

// RequestKey returns the caller's idempotency key, or a new one to be sent in the response.
func RequestKey(r *http.Request) (string, error) {
	key := r.Header.Get(api.HeaderKey)
	if key == "" {
		return rand.Text(), nil
	}
	return key, CheckKey(key)
}

// CheckKey rejects an idempotency key that could not be stored or displayed.
func CheckKey(key string) error {
	if len(key) > fsm.MaxKey {
		return api.NewError(http.StatusBadRequest, message.New("api.key_too_long", "bytes", len(key), "limit", fsm.MaxKey))
	}
	for _, c := range key {
		if c < ' ' || c == 0x7f {
			return api.NewError(http.StatusBadRequest, message.New("api.key_invalid"))
		}
	}
	return nil
}

// WithBody returns a handler that decodes the request's JSON body and passes it to h.
func WithBody[T any](h func(http.ResponseWriter, *http.Request, T) error) func(http.ResponseWriter, *http.Request) error {
	return withBody(h, false)
}

// WithOptionalBody is like WithBody, but passes the zero value if the body is empty.
func WithOptionalBody[T any](h func(http.ResponseWriter, *http.Request, T) error) func(http.ResponseWriter, *http.Request) error {
	return withBody(h, true)
}

func withBody[T any](h func(http.ResponseWriter, *http.Request, T) error, mayBeEmpty bool) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		var body T
		if err := ReadBody(r, &body, mayBeEmpty); err != nil {
			return err
		}
		return h(w, r, body)
	}
}

// ReadBody strictly decodes a JSON body into v. If mayBeEmpty is set, an empty body leaves v
// unchanged.
func ReadBody(r *http.Request, v any, mayBeEmpty bool) error {
	data, err := ReadJSON(r)
	if err != nil {
		return err
	}
	if len(bytes.TrimSpace(data)) == 0 && mayBeEmpty {
		return nil
	}
	return DecodeJSON(data, v)
}

// ReadJSON returns the raw body of a JSON request.
func ReadJSON(r *http.Request) ([]byte, error) {
	if err := wantJSON(r); err != nil {
		return nil, err
	}
	body := bytes.NewBuffer(make([]byte, 0, min(max(r.ContentLength, 0), trustedLength)+bytes.MinRead))
	if _, err := body.ReadFrom(r.Body); err != nil {
		if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
			return nil, err
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, api.NewError(http.StatusRequestTimeout, message.New("api.request_timeout"), message.New("api.send_again"))
		}
		return nil, api.NewError(http.StatusBadRequest, message.New("api.request_incomplete"), message.New("api.send_again"))
	}
	return body.Bytes(), nil
}

// trustedLength is the maximum number of bytes preallocated from a body's Content-Length.
const trustedLength = 16 << 10

// wantJSON rejects compressed bodies, and bodies that a cross-site form could send.
func wantJSON(r *http.Request) error {
	if r.Header.Get("Content-Encoding") != "" {
		return api.NewError(http.StatusUnsupportedMediaType, message.New("api.request_compressed"), message.New("api.no_content_encoding"))
	}
	text := r.Header.Get("Content-Type")
	if text == "" {
		return nil
	}
	media, _, err := mime.ParseMediaType(text)
	if err != nil || media != "application/json" {
		return api.NewError(http.StatusUnsupportedMediaType, message.New("api.json_needed"), message.New("api.set_content_type"))
	}
	return nil
}

// DecodeJSON decodes data strictly and reports the position of an error.
func DecodeJSON(data []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	err := d.Decode(v)
	if err == nil {
		if _, more := d.Token(); !errors.Is(more, io.EOF) {
			err = message.Err("api.json_trailing")
		}
	}
	if err == nil {
		return nil
	}
	what := message.Of(err)
	if what.IsPlain() {
		what = message.Plain(message.Clip(err.Error(), 200))
	}
	e := api.NewError(http.StatusBadRequest, message.New("api.json_invalid", "error", what), message.New("api.see_openapi"))
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		e.Problems = []api.Problem{ProblemAt(data, syntax.Offset, message.Plain(err.Error()))}
	}
	if kind, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		p := ProblemAt(data, kind.Offset, message.New("api.json_type", "value", kind.Value))
		p.Key = kind.Field
		e.Problems = []api.Problem{p}
	}
	return e
}

// ProblemAt returns a problem with the line and column of an offset in data.
func ProblemAt(data []byte, offset int64, what message.Message) api.Problem {
	before := data[:min(max(offset, 0), int64(len(data)))]
	line := bytes.Count(before, []byte("\n")) + 1
	column := len(before) - bytes.LastIndexByte(before, '\n')
	p := api.NewProblem("", what)
	p.Line = line
	p.Column = max(column-1, 1)
	return p
}

// Node returns the member in the request path.
func (s *Base) Node(r *http.Request) (*fsm.Node, error) {
	word := mux.Vars(r)["node"]
	n := s.Cluster.State().View().FindNode(word)
	if n == nil {
		return nil, api.NewError(http.StatusNotFound, message.New("api.machine_not_found", "node", message.Clip(word, 100)), message.New("api.list_machines"))
	}
	return n, nil
}

// ParseIDs parses comma-separated experiment IDs and removes duplicates.
func ParseIDs(words []string, most int) ([]uint64, error) {
	var ids []uint64
	for _, word := range words {
		for one := range strings.SplitSeq(word, ",") {
			id, err := strconv.ParseUint(one, 10, 64)
			if err != nil {
				return nil, api.NewError(http.StatusBadRequest, message.New("api.experiment_id_invalid", "experiment", message.Clip(one, 50)), message.New("api.ids_example"))
			}
			if !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	if len(ids) == 0 || len(ids) > most {
		return nil, api.NewError(http.StatusBadRequest, message.New("api.comparison_size", "limit", most, "experiments", len(ids)), message.New("api.ids_example"))
	}
	return ids, nil
}

// FormatIDs formats sorted experiment IDs in the CLI's syntax, such as "3 5-9".
func FormatIDs(ids []uint64) string {
	var words []string
	for len(ids) > 0 {
		n := 1
		for n < min(len(ids), fsm.MaxBatch) && ids[n] == ids[n-1]+1 {
			n++
		}
		word := fmt.Sprint(ids[0])
		if n > 1 {
			word += fmt.Sprint("-", ids[n-1])
		}
		words = append(words, word)
		ids = ids[n:]
	}
	return strings.Join(words, " ")
}

// NoProject returns the error for a project that no experiment belongs to.
func NoProject(name string) error {
	return api.NewError(http.StatusNotFound, message.New("api.project_not_found", "project", message.Clip(name, 100)), message.New("api.list_projects"))
}

// OutOfRange returns the error for a number that is too small or too large.
func OutOfRange(status int, field string, least, most int) *api.Error {
	return api.NewError(status, message.New("api.number_out_of_range", "field", field, "min", least, "max", most))
}

// BoundedInt parses an integer query parameter. It returns missing if the parameter is absent.
func BoundedInt(v url.Values, name string, missing, least, most int) (int, error) {
	text := v.Get(name)
	if text == "" {
		return missing, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < least || n > most {
		return 0, OutOfRange(http.StatusBadRequest, name, least, most)
	}
	return n, nil
}

// Flag reports whether a query parameter is 1 or true.
func Flag(r *http.Request, name string) bool {
	on, err := strconv.ParseBool(r.URL.Query().Get(name))
	return err == nil && on
}

// PathValue returns the value of the {name} variable in the route's path.
func PathValue(r *http.Request, name string) string { return mux.Vars(r)[name] }
