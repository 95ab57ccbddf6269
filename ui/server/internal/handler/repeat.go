package handler

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

type digestKey struct{}

// digestSize is the length of fsm.Entry.Request, which the state keeps with every key.
const digestSize = 16

// digestOf returns the fsm.Entry.Request of a request that Repeatable serves, or else nil.
func digestOf(r *http.Request) []byte {
	digest, _ := r.Context().Value(digestKey{}).([]byte)
	return digest
}

// Repeatable returns a handler like h that does not fail a request which was applied under the same
// key, although h may derive another command from it now, or reject it. In the latter case,
// repeated responds with the original result, which the replica has applied.
func (s *Base) Repeatable(h func(http.ResponseWriter, *http.Request) error, repeated func(http.ResponseWriter, *http.Request, fsm.Result) error) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		body, err := ReadJSON(r)
		if err != nil {
			return err
		}
		hash := sha256.New()
		hash.Write([]byte(r.URL.Path + "\x00"))
		hash.Write(body)
		r = r.WithContext(context.WithValue(r.Context(), digestKey{}, hash.Sum(nil)[:digestSize]))
		r.Body = io.NopCloser(bytes.NewReader(body))
		if err = h(w, r); err == nil {
			return nil
		}
		var in struct{ Key string }
		_ = json.Unmarshal(body, &in) // an invalid body was never applied
		key := cmp.Or(r.Header.Get(api.HeaderKey), in.Key)
		refusal, refused := errors.AsType[*api.Error](err)
		if key == "" || (refused && refusal.OutcomeUnknown()) {
			return err
		}
		// A rejection is final, and another node may just have applied the request.
		if refused && refusal.Status < http.StatusInternalServerError {
			if behind := s.Cluster.Barrier(r.Context()); behind != nil {
				err = behind
			}
		}
		res, found := s.View(r).Answer(CallerOf(r).User, key, digestOf(r))
		if !found {
			return err
		}
		w.Header().Set(api.HeaderKey, key)
		w.Header().Set(api.HeaderIndex, strconv.FormatUint(res.Index, 10))
		return repeated(w, r, res)
	}
}
