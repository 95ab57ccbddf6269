//go:build full

package nodetest_test

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// marker is part of every secret below, and of nothing else.
const marker = "MRKR"

const storedSecret = marker + "stored0123456789"

// leakyScript writes its secrets everywhere that a run can. The shell concatenates the markers for
// the credential files, so that the script itself contains none.
const leakyScript = `M=MR; M=${M}KR; cd "$CVLAB_RUN_DIR"; mkdir -p conf checkpoints
echo "key=$STORED_KEY $MY_KEY $PLAIN public"
env | grep -E '^(STORED_KEY|MY_KEY|PLAIN)=' > env.txt
echo "A=${M}dotenv" > conf/.env; echo public > conf/notes.txt
printf -- '-----BEGIN PRIVATE KEY-----\n%s\n' "${M}pem" | tee conf/server.key > deploy.pem
printf 'step,loss,%s\n1,0.5,1\n2,0.25,2\n' "$STORED_KEY" > metrics.csv
printf 'label,pred\na,%s\n' "$STORED_KEY" > preds.csv
echo "<p>$STORED_KEY</p>" > page.html; echo "<svg><text>$MY_KEY</text></svg>" | tee plot.svg > "$STORED_KEY.svg"
printf 'PK\0\1weights ordinary-word MRK''\377' > checkpoints/clean.pt
printf 'PK\0\1 %s \377' "$STORED_KEY" > checkpoints/tmp; mv checkpoints/tmp "checkpoints/args.pt"
echo "Error: $STORED_KEY was refused" >&2; exit 3`

// user sends raw requests, as scripts and browsers do.
type user struct {
	*person
	token string
}

func newUser(t *testing.T, m *nodetest.Node, name string, role fsm.Role) *user {
	t.Helper()
	token, err := m.Client().CreateToken(t.Context(), api.TokenRequest{Kind: fsm.AccessUser, User: name, Role: role})
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.New(client.Options{URL: m.Client().URL(), Token: token.Token, RetryFor: nodetest.Patience})
	if err != nil {
		t.Fatal(err)
	}
	return &user{&person{t, m, c}, token.Token}
}

func (u *user) request(method, path, body string, header ...string) (status int, response []byte) {
	u.t.Helper()
	r, err := http.NewRequestWithContext(u.t.Context(), method, u.URL()+path, strings.NewReader(body))
	if err != nil {
		u.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+u.token)
	r.Header.Set("Content-Type", "application/json")
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		u.t.Fatal(err)
	}
	defer resp.Body.Close()
	if response, err = io.ReadAll(resp.Body); err != nil {
		u.t.Fatal(err)
	}
	return resp.StatusCode, response
}

func (u *user) file(id uint64, name string) string {
	u.t.Helper()
	status, body := u.request("GET", api.QueuePath(id, "/files/"+name), "")
	if status != http.StatusOK {
		u.t.Fatalf("%s of run %d: %d %s", name, id, status, body)
	}
	return string(body)
}

// run submits a request for a CPU slot and waits for the experiment to finish.
func (u *user) run(r api.AddRequest) api.Detail {
	u.t.Helper()
	r.Device = "cpu"
	added, err := u.Add(u.t.Context(), r)
	if err != nil {
		u.t.Fatal(err)
	}
	return u.await(added.Experiments[0].ID)
}

func (u *user) await(id uint64) api.Detail {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), nodetest.Patience)
	defer cancel()
	final, err := u.FollowLogs(ctx, id, client.LogOptions{}, func(client.LogPiece) error { return nil })
	if err != nil {
		u.t.Fatal(err)
	}
	return u.m.WaitStatus(id, final.Status)
}

// ship uploads files as code and returns its digest.
func ship(t *testing.T, c *client.Client, diff string, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	s := api.CodeSnapshot{Diff: diff}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(files[name]), 0o600); err != nil {
			t.Fatal(err)
		}
		s.Files = append(s.Files, api.CodeFile{Path: name, Size: int64(len(files[name])), SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(files[name])))})
	}
	shipped, err := c.ShipCode(t.Context(), s, func(f api.CodeFile) (*os.File, error) { return os.Open(filepath.Join(dir, f.Path)) })
	if err != nil {
		t.Fatal(err)
	}
	return shipped.Digest
}

// wantNoMarker fails if data contains a marker verbatim, in base64, or in a ZIP archive.
func wantNoMarker(t *testing.T, what string, data []byte) {
	t.Helper()
	all := unpacked(t, what, data)
	if i := bytes.Index(all, []byte(marker)); i >= 0 {
		t.Errorf("%s leaks: %q", what, all[max(0, i-60):min(len(all), i+40)])
	}
}

// unpacked returns data followed by what it has in base64 or in a ZIP archive.
func unpacked(t *testing.T, what string, data []byte) []byte {
	t.Helper()
	all := slices.Clone(data)
	for _, word := range regexp.MustCompile(`[\w+/-]{12,}`).FindAll(data, -1) {
		// Most words are not base64.
		decoded, _ := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_").Replace(string(word)))
		all = append(append(all, '\n'), decoded...)
	}
	if z, err := zip.NewReader(bytes.NewReader(data), int64(len(data))); err == nil {
		for _, f := range z.File {
			content, err := unzip(f)
			if err != nil {
				t.Errorf("%s: %v", what, err)
			}
			all = append(append(all, '\n'), content...)
		}
	}
	return all
}

func unzip(f *zip.File) ([]byte, error) {
	r, err := f.Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// visitor is another member who requests everything about one run.
type visitor struct {
	*user
	fill  *strings.Replacer
	files []string
	// served counts the successful responses of each route or option.
	served map[string]int
	// inspect is called with each response, and with the output of each job.
	inspect func(what string, data []byte)
}

func (p visitor) try(name, method, request string) {
	p.t.Helper()
	if strings.Contains(request, "{file}") {
		for _, file := range p.files {
			p.try(name, method, strings.ReplaceAll(request, "{file}", file))
		}
		return
	}
	request = p.fill.Replace(request)
	path, body, _ := strings.Cut(request, " ")
	status, response := p.request(method, path, body)
	if p.inspect(request, bytes.ReplaceAll(response, []byte(path), nil)); status >= 500 {
		p.t.Errorf("%s: %d %s", request, status, response)
	}
	if status/100 != 2 {
		return
	}
	p.served[name]++
	var more struct {
		api.Added
		URL  string `json:"url"`
		Next any    `json:"next"`
	}
	if json.Unmarshal(response, &more) != nil {
		return
	}
	if cursor, _ := more.Next.(string); cursor != "" {
		first, _, _ := strings.Cut(path, "&cursor=")
		p.try(name, method, first+"&cursor="+cursor)
	}
	if more.URL != "" {
		p.try(name, "GET", more.URL)
	}
	if status == http.StatusCreated && len(more.Experiments) > 0 { // read it unmasked, as the job itself could
		a := p.await(more.Experiments[0].ID).Attempts[0]
		output, err := os.ReadFile(filepath.Join(p.m.DataDir(), "attempts", a.Token.String(), "out.log"))
		if err != nil && a.Class != fsm.ClassStartFailed {
			p.t.Error(err)
		}
		p.inspect("the job of "+request, output)
	}
}

// callTools calls every read-only assistant tool.
func (p visitor) callTools(id, other uint64) {
	call := func(method, params string) []byte {
		_, body := p.request("POST", api.AssistantPath, `{"jsonrpc": "2.0", "id": 1, "method": "`+method+`", "params": `+params+`}`, "Accept", "application/json, text/event-stream")
		return body
	}
	var list struct {
		Result struct {
			Tools []struct {
				Name        string
				InputSchema struct{ Properties map[string]any }
			}
		}
	}
	if body := call("tools/list", "{}"); json.Unmarshal(body, &list) != nil || len(list.Result.Tools) == 0 {
		p.t.Fatalf("tools: %s", body)
	}
	for _, tool := range list.Result.Tools {
		for _, file := range p.files {
			arguments := map[string]any{"id": id, "ids": []uint64{id, other}, "path": file}
			maps.DeleteFunc(arguments, func(name string, _ any) bool { return tool.InputSchema.Properties[name] == nil })
			params, err := json.Marshal(map[string]any{"name": tool.Name, "arguments": arguments})
			if err != nil {
				p.t.Fatal(err)
			}
			body := call("tools/call", string(params))
			if p.inspect("the tool "+tool.Name, body); bytes.Contains(body, []byte("key=***")) {
				p.served["POST /api/mcp"]++
			}
			if arguments["path"] == nil {
				break
			}
		}
	}
}

// Another member requests a run and a shell through every path in routesWithRunBytes and
// optionsWithRunBytes, while following the events and receiving the notifications.
func TestNoPathLeaksARunsSecrets(t *testing.T) {
	needs.Slow(t)
	notified := make(chan []byte, 1000)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a short body fails the test below
		notified <- body
	}))
	defer hook.Close()
	m := nodetest.Start(t, 1, func(_ int, o *node.Options) { o.NotifyAllow = netip.Addr.IsLoopback }).Nodes[0]
	ana, bob := newUser(t, m, "ana", fsm.Member), newUser(t, m, "bob", fsm.Member)
	ctx, cancel := context.WithCancel(t.Context())
	var following sync.WaitGroup
	defer following.Wait()
	defer cancel()
	following.Go(func() {
		err := bob.Events(ctx, 0, func(e api.Event) error {
			wantNoMarker(t, "an event", fmt.Appendf(nil, "%s", e.Data))
			return nil
		})
		if ctx.Err() == nil {
			t.Errorf("events: %v", err)
		}
	})
	if _, err := ana.SetSecret(ctx, api.SecretRequest{Name: "STORED_KEY", Value: storedSecret}); err != nil {
		t.Fatal(err)
	}
	const typed = marker + "config1A2b3C4d5E6f"
	config := "api_key: " + typed + "\ncvlab: {command: sh run.sh}\n"
	code := ship(t, ana.Client, "diff --git a/old.py b/old.py\n-key = '"+storedSecret+"'\n",
		map[string]string{"run.sh": leakyScript, "exp.yaml": config, "settings.py": "KEY = '" + storedSecret + "'\n"})
	run := ana.run(api.AddRequest{
		Config: config, Code: code, Notify: []string{hook.URL},
		Env: map[string]string{"MY_KEY": marker + "envmy01234", "PLAIN": marker + "-plain", "MODEL": "ordinary-word"},
	})
	other := ana.run(api.AddRequest{Command: []string{"true"}, Code: ship(t, ana.Client, "", map[string]string{"run.sh": "true\n"})})
	ana.wantStatus(http.StatusOK, "PATCH", "/api/projects/default", `{"share_code": true}`)
	keys := filepath.Join(t.TempDir(), "keys")
	session := "export HF_TOKEN=" + marker + "typed\n" + strings.ReplaceAll("step 1 X=0.3\nstep 2 X=0.2\nstep 3 X=0.1\n", "X", marker+"_loss")
	if err := os.WriteFile(keys, []byte(session), 0o600); err != nil {
		t.Fatal(err)
	}
	// The time limit makes the shell fail, and a failure stores the tail of the output in the
	// state.
	shell := ana.run(api.AddRequest{
		Interactive: true, TimeLimit: api.Duration(time.Second), Code: code,
		Command: []string{"sh", "-c", "cat " + keys + " && sleep 60"},
	})
	if err := os.Remove(keys); err != nil { // a rerun does not get the typed input
		t.Fatal(err)
	}
	if run.Status != fsm.Failed || run.ErrorLine != "Error: *** was refused" || shell.Class != fsm.ClassTimeLimit {
		t.Fatalf("the run is %s with %q, the shell ended as %s", run.Status, run.ErrorLine, shell.Class)
	}
	// Both look as if they had stalled, with a secret in every text of their stacks.
	stacks := fmt.Sprintf(`{"groups": [{"processes": [{"command": %[1]q, "file": %[1]q}],
		"threads": [{"name": %[1]q, "frames": [{"file": %[1]q, "function": %[1]q}]}]}]}`, storedSecret)
	for _, d := range []api.Detail{run, shell} {
		if err := os.WriteFile(filepath.Join(m.DataDir(), "attempts", d.Attempts[0].Token.String(), "stacks.json"), []byte(stacks), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	text := fmt.Sprintf("```table\nruns: %d-%d\n```\n```chart\nruns: %[1]d-%[2]d\n```\n```pictures\nruns: %[1]d\n```\n", run.ID, shell.ID)
	report, err := bob.SaveReport(ctx, 0, api.ReportRequest{Title: new("Runs"), Text: &text})
	if err != nil {
		t.Fatal(err)
	}

	served := map[string]int{}
	for id, files := range map[uint64][]string{
		run.ID:   {".cvlab/out.log", ".cvlab/attempt.json", ".cvlab/stacks.json", "config.yaml", "env.txt", "conf/.env", "deploy.pem", "metrics.csv", "checkpoints/args.pt", "settings.py", "exp.yaml"},
		shell.ID: {".cvlab/out.log"},
	} {
		p := visitor{bob, strings.NewReplacer("{id}", fmt.Sprint(id), "{other}", fmt.Sprint(other.ID), "{code}", code, "{report}", fmt.Sprint(report.ID),
			"{hidden}", regexp.MustCompile(`hidden_value_\w+`).FindString(run.Config)), files, served, func(what string, data []byte) { wantNoMarker(t, what, data) }}
		for route, requests := range routesWithRunBytes() {
			for _, request := range requests {
				p.try(route, strings.Fields(route)[0], request)
			}
		}
		for option, submissions := range optionsWithRunBytes() {
			for _, fields := range submissions {
				p.try(option, "POST", `/api/queue/add {"device": "cpu", `+fields+"}")
			}
		}
		p.callTools(id, other.ID)
		_, live := bob.request("GET", api.QueuePath(id, "/logs"), "", "Accept", "text/event-stream")
		wantNoMarker(t, "live output", live)
	}
	// A request that fails because of a mistake in this test proves nothing.
	refused := []string{
		"POST /api/queue/{id}/extend", "POST /api/queue/{id}/retry", "POST /api/queue/bulk", "GET /api/queue/{id}/terminal", "GET /api/queue/{id}/ports/{port}",
		"GET /api/queue/{id}/ssh", "GET /api/queue/{id}/shell", "POST /api/queue/{id}/exec",
		"GET /api/cluster/backup", "command", "set",
	}
	for _, table := range []map[string][]string{routesWithRunBytes(), optionsWithRunBytes(), {"POST /api/mcp": {""}}} {
		for name, requests := range table {
			if len(requests) > 0 && (served[name] == 0) != slices.Contains(refused, name) {
				t.Errorf("%s was served %d times", name, served[name])
			}
		}
	}
	select {
	case body := <-notified:
		if wantNoMarker(t, "a notification", body); !bytes.Contains(body, []byte("was refused")) {
			t.Errorf("the notification is %s", body)
		}
	case <-time.After(nodetest.Patience):
		t.Error("no notification came")
	}

	t.Run("ranges", func(t *testing.T) {
		var joined []byte
		whole := bob.file(run.ID, "env.txt")
		for at := 0; at < len(whole); at += 3 {
			_, part := bob.request("GET", api.QueuePath(run.ID, "/files/env.txt"), "", "Range", fmt.Sprintf("bytes=%d-%d", at, at+2))
			joined = append(joined, part...)
		}
		sum, err := bob.SumFile(ctx, client.FilesQuery{ID: run.ID}, "env.txt", 0, int64(len(whole)))
		if want := sha256.Sum256(joined); string(joined) != whole || err != nil || !bytes.Equal(sum, want[:]) {
			t.Errorf("ranges give %q, the whole is %q; checksum %x, %v", joined, whole, sum, err)
		}
	})
	t.Run("transcript", func(t *testing.T) {
		for reader, want := range map[*user]int{ana: 200, newUser(t, m, "boss", fsm.Admin): 200, bob: 403, newUser(t, m, "vera", fsm.Viewer): 403} {
			for _, path := range []string{"/logs", "/logs/lines", "/logs/times", "/logs/find?text=export", "/files/.cvlab/out.log", "/files/.cvlab/out.times"} {
				if status, body := reader.request("GET", api.QueuePath(shell.ID, path), ""); status != want {
					t.Errorf("%s: %d, want %d: %s", path, status, want, body)
				}
			}
		}
		if !strings.Contains(ana.file(shell.ID, ".cvlab/out.log"), marker+"typed") {
			t.Error("the owner does not see what was typed")
		}
	})
	t.Run("copies", func(t *testing.T) {
		from := func(name string) string { return fmt.Sprint(run.ID, "/", name) }
		copied := func(u *user, files map[string]string) uint64 {
			// Changed files are kept.
			d := u.run(api.AddRequest{Command: []string{"sh", "-c", "find . -type f -exec touch {} +"}, Files: files})
			if d.Status != fsm.Completed {
				t.Fatalf("%s: %s", d.Status, d.Message)
			}
			return d.ID
		}
		own := copied(ana, map[string]string{"conf": from("conf"), "env": from("env.txt"), "k": from("deploy.pem"), "ckpt": from("checkpoints"), "log": fmt.Sprint(shell.ID, "/.cvlab/out.log")})
		for name, source := range map[string]string{"conf/.env": "conf/.env", "env": "env.txt", "k": "deploy.pem", "ckpt/args.pt": "checkpoints/args.pt"} {
			if got := ana.file(own, name); got != ana.file(run.ID, source) || !strings.Contains(got, marker) {
				t.Errorf("the owner's copy of %s is %q", source, got)
			}
		}
		status, archive := bob.request("GET", api.QueuePath(own, "/zip"), "")
		if wantNoMarker(t, "the owner's copies", archive); status != http.StatusOK {
			t.Errorf("ZIP: %d", status)
		}
		foreign := copied(bob, map[string]string{"conf": from("conf"), "ckpt": from("checkpoints")})
		for name, want := range map[string]string{
			"conf/notes.txt": "public\n", "ckpt/clean.pt": ana.file(run.ID, "checkpoints/clean.pt"),
			"ckpt/args.pt": "PK\x00\x01 " + strings.Repeat("*", len(storedSecret)) + " \xff",
		} {
			if got := bob.file(foreign, name); got != want {
				t.Errorf("another user's copy of %s is %q, want %q", name, got, want)
			}
		}
	})
	t.Run("a file that does not exist yet", func(t *testing.T) {
		added, err := ana.Add(ctx, api.AddRequest{Command: []string{"sh", "-c", leakyScript + "\n"}, Device: "cpu", Hold: true})
		if err != nil {
			t.Fatal(err)
		}
		id := added.Experiments[0].ID
		added, err = bob.Add(ctx, api.AddRequest{Command: []string{"cat", "k"}, Device: "cpu", AfterAny: []uint64{id}, Files: map[string]string{"k": fmt.Sprint(id, "/deploy.pem")}})
		_, released := ana.Bulk(ctx, api.BulkRequest{Action: "release", IDs: []uint64{id}})
		if err := errors.Join(err, released); err != nil {
			t.Fatal(err)
		}
		if d := bob.await(added.Experiments[0].ID); d.Status != fsm.Failed || !strings.Contains(d.Message, "contains ana's credentials") {
			t.Errorf("%s: %s", d.Status, d.Message)
		}
	})
}

// A client that follows the output gets each chunk as soon as it is printed, so a secret may be
// split at any point.
func TestLiveOutputMasksAcrossPieces(t *testing.T) {
	m := nodetest.Start(t, 1).Nodes[0]
	ana, bob := newUser(t, m, "ana", fsm.Member), newUser(t, m, "bob", fsm.Member)
	ctx, cancel := context.WithTimeout(t.Context(), nodetest.Patience)
	defer cancel()
	if _, err := ana.SetSecret(ctx, api.SecretRequest{Name: "STORED_KEY", Value: `MRKR "stored" 0123456789`}); err != nil {
		t.Fatal(err)
	}
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	in, err := os.OpenFile(pipe, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	pieces := []string{"key=", "MRKR+%2", "2sto", "red%22+01234", "56789 end\n"}
	total := strings.Join(pieces, "")
	id := ana.submit(fmt.Sprintf("dd if=%s bs=1 count=%d status=none", pipe, len(total)))
	var seen []byte
	written := 0
	feed := func() (err error) { // next chunk, once the client has caught up
		if len(seen) == written && len(pieces) > 0 {
			_, err = in.WriteString(pieces[0])
			written += len(pieces[0])
			pieces = pieces[1:]
		}
		return err
	}
	err = feed()
	_, followed := bob.FollowLogs(ctx, id, client.LogOptions{}, func(p client.LogPiece) error {
		seen = append(seen, p.Data...)
		return feed()
	})
	// Up to three characters can be shown before a value is recognized.
	if want := `^key=[MRK*]{3}\*+ end\n$`; errors.Join(err, followed) != nil || len(seen) != len(total) || !regexp.MustCompile(want).Match(seen) {
		t.Errorf("the follower saw %q, %v, %v", seen, err, followed)
	}
}
