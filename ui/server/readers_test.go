package server

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/openapi"
)

// privateProject is a distinct canary, since responses may echo it to a caller who has named it.
// All other canaries start with "canary".
const privateProject = "skunkworks"

func quotedFault() message.Message {
	return message.New("plan.fault_saying", "experiments", 3, "message", message.Plain("canary-fault"))
}

// faultyMachines quotes the output of a failed run in every reason, as the planner does for a
// faulty machine.
type faultyMachines struct{ machinesOf }

func (faultyMachines) Reasons(_ context.Context, ids []uint64) map[uint64]message.Message {
	out := map[uint64]message.Message{}
	for _, id := range ids {
		out[id] = message.New("plan.no_node_fits", "reasons", []message.Message{quotedFault()})
	}
	return out
}

func (faultyMachines) Why(context.Context, uint64) (api.Explanation, error) {
	var codes api.Codes
	text := codes.Say("sentence", quotedFault())
	return api.Explanation{Sentence: text, Codes: codes, Nodes: []api.NodeReason{{Sentence: text, Codes: codes}}, GPUs: []api.GPUReason{{Sentence: text, Codes: codes}}}, nil
}

func (faultyMachines) Fits(context.Context, string, *fsm.Spec, int) (fits api.Fits, _ error) {
	fits.Waiting = fits.Codes.Say("waiting", quotedFault())
	return fits, nil
}

// privateLab returns a lab with ana's private project, in which experiment 1 is running, 2 has
// failed and 3 is pending. Experiment 4 is bob's and is public.
func privateLab(t *testing.T) *lab {
	l := newLab(t)
	l.restart(func(o *Options) {
		o.Secrets = sealer
		o.Machines = faultyMachines{machinesOf{l}}
	})
	l.snapshots["code1"] = api.CodeSnapshot{Diff: "canary-code"}
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"project": "skunkworks", "name": "canary-name", "code": "code1", "device": "cuda",
		"config": "model: canary-config\nlr: [canary-param, b, c]\ncvlab: {command: python canary-command.py}\n"}`)
	l.submit("bob", fsm.Spec{Project: "cats", Command: []string{"true"}})
	l.files = map[fsm.Token]fstest.MapFS{}
	l.series = map[fsm.Token][]api.MetricSeries{}
	for _, id := range []uint64{2, 1} {
		token := l.apply(&fsm.Assign{Experiment: id, Node: nodeA, GPUs: []string{gpuA}}).Token
		l.apply(&fsm.Start{Token: token, Node: nodeA, BootID: "boot1"})
		l.write(token, "canary-output\n")
		l.files[token] = fstest.MapFS{"a/b.pt": {Data: []byte("canary-file")}, "canary-path": {}}
		l.series[token] = []api.MetricSeries{{Key: "canary-curve", Steps: []api.Number{1}, Values: []api.Number{1}}}
		l.apply(&fsm.ReportSizes{Node: nodeA, Runs: []fsm.RunSize{{Token: token, Bytes: 1000}}})
		if id == 2 {
			l.apply(&fsm.Publish{Token: token, Node: nodeA, Seq: 1, Path: "canary-checkpoint", Files: 1, Digest: strings.Repeat("a", 64)})
			l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassUserError, Message: message.Plain("canary-error"),
				Results: &fsm.Results{Tail: "canary-tail", Metrics: []fsm.Metric{{Name: "canary-metric", Last: 1}}}})
		}
	}
	d := api.Device{ID: nodeA, GPUs: []api.GPU{{UUID: gpuA, Processes: []api.GPUProcess{{Name: "canary-process", Experiment: 1}}}}}
	faults := []message.Message{message.New("api.node_faulty_tries", "node", "gpu1", "reason", quotedFault(), "what", message.New("plan.fault_of_program", "program", "canary-program"))}
	d.Warnings, d.Faults = d.Codes.SayAll("warnings", faults), d.Codes.SayAll("faults", faults)
	l.devices = []api.Device{d}
	l.apply(&fsm.Annotate{Experiments: []uint64{1, 2, 3}, Tags: &[]string{"canary-tag"}, Notes: new("canary-note")})
	l.apply(&fsm.SetProject{Name: privateProject, Notes: new("canary-about")})
	l.apply(&fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{Project: privateProject}, GPUs: new(int64(8))}})
	l.apply(&fsm.Subscribe{Subscription: fsm.Subscription{ID: "sub", User: "ana", Project: privateProject, URL: "https://canary-hook.example/x"}})
	l.apply(&fsm.SaveReport{Title: new("canary-report"), Text: new("canary-text"), Project: new(privateProject), Shared: new(true)})
	l.apply(&fsm.SaveView{Name: "canary-view", Page: "/projects/" + privateProject, Project: privateProject})
	for _, c := range []fsm.Command{
		&fsm.AddDataset{Name: privateProject, Node: nodeA, Path: "/canary-dataset", Tree: fsm.TreeInfo{ID: "tree", Kind: fsm.TreeDataset, Owner: "ana"}},
		&fsm.ShareDataset{Dataset: fsm.DatasetName{Owner: "ana", Name: privateProject}, Add: []string{privateProject}},
	} {
		if r, err := l.Commit(fsm.Entry{By: "ana", At: time.Now(), Command: c}); err != nil || r.Refused() {
			t.Fatalf("%s: %v %s", c.Kind(), err, r.Message)
		}
	}
	l.want(200, "POST", "/api/secrets", tokenAna, `{"name": "CANARY_API_KEY", "value": "0123456789", "project": "skunkworks"}`)
	l.want(200, "PATCH", "/api/readers", tokenAna, `{"project": "skunkworks", "add": ["vera"]}`)
	return l
}

func (l *lab) want(status int, method, path, token, body string) *httptest.ResponseRecorder {
	l.t.Helper()
	w := l.ask(method, path, token, body)
	if w.Code != status {
		l.t.Fatalf("%s %s %s: status %d, want %d: %s", method, path, body, w.Code, status, w.Body)
	}
	return w
}

// privatePaths returns the paths by which a route could reach the private project.
func privatePaths(t testing.TB, row route) []string {
	runs := []string{"1", "2", "3", "4"}
	paths := []string{openapi.PlainPath(row.path)}
	for place, values := range map[string][]string{
		"{id}": runs, "{uid}": runs[:3], "{other}": runs, "{run}": runs, "{name}": {privateProject, "(private%201)"}, "{path}": {"a/b.pt"}, "{digest}": {"code1"},
		"{node}": {"gpu1"}, "{port}": {"8888"}, "{subscription}": {"sub"}, "{session}": {"none"}, "{token}": {"none"},
		"{ticket}": {"none"}, "{scan}": {"none"},
	} {
		var filled []string
		for _, path := range paths {
			for _, value := range values {
				filled = append(filled, strings.ReplaceAll(path, place, value))
			}
		}
		paths = slices.Compact(filled)
	}
	if strings.Contains(paths[0], "{") {
		t.Errorf("%s: add an example of its parameter that leads to the private project", row.path)
	}
	examples := map[string]string{"id": "4,1,2", "project": privateProject, "user": "ana", "owner": "ana", "sort": "name", "text": "a", "by": "project", "status": "failed", "source": "2/*.pt"}
	for _, path := range slices.Clone(paths) {
		for _, name := range row.query {
			value, has := examples[name]
			if !has {
				value = "1"
			}
			paths = append(paths, path+"?"+name+"="+value)
		}
	}
	return paths
}

// privateBodies returns the request bodies by which a route could reach the private project.
func privateBodies(t testing.TB, row route) (bodies []string) {
	if row.path == api.AssistantPath {
		for tool, arguments := range map[string]string{
			"lab": `{}`, "find_experiments": `{}`, "show_experiment": `{"id": 2}`, "explain_wait": `{"id": 3}`, "read_output": `{"id": 2}`, "read_metrics": `{"id": 2}`,
			"compare_experiments": `{"ids": [4, 2]}`, "list_files": `{"id": 2}`, "read_file": `{"id": 2, "path": "a/b.pt"}`, "preview": `{"like": 2}`,
		} {
			bodies = append(bodies, fmt.Sprintf(`{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": %q, "arguments": %s}}`, tool, arguments))
		}
		return bodies
	}
	switch row.in.(type) {
	case nil, api.ActionBody, api.CodeSnapshot, api.NotificationTest:
		return []string{""}
	case api.AddRequest:
		return []string{`{"command": ["true"]}`, `{"command": ["true"], "code": "code1"}`, `{"command": ["true"], "after": [2]}`,
			`{"command": ["true"], "files": {"x": "2/*"}}`, `{"command": ["true"], "files": {"x": "sweep:2:best"}}`}
	case api.RerunRequest, api.LikeRequest:
		return []string{`{}`, `{"project": "cats"}`, `{"files": {"x": "2/*.pt"}}`}
	case api.ExtendRequest:
		return []string{`{"trials": 1}`}
	case api.BulkRequest:
		return []string{`{"action": "retry", "ids": [2]}`, `{"action": "cancel", "select": {"user": "ana"}}`}
	case api.DeleteRequest, api.DeleteCheckpointsRequest:
		return []string{`{"ids": [2], "dry_run": true}`}
	case api.Patch, api.ProjectPatch:
		return []string{`{"add_tags": ["x"]}`}
	case api.CloneRequest:
		return []string{`{"command": ["true"]}`, `{"command": ["true"], "code": "code1", "keep_env": ["A"], "files": {"x": "2/a/b.pt"}}`}
	case api.ReportRequest:
		return []string{`{"title": "x", "text": "~~~table\nruns: 1-4\n~~~"}`, `{"project": "cats", "revision": 1}`}
	case api.ReportPreviewRequest:
		return []string{`{"text": "~~~chart\nsweep: 1\n~~~\n~~~table\nsearch: a\ncolumns: x\n~~~\n~~~table\nruns: 1-4\n~~~"}`}
	case api.ReportMergeRequest:
		return []string{`{"base": "", "text": "x"}`}
	case api.SavedViewRequest:
		return []string{`{"name": "x"}`, `{"name": "x", "address": "/queue"}`}
	case api.DatasetRequest:
		return []string{`{"name": "x", "path": "/x", "projects": ["skunkworks"]}`}
	case api.DatasetUpdate, api.DatasetCopies:
		return []string{`{}`}
	case api.DatasetSharing:
		return []string{`{"lab": true}`}
	case api.SnapshotRequest:
		return []string{`{"path": "/x"}`}
	case api.MoveRequest:
		return []string{`{"before": 3}`}
	case api.ReserveRequest:
		return []string{`{"nodes": ["gpu1"], "to": "2001-01-01T00:00:00Z"}`}
	case api.RulesRequest:
		return []string{`{"project": "skunkworks", "rules": ["... {x}"]}`, `{"project": "default", "rules": ["... {x}"], "experiment": 2}`}
	case api.ReadersPatch:
		return []string{`{"project": "skunkworks", "add": ["bob"]}`}
	case api.SecretRequest:
		return []string{`{"project": "skunkworks", "name": "A_KEY", "value": "0123456789"}`}
	case api.OwnTokenRequest:
		return []string{`{"role": "viewer"}`}
	case api.ExecRequest:
		return []string{`{"command": ["env"]}`}
	case api.SubscriptionRequest:
		return []string{`{"project": "skunkworks", "url": "https://chat.example/x"}`}
	}
	t.Errorf("%s %s: add an example of a %T that leads to the private project", row.method, row.path, row.in)
	return nil
}

// askEveryRoute calls every route open to members, reads first. Streams run until their deadline,
// which takes no time under synctest.
func askEveryRoute(l *lab, token string, heard func(request, answer string)) {
	for _, reads := range []bool{true, false} {
		for _, row := range l.srv.routes() {
			if row.role == fsm.Admin || (row.method == "GET") != reads {
				continue
			}
			headers := [][]string{nil}
			switch {
			case row.path == api.AssistantPath:
				headers = [][]string{{"Accept: application/json, text/event-stream"}}
			case row.stream && reads:
				headers = append(headers, []string{"Accept: text/event-stream"}, []string{"Last-Event-ID: 1"})
			}
			for _, path := range privatePaths(l.t, row) {
				for _, body := range privateBodies(l.t, row) {
					for _, header := range headers {
						w := l.ask(row.method, path, token, body, header...)
						heard(row.method+" "+path+" "+body, strings.ToLower(fmt.Sprint(w.Header(), w.Body)))
					}
				}
			}
		}
	}
}

// The routes come from the route table, so a new route that bypasses the caller's view fails this
// test.
func TestNoRouteShowsAPrivateProject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := privateLab(t)
		// Check that a reader sees every canary. Otherwise their absence would prove nothing.
		var shown, assistant strings.Builder
		askEveryRoute(l, tokenViewer, func(request, answer string) {
			shown.WriteString(answer)
			if strings.Contains(request, api.AssistantPath) {
				assistant.WriteString(answer)
			}
		})
		for place := range strings.FieldsSeq("-name -config -param -command -code -output -file -path -curve -checkpoint -error -tail -metric -process -fault -program -tag -note -about -hook -report -text -view -dataset _api_key") {
			if !strings.Contains(shown.String(), "canary"+place) {
				t.Errorf("a reader is never shown canary%s", place)
			}
		}
		if !strings.Contains(assistant.String(), "canary-output") {
			t.Errorf("a reader's assistant hears %s", assistant.String())
		}
		node := signingNode(t, l, "gpu3")
		job := l.apply(&fsm.Assign{Experiment: l.submit("root", fsm.Spec{}), Node: node.ID()}).Token
		for _, who := range []struct{ name, token string }{{"an administrator's job", attemptToken(t, node, job)}, {"another member", tokenBob}} {
			askEveryRoute(l, who.token, func(request, answer string) {
				for _, secret := range []string{"canary", privateProject} {
					if i := strings.Index(answer, secret); i >= 0 && !strings.Contains(request, secret) {
						t.Errorf("%s tells %s: …%s", request, who.name, answer[max(0, i-80):min(len(answer), i+30)])
					}
				}
			})
			l.want(200, "GET", "/api/me", who.token, "")
		}
	})
}

func TestOthersSeeOnlyWhatIsTaken(t *testing.T) {
	l := privateLab(t)
	list := func(token, query string) []api.Experiment {
		return decoded[api.Queue](t, l.want(200, "GET", "/api/queue?"+query, token, "")).Experiments
	}
	all := list(tokenBob, "sort=id")
	if e := all[0]; !e.Hidden || e.User != "ana" || e.Project != "(private 1)" || !slices.Equal(e.GPUs, []string{gpuA}) || e.Progress != nil {
		t.Errorf("what runs: %+v", e)
	}
	if all[2].Position+all[3].Position != 3 || all[3].Hidden {
		t.Errorf("what waits: %+v", all[2:])
	}
	for _, query := range []string{"project=skunkworks", "text=canary", "text=tag:canary-tag", "text=lr=b", "text=canary-metric>0"} {
		if others, admin := len(list(tokenBob, query)), len(list(tokenAdmin, query)); others > 0 || admin == 0 {
			t.Errorf("%s finds %d for others, %d for an administrator", query, others, admin)
		}
	}
	used := decoded[api.UsageAnswer](t, l.want(200, "GET", "/api/usage", tokenBob, ""))
	if used.Total.Runs != 2 || used.Total.DiskBytes != 2000 || used.Rows[0].Project != "(private 1)" {
		t.Errorf("usage: %+v", used)
	}
	const file = "/api/queue/2/files/a/b.pt"
	if w := l.ask("GET", file, tokenBob, "", "If-None-Match: "+l.want(200, "GET", file, tokenAna, "").Header().Get("ETag")); w.Code != 403 {
		t.Errorf("a cached file is confirmed with status %d", w.Code)
	}
}

func TestOnlyReadersUseAPrivateProject(t *testing.T) {
	l := privateLab(t)
	asks := []struct {
		method, path, body string
		refused, done      int
	}{
		{"POST", "/api/queue/add", `{"command": ["true"], "project": "skunkworks"}`, 403, 201},
		{"POST", "/api/queue/preview", `{"command": ["true"], "project": "skunkworks"}`, 403, 200},
		{"POST", "/api/queue/add", `{"command": ["true"], "files": {"x": "2/a/b.pt"}}`, 403, 201},
		{"POST", "/api/queue/4/rerun", `{"files": {"x": "2/a/b.pt"}}`, 403, 201},
		{"POST", "/api/queue/add", `{"command": ["true"], "code": "code1"}`, 404, 201},
		{"POST", "/api/queue/2/rerun/preview", `{}`, 403, 200},
		{"GET", "/api/locate?source=2/a/b.pt", "", 403, 200},
		{"POST", "/api/queue/4/rerun", `{"code": "code1"}`, 404, 201},
		{"POST", "/api/queue/2/rerun", `{"project": "cats"}`, 403, 201},
		{"PATCH", "/api/projects/skunkworks", `{"notes": "x"}`, 404, 200},
		{"POST", "/api/secrets", `{"project": "skunkworks", "name": "A_KEY", "value": "0123456789"}`, 403, 200},
		{"POST", "/api/notifications", `{"project": "skunkworks", "url": "https://chat.example/x"}`, 403, 201},
	}
	for _, c := range asks {
		l.want(c.refused, c.method, c.path, tokenBob, c.body)
	}
	l.want(200, "PATCH", "/api/readers", tokenAna, `{"project": "skunkworks", "add": ["bob"]}`)
	for _, c := range asks {
		l.want(c.done, c.method, c.path, tokenBob, c.body)
	}
	l.want(403, "POST", "/api/queue/4/rerun", tokenBob, `{"files": {"x": "2/.env"}}`)

	// A former reader retains access to their own run, number 5, and nothing else.
	l.want(200, "PATCH", "/api/readers", tokenAdmin, `{"project": "skunkworks", "remove": ["bob"]}`)
	l.want(200, "GET", "/api/queue/5", tokenBob, "")
	l.want(200, "POST", "/api/queue/5/cancel", tokenBob, "")
	l.want(403, "POST", "/api/queue/5/retry", tokenBob, "")
	l.want(403, "PATCH", "/api/projects/skunkworks", tokenBob, `{"notes": "y"}`)
	if p := decoded[api.Project](t, l.want(200, "GET", "/api/projects/skunkworks", tokenBob, "")); p.Experiments != 1 || p.Notes != "" || len(p.Metrics) > 0 {
		t.Errorf("a former reader sees %+v", p)
	}
}

func TestChangesOfReadersAreChecked(t *testing.T) {
	l := privateLab(t)
	for body, status := range map[string]int{
		`{"project": "skunkworks"}`: 400, `{"project": "skunkworks", "private": false, "add": ["bob"]}`: 400, `{"project": "skunkworks", "add": ["bbo"]}`: 422,
		`{"project": "new", "remove": ["bob"]}`: 409, `{"project": "cats", "private": true}`: 403, `{"private": true}`: 422, `{"project": "a/b", "private": true}`: 200,
	} {
		l.want(status, "PATCH", "/api/readers", tokenAna, body)
	}
	// A name with decomposed Hangul, as macOS sends it, is still the same project.
	l.want(200, "PATCH", "/api/readers", tokenAna, `{"project": "\u1100\u1161", "private": true}`)
	for _, name := range []string{`\u1100\u1161`, "가"} {
		l.want(403, "POST", "/api/queue/add", tokenBob, `{"command": ["true"], "project": "`+name+`"}`)
	}
}

// sameCode returns the private tree's digest for every tree without an owner.
type sameCode struct{ codeOf }

func (c sameCode) Keep(ctx context.Context, s api.CodeSnapshot) (string, error) {
	if s.Owner == "" {
		return "code1", nil
	}
	return c.codeOf.Keep(ctx, s)
}

func TestTheSameCodeAsAPrivateProjectRuns(t *testing.T) {
	l := privateLab(t)
	l.srv.code.Store = sameCode{codeOf{l}}
	tree, err := json.Marshal(api.CodeSnapshot{Files: []api.CodeFile{{Path: "a", Link: "b"}}})
	if err != nil {
		t.Fatal(err)
	}
	shipped := decoded[api.CodeShipped](t, l.want(200, "POST", api.CodePath, tokenBob, string(tree)))
	l.want(201, "POST", "/api/queue/add", tokenBob, `{"command": ["true"], "code": "`+shipped.Digest+`"}`)
}

func TestOpenStreamsFollowTheReaders(t *testing.T) {
	l := privateLab(t)
	url := l.serve()
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	until := func(stream *bufio.Reader, text string) {
		for line := ""; !strings.Contains(line, text); {
			var err error
			if line, err = stream.ReadString('\n'); err != nil {
				t.Fatalf("no %s: %v", text, err)
			}
		}
	}
	open := func(path, token string) *bufio.Reader {
		r, err := http.NewRequestWithContext(t.Context(), "GET", url+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header = http.Header{"Authorization": {"Bearer " + token}, "Accept": {"text/event-stream"}}
		answer, err := (&http.Client{Transport: transport, Timeout: 10 * time.Second}).Do(r)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = answer.Body.Close() })
		stream := bufio.NewReader(answer.Body)
		until(stream, "canary")
		return stream
	}
	events := open("/api/events", tokenViewer)
	outputs := []*bufio.Reader{open("/api/queue/1/logs", tokenViewer), open("/api/queue/1/logs", tokenAdmin)}
	l.want(200, "PATCH", "/api/readers", tokenAna, `{"project": "skunkworks", "remove": ["vera"]}`)
	l.apply(&fsm.SetRole{User: "root", Role: fsm.Member})
	l.write(l.state.View().Experiment(1).Token, "canary-later\n")
	until(events, `"id":2,"name":"(private)"`)
	for _, output := range outputs {
		if rest, err := io.ReadAll(output); err != nil || strings.Contains(string(rest), "canary") {
			t.Errorf("the output goes on: %s, %v", rest, err)
		}
	}
}
