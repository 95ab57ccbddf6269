//go:build full

package nodetest_test

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server"
)

// Each of these marks one kind of private data. Sharing the code opens those in codeMarks, and
// sharing the dataset opens datasetMark. The others stay closed.
const (
	sourceMark    = marker + "source"
	untrackedMark = marker + "untracked"
	scriptMark    = marker + "script"
	datasetMark   = marker + "dataset"
	configKey     = "sk-proj-Zz0123456789" + marker + "config0123456789"
	configPass    = marker + "7configPass9"
	sourcePass    = marker + "2sourcePass2"
	dotenvKey     = marker + "0a1b2c3d4e5f6a7b8c9d"
	variableMark  = marker + "-variable"
)

func codeMarks() []string { return []string{sourceMark, untrackedMark, scriptMark} }

// plantedProgram prints its config, dumps it as Hydra and W&B do, backs up its source, and rewrites
// its data. Each value also appears without the name that would give it away.
const plantedProgram = `# ` + sourceMark + `
cat conf.yaml .env; echo "note=$NOTE"; . ./.env; echo "using $WANDB_API_KEY"; sed -n 's/^db_password: /login with /p' conf.yaml
grep -o 'postgresql://[^"]*' db.py
mkdir -p out/.hydra out/backup __pycache__; cat conf.yaml > out/.hydra/config.yaml; { printf '\0'; cat conf.yaml; } > out/run.wandb
cp db.py out/backup/; cp -p grades.csv out/backup/; { printf '\0'; cat db.py; } > __pycache__/db.cpython-312.pyc
echo 'lee,A' >> grades.csv
echo "produced $BATCH" > out/result.txt; printf 'step,loss\n1,0.5\n2,0.25\n' > metrics.csv
cp data/patients.csv "data/$(ls data | grep scan).csv"; echo 'park,flu' >> data/patients.csv
cat data/vitals.csv > data/clean.csv
echo "Error: $WANDB_API_KEY was refused" >&2; exit 3
`

// planted is a run whose inputs have the marks.
type planted struct {
	id, other uint64
	code      string
}

func plant(t *testing.T, ana *user) planted {
	t.Helper()
	data := t.TempDir()
	c := curator{t, ana.Client}
	c.must(os.WriteFile(filepath.Join(data, "patients.csv"), []byte("patient,diagnosis\nkim,"+datasetMark+"\n"), 0o644))
	c.must(os.WriteFile(filepath.Join(data, datasetMark+"-scan"), nil, 0o644))
	c.must(os.WriteFile(filepath.Join(data, "vitals.csv"), []byte("step,"+datasetMark+"\n1,72\n2,75\n"), 0o644))
	scan, err := ana.AddDataset(t.Context(), api.DatasetRequest{Name: "clinic", Path: data, Node: ana.m.Name()})
	c.must(err)
	_, err = ana.AwaitScan(t.Context(), scan, nil)
	c.must(err)
	code := ship(t, ana.Client, "diff --git a/db.py b/db.py\n-# "+sourceMark+"\n", map[string]string{
		"train.sh":   plantedProgram,
		"db.py":      "# " + sourceMark + "\nDB = \"postgresql://ana:" + sourcePass + "@db.example/x\"\n",
		"conf.yaml":  "lr: 0.1\nopenai_api_key: " + configKey + "\ndb_password: " + configPass + "\n",
		".env":       "WANDB_API_KEY=" + dotenvKey + "\nBATCH=256\n",
		"grades.csv": "name,grade\nkim," + untrackedMark + "\n",
	})
	run := ana.run(api.AddRequest{
		Project: "study", Code: code, Script: "#!/bin/sh\n# " + scriptMark + "\nexec sh train.sh\n", Command: []string{"job.sh"},
		Datasets: []string{"clinic=data"}, Env: map[string]string{"NOTE": variableMark},
	})
	// The web UI's Rerun puts a script into the config.
	config := "lr: 1\ncvlab:\n  script: |\n    # " + scriptMark + "\n    true\n  stdin: " + scriptMark + "\n"
	other := ana.run(api.AddRequest{Project: "study", Config: config, Code: ship(t, ana.Client, "", map[string]string{"db.py": "\n"})})
	if run.ExitCode == nil || *run.ExitCode != 3 {
		t.Fatalf("the run is %s: %s", run.Status, run.Message)
	}
	return planted{run.ID, other.ID, code}
}

// files returns the paths that a reader might request: the run's files as an administrator sees
// them, and the shipped ones. Those that have a mark themselves would be echoed.
func (p planted) files(t *testing.T, admin *user) []string {
	t.Helper()
	_, body := admin.request("GET", api.QueuePath(p.id, "/files"), "")
	var list api.RunFiles
	if err := json.Unmarshal(body, &list); err != nil {
		t.Fatal(err)
	}
	names := []string{".cvlab/out.log", "train.sh", "db.py", "conf.yaml", ".env", "code/db.py", "code/.env", ".cvlab/code.json"}
	for _, f := range list.Files {
		if !strings.Contains(f.Path, marker) {
			names = append(names, f.Path)
		}
	}
	if !slices.Contains(names, "dataset-writes-1/clinic/patients.csv") || !slices.Contains(names, "code/grades.csv") {
		t.Fatalf("the run has left %q", names)
	}
	return names
}

// everyRequest returns requests for all routes of the router, by route. Those of
// routesWithRunBytes come in addition to one that is derived from the route's path, so that a new
// route is read without being listed.
func everyRequest(t *testing.T) map[string][]string {
	t.Helper()
	var description struct{ Paths map[string]map[string]any }
	text, err := server.OpenAPI("test")
	if err == nil {
		err = json.Unmarshal(text, &description)
	}
	if err != nil {
		t.Fatal(err)
	}
	all := routesWithRunBytes()
	known := strings.NewReplacer("{id}", "<id>", "{other}", "<other>", "{digest}", "<code>", "{path}", "<file>", "{run}", "<id>", "{name}", "<project>")
	for path, methods := range description.Paths {
		request := regexp.MustCompile(`\{\w+\}`).ReplaceAllString(known.Replace(path), "1")
		request = strings.NewReplacer("<", "{", ">", "}").Replace(request)
		for method := range methods {
			route := strings.ToUpper(method) + " " + path
			switch {
			case path == "/api/events", path == api.AssistantPath: // see readEverything
			case path == "/api/cluster/binary": // it is this test
			case method == "get":
				all[route] = append(all[route], request, request+"?id={id}", request+"?project={project}")
			case method == "post" && len(all[route]) == 0 && !strings.HasPrefix(path, "/log"):
				all[route] = []string{request + " {}"}
			}
		}
	}
	return all
}

// readEverything requests every route about a run. It returns the marks that the responses have,
// each with a request that has revealed it.
func readEverything(t *testing.T, reader *user, p planted, project string, files []string) map[string]string {
	t.Helper()
	text := fmt.Sprintf("```table\nruns: %d\n```\n```chart\nruns: %[1]d\n```\n```pictures\nruns: %[1]d\n```\n", p.id)
	report, err := reader.m.Client().SaveReport(t.Context(), 0, api.ReportRequest{Title: new("Runs"), Text: &text})
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]string{}
	v := visitor{user: reader, files: files, served: map[string]int{}, fill: strings.NewReplacer(
		"{id}", fmt.Sprint(p.id), "{other}", fmt.Sprint(p.other), "{code}", p.code, "{report}", fmt.Sprint(report.ID), "{hidden}", "x",
		"{project}", url.PathEscape(project), "/default", "/"+project, `"default"`, `"`+project+`"`)}
	v.inspect = func(what string, data []byte) {
		for _, mark := range regexp.MustCompile(marker+`[\w-]*`).FindAll(unpacked(t, what, data), -1) {
			found[strings.TrimSuffix(string(mark), "-scan")] = what
		}
	}
	for route, requests := range everyRequest(t) {
		for _, request := range requests {
			v.try(route, strings.Fields(route)[0], request)
		}
	}
	for _, source := range []string{"{id}/code", "{id}/dataset-writes-1", "{id}/code/grades.csv", "{id}/**/*.csv"} {
		v.try("files", "POST", `/api/queue/add {"device": "cpu", "command": ["sh", "-c", "find x; find x -type f -exec cat {} +"], "files": {"x": "`+source+`"}}`)
	}
	v.try("code", "POST", `/api/queue/add {"device": "cpu", "command": ["sh", "-c", "find . -type f -exec cat {} +"], "code": "{code}"}`)
	for _, path := range []string{"", "/config", "/config?copy=1", "/draft", "/zip"} {
		v.try("other", "GET", "/api/queue/{other}"+path)
	}
	v.callTools(p.id, p.other)
	_, live := reader.request("GET", api.QueuePath(p.id, "/logs"), "", "Accept", "text/event-stream")
	v.inspect("live output", live)
	return found
}

// extractExport writes what a user exports of a project into a new directory.
func extractExport(t *testing.T, u *user, project string) string {
	t.Helper()
	dir := t.TempDir()
	_, body := u.request("GET", "/api/export?project="+project, "")
	for in := tar.NewReader(bytes.NewReader(body)); ; {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(in)
		if name := filepath.Join(dir, h.Name); h.Typeflag == tar.TypeReg {
			err = errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, content, 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// Other users request every route about a run whose inputs are marked. They find the marks of what
// its owner has shared, and no others.
func TestOthersReadOnlyWhatIsShared(t *testing.T) {
	needs.Slow(t)
	m := nodetest.Start(t, 1).Nodes[0]
	ana, admin := newUser(t, m, "ana", fsm.Member), newUser(t, m, "root-ish", fsm.Admin)
	p := plant(t, ana)
	files := p.files(t, admin)
	readers := 0
	want := func(when string, m *nodetest.Node, p planted, project string, open ...string) {
		t.Helper()
		for _, role := range []fsm.Role{fsm.Viewer, fsm.Member} {
			readers++ // a user who has rerun the code keeps it
			reader := newUser(t, m, fmt.Sprint("reader", readers), role)
			if project == "closed" {
				ana.wantStatus(http.StatusOK, "PATCH", "/api/readers", fmt.Sprintf(`{"project": "closed", "add": ["reader%d"]}`, readers))
			}
			found := readEverything(t, reader, p, project, files)
			for _, mark := range slices.Sorted(maps.Keys(found)) {
				if !slices.Contains(open, mark) {
					t.Errorf("%s, a %s finds %s in %s", when, role, mark, found[mark])
				}
			}
			for _, mark := range open {
				if found[mark] == "" {
					t.Errorf("%s, a %s does not find %s", when, role, mark)
				}
			}
			// What their own jobs have printed is theirs to show.
			for e := range m.View().Experiments() {
				if strings.HasPrefix(e.User, "reader") && e.FilesDeleted == nil {
					m.Propose(e.User, &fsm.DeleteFiles{Experiments: []uint64{e.ID}})
				}
			}
			if got := reader.file(p.id, "code/out/result.txt"); got != "produced 256\n" {
				t.Errorf("%s, a %s reads the result as %q", when, role, got)
			}
		}
	}
	move := func(project string) {
		t.Helper()
		for _, id := range []uint64{p.id, p.other} {
			ana.wantStatus(http.StatusOK, "PATCH", api.QueuePath(id, ""), `{"project": "`+project+`"}`)
		}
	}

	all := readEverything(t, newUser(t, m, "ana", fsm.Viewer), p, "study", files)
	for _, mark := range append(codeMarks(), datasetMark, configKey[strings.Index(configKey, marker):], configPass, sourcePass, dotenvKey, variableMark) {
		if all[mark] == "" {
			t.Errorf("the owner does not find %s", mark)
		}
	}
	want("by default", m, p, "study")
	bob := newUser(t, m, "bob", fsm.Member)
	if log := bob.file(p.id, ".cvlab/out.log"); !strings.Contains(log, "lr: 0.1\n") || !strings.Contains(log, "BATCH=256\n") {
		t.Errorf("ordinary values are masked: %s", log)
	}
	for _, request := range []string{"GET /api/code/" + p.code, "GET " + api.QueuePath(p.id, "/files/code/grades.csv"), "POST " + api.QueuePath(p.id, "/rerun")} {
		method, path, _ := strings.Cut(request, " ")
		if body := bob.wantStatus(http.StatusForbidden, method, path, ""); !strings.Contains(body, "cvlab project set study --share-code") {
			t.Errorf("the refusal of %s is %s", request, body)
		}
	}

	ana.wantStatus(http.StatusOK, "PATCH", "/api/projects/study", `{"share_code": true}`)
	want("with shared code", m, p, "study", codeMarks()...)
	exported := extractExport(t, ana, "study")
	move("other")
	want("after a move", m, p, "other")
	ana.wantStatus(http.StatusOK, "POST", "/api/datasets/clinic/share", `{"lab": true}`)
	want("with a shared dataset", m, p, "other", datasetMark)
	ana.wantStatus(http.StatusOK, "POST", "/api/datasets/clinic/share", `{"lab": false}`)
	ana.wantStatus(http.StatusOK, "PATCH", "/api/readers", `{"project": "closed", "private": true}`)
	move("closed")
	want("in a private project", m, p, "closed", codeMarks()...)
	ana.wantStatus(http.StatusOK, "PATCH", "/api/readers", `{"project": "closed", "private": false}`)
	move("other")
	admin.wantStatus(http.StatusOK, "DELETE", "/api/users/ana", "")
	want("after the owner's removal", m, p, "other")

	elsewhere := nodetest.Start(t, 1).Nodes[0]
	var ids []uint64
	if err := elsewhere.Client().Import(t.Context(), api.ImportRequest{Dir: exported}, func(x api.Imported) { ids = append(ids, x.Experiment) }); err != nil || len(ids) < 2 {
		t.Fatalf("imported %v: %v", ids, err)
	}
	v := elsewhere.View()
	want("after an import", elsewhere, planted{ids[0], ids[1], v.Spec(v.Experiment(ids[0])).Code}, "study")
}

func (u *user) wantStatus(want int, method, path, body string) string {
	u.t.Helper()
	status, response := u.request(method, path, body)
	if status != want {
		u.t.Errorf("%s %s: %d, want %d: %s", method, path, status, want, response)
	}
	return string(response)
}
