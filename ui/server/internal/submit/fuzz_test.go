package submit

import (
	"errors"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Any submission body is either accepted or rejected as a client error, never as a server error. An
// accepted body is decoded as encoding/json would.
func FuzzAddBody(f *testing.F) {
	for _, s := range []string{`{"config":"a: 1"}`, `{"command":["x"],"gpus":1,"time_limit":"12h","retries":2,"after":[1]}`, `{`, `[]`, `{"time_limit":1e999}`, `{"env":{"A":"b"}}`, "\x00"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		r := httptest.NewRequest("POST", "/api/queue/add", strings.NewReader(string(body)))
		q, _, err := readAdd(r)
		if err == nil {
			var standard api.AddRequest
			if err := handler.DecodeJSON(body, &standard); err != nil || !reflect.DeepEqual(q, standard) {
				t.Errorf("%q is read as %+v, by encoding/json as %+v, %v", body, q, standard, err)
			}
			_, err = parseAdd(fsm.New().View(), q, nil)
		}
		e, ours := errors.AsType[*api.Error](err)
		isClientError := ours && e.Status >= 400 && e.Status < 500 && e.Detail != ""
		if err != nil && !isClientError {
			t.Errorf("%q: %v", body, err)
		}
	})
}
