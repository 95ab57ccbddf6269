package server

import (
	"archive/tar"
	"errors"
	"net/http/httptest"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Whatever comes as a submission is either taken or refused as the caller's mistake, never as ours. What is taken is what encoding/json reads.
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
			_, err = parseAdd(q, nil)
		}
		e, ours := errors.AsType[*api.Error](err)
		if err != nil && (!ours || e.Status < 400 || e.Status >= 500 || e.Detail == "") {
			t.Errorf("%q: %v", body, err)
		}
	})
}

// The name of an uploaded content is a checksum and an offset, and nothing that could name another file.
func FuzzUploadName(f *testing.F) {
	for _, s := range []string{strings.Repeat("a", 64), strings.Repeat("0", 64) + "@12", "../x", strings.Repeat("A", 64), "@", strings.Repeat("0", 64) + "@+1"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, name string) {
		sum, from, ok := entryName(&tar.Header{Name: name})
		if !ok {
			return
		}
		if again := sum + "@" + strconv.FormatInt(from, 10); len(sum) != 64 || strings.ContainsAny(sum, "/.\\") || from < 0 || name != sum && name != again {
			t.Errorf("%q is %q from %d on", name, sum, from)
		}
	})
}
