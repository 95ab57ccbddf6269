package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func TestOnlyTerminalsGetRewordedMessages(t *testing.T) {
	missing := message.Err("state.experiment_not_found", "experiment", 7)
	type response struct {
		api.Experiment
		Machines []*api.Device `json:"machines"`
	}
	machine := &api.Device{}
	machine.Faults = machine.Codes.SayAll("faults", []message.Message{message.Plain("my node"), missing.Message})
	sent := response{Machines: []*api.Device{nil, machine}}
	sent.Reason = sent.Codes.Say("reason", missing.Message)
	sent.Message = "from a newer version"
	sent.Codes.Set("message", message.New("newer.code"))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body any = sent
		if r.URL.Path == "/missing" {
			w.WriteHeader(http.StatusNotFound)
			body = api.NewError(http.StatusNotFound, missing.Message)
		}
		if err := json.NewEncoder(w).Encode(body); err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()

	for name, test := range map[string]struct {
		io   term.IO
		want string
	}{
		"terminal": {term.IO{Stdout: &term.Buffer{}}, "run 7 does not exist"},
		"JSON":     {term.IO{Stdout: &term.Buffer{}, JSON: true}, "experiment 7 does not exist"},
		"pipe":     {term.IO{Stdout: &bytes.Buffer{}}, "experiment 7 does not exist"},
	} {
		env := NewEnv(&test.io)
		c, err := client.New(client.Options{URL: server.URL, HTTP: server.Client(), Decoded: env.RenderFromCatalog})
		if err != nil {
			t.Fatal(err)
		}
		r, err := client.Get[response](t.Context(), c, "/", nil)
		if err != nil {
			t.Fatal(err)
		}
		_, err = client.Get[response](t.Context(), c, "/missing", nil)
		got := append(r.Machines[1].Faults, r.Reason, r.Message, fmt.Sprint(err), env.errorText(fmt.Errorf("show: %w", missing)))
		want := []string{"my node", test.want, test.want, sent.Message, test.want, "show: " + test.want}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
