//go:build full

package nodetest_test

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server"
)

// routesWithRunBytes returns every route whose response can contain a run's output or input, with
// requests for TestNoPathLeaksARunsSecrets. A request is a path, optionally followed by a space and
// a body. {id} is a run, {other} a run with different code, {file} each of the run's files, {code}
// its code and {report} a report about it. For requests that submit an experiment, its output is
// checked too.
func routesWithRunBytes() map[string][]string {
	routes := map[string][]string{
		"GET /api/queue/{id}/logs":         {"/api/queue/{id}/logs", "/api/queue/{id}/logs?tail=3", "/api/queue/{id}/logs?from=6&max=20"},
		"GET /api/queue/{id}/logs/find":    {"/api/queue/{id}/logs/find?errors=1"},
		"GET /api/queue/{id}/files":        {"/api/queue/{id}/files", "/api/queue/{id}/files?limit=1"},
		"GET /api/queue/{id}/files/{path}": {"/api/queue/{id}/files/{file}", "/api/queue/{id}/files/{file}?sha256=4"},
		"GET /api/queue/{id}/view/{path}":  {"/api/queue/{id}/view/page.html", "/api/queue/{id}/view/plot.svg?size=64"},
		"GET /api/queue/{id}/table/{path}": {"/api/queue/{id}/table/metrics.csv"},
		"GET /api/queue/{id}/media/files":  {"/api/queue/{id}/media/files?series=table::."},
		"GET /api/queue/{id}/config":       {"/api/queue/{id}/config", "/api/queue/{id}/config?copy=1"},
		"GET /api/queue/{id}/diff/{other}": {"/api/queue/{id}/diff/{other}", "/api/queue/{other}/diff/{id}"},
		// The address in the response is requested too.
		"GET /api/queue/{id}/sandbox/{path}": {"/api/queue/{id}/sandbox/page.html"},
		"GET /api/sandbox/{ticket}/{path}":   nil,

		"GET /api/export":                      {"/api/export?id={id}", "/api/export"},
		"GET /api/metrics":                     {"/api/metrics?id={id}"},
		"GET /api/media":                       {"/api/media?id={id}"},
		"GET /api/differences":                 {"/api/differences?id={id}&id={other}"},
		"GET /api/comparison":                  {"/api/comparison?id={id}&id={other}"},
		"GET /api/results":                     {"/api/results?id={id}&points=5&analysis=1"},
		"GET /api/table":                       {"/api/table?id={id}&format=csv"},
		"GET /api/code/{digest}":               {"/api/code/{code}"},
		"GET /api/code/{digest}/files/{path}":  {"/api/code/{code}/files/{file}"},
		"GET /api/projects/{name}":             {"/api/projects/default"},
		"GET /api/projects/{name}/experiments": {"/api/projects/default/experiments"},
		"GET /api/runs/{name}/{run}/metrics":   {"/api/runs/default/{id}/metrics"},
		"GET /api/reports/{id}":                {"/api/reports/{report}"},
		"GET /api/reports/{id}/export":         {"/api/reports/{report}/export"},
		"GET /api/reports/pictures":            {"/api/reports/pictures?id={id}"},
		"POST /api/reports/preview":            {"/api/reports/preview {\"text\": \"```table\\nruns: {id}\\n```\"}"},
		"POST /api/rules/preview":              {`/api/rules/preview {"project": "default", "rules": ["... {x}"]}`},
		"POST /api/queue/preview":              {`/api/queue/preview {"command": ["true"], "code": "{code}"}`},
		"POST /api/queue/check":                {`/api/queue/check {"command": ["true"], "files": {"x": "{id}/env.txt"}}`},
		"POST /api/queue/{id}/rerun":           {"/api/queue/{id}/rerun {}"},
		"POST /api/queue/{id}/rerun/preview":   {"/api/queue/{id}/rerun/preview {}", `/api/queue/{id}/rerun/preview {"command": ["env"]}`},
		"GET /api/locate":                      {"/api/locate?source={id}:best", "/api/locate?source={id}/*.*&optional=1"},
		"POST /api/queue/{id}/like":            {`/api/queue/{id}/like {"command": ["sh", "-c", "env; find . -type f -exec cat {} +"]}`},
		"POST /api/queue/{id}/clone":           {`/api/queue/{id}/clone {"command": ["sh", "-c", "env; cat *.*; true"], "device": "cpu", "code": "{code}"}`, `/api/queue/{id}/clone {"command": ["env"], "keep_env": ["MY_KEY"]}`},
		// The new trials belong to the search's owner.
		"POST /api/queue/{id}/extend": {`/api/queue/{id}/extend {"trials": 1}`},
		// Would resume from its checkpoint.
		"POST /api/queue/{id}/retry":       {"/api/queue/{id}/retry {}"},
		"POST /api/queue/bulk":             {`/api/queue/bulk {"action": "retry", "ids": [{id}]}`},
		"GET /api/queue/{id}/terminal":     {"/api/queue/{id}/terminal"},
		"GET /api/queue/{id}/ports/{port}": {"/api/queue/{id}/ports/8888"},
		"GET /api/queue/{id}/ssh":          {"/api/queue/{id}/ssh"},
		"GET /api/queue/{id}/shell":        {"/api/queue/{id}/shell"},
		"POST /api/queue/{id}/exec":        {`/api/queue/{id}/exec {"command": ["env"]}`},
		"GET /api/cluster/backup":          {"/api/cluster/backup"},
		"POST /api/mcp":                    nil, // every tool that the server lists
		"GET /api/events":                  nil, // followed while the runs execute
		"POST /api/queue/add":              nil, // see optionsWithRunBytes
	}
	for path := range strings.FieldsSeq(`
		/api/queue /api/queue/{id} /api/queue/{id}/why /api/queue/{id}/logs/lines /api/queue/{id}/metrics /api/queue/{id}/system
		/api/queue/{id}/checkpoints /api/queue/{id}/draft /api/queue/{id}/search /api/queue/{id}/media /api/queue/{id}/zip /api/queue/{id}/stacks
		/api/queue/{id}/logs/times /api/queue/list /api/sweeps /api/sweeps/{id} /api/projects /api/devices /api/timeline /api/resumable /api/audit /api/notifications /api/storage /metrics`) {
		routes["GET "+path] = []string{path}
	}
	return routes
}

// routesWithoutRunBytes lists the routes that return no run data, or only data that the routes
// above return in the same way.
const routesWithoutRunBytes = `
	POST /api/queue/delete-checkpoints
	POST /api/queue/delete  PATCH /api/queue/{id}  POST /api/queue/{id}/cancel  POST /api/queue/{id}/hold
	POST /api/queue/{id}/release  POST /api/queue/{id}/move  GET /api/queue/keys  POST /api/code  POST /api/code/files
	GET /api/reports  POST /api/reports  PATCH /api/reports/{id}  DELETE /api/reports/{id}  POST /api/reports/{id}/restore
	POST /api/reports/{id}/merge  GET /api/views  POST /api/views  PATCH /api/views/{id}  DELETE /api/views/{id}
	GET /api/devices/{node}/history  GET /api/devices/heartbeat  POST /api/devices/heartbeat  POST /api/devices/{node}/drain
	POST /api/devices/{node}/resume  POST /api/devices/{node}/orphans/{attempt}/kill  POST /api/devices/{node}/strays/{stray}/kill
	DELETE /api/devices/{node}  PATCH /api/projects  POST /api/projects/reindex  PATCH /api/projects/{name}  GET /api/readers
	PATCH /api/readers  GET /api/queue/stats  POST /api/queue/experiment/{uid}/cancel  POST /api/import  GET /api/cluster
	GET /api/cluster/replica  POST /api/cluster/raise  PATCH /api/cluster/accounts  GET /api/cluster/identity-provider
	POST /api/cluster/identity-provider  DELETE /api/cluster/identity-provider  GET /api/cluster/certificates  GET /api/cluster/reach
	POST /api/cluster/check  POST /api/devices/{node}/handover
	POST /api/cluster/join  POST /api/cluster/leave  POST /api/cluster/program  GET /api/devices/{node}/program
	POST /api/devices/{node}/program  GET /api/tokens  POST /api/tokens  DELETE /api/tokens/{token}  GET /api/secrets
	POST /api/secrets  DELETE /api/secrets/{name}  POST /api/notifications  POST /api/notifications/test
	PATCH /api/notifications/delivery  DELETE /api/notifications/{subscription}  GET /api/users  GET /api/usage
	PATCH /api/users/{name}  DELETE /api/users/{name}  GET /api/reservations  POST /api/reservations  DELETE /api/reservations/{id}
	GET /api/shares  GET /api/scheduling  PATCH /api/scheduling  GET /api/limits  PATCH /api/limits  DELETE /api/limits
	POST /api/users  GET /api/users/{name}/removal
	GET /api/availability  DELETE /api/resumable/{id}
	GET /api/sessions  DELETE /api/sessions/{session}  GET /api/me  GET /api/me/tokens  POST /api/me/tokens
	DELETE /api/me/tokens/{token}  GET /api/openapi.json  GET /healthz  GET /readyz  GET /login  GET /login/provider
	GET /join.sh  GET /join/{token}/cvlab  GET /api/cluster/binary  POST /api/me/links
	GET /api/datasets  POST /api/datasets  GET /api/datasets/{name}  DELETE /api/datasets/{name}  POST /api/datasets/{name}/update
	POST /api/datasets/{name}/share  POST /api/datasets/{name}/sync  POST /api/datasets/{name}/pin  POST /api/datasets/{name}/unpin
	POST /api/environments  GET /api/scans/{scan}  DELETE /api/scans/{scan}
	GET /login/callback  POST /login  POST /logout`

// optionsWithRunBytes returns the submission fields that bring another run's data into the new run,
// each with the rest of a submission that prints that data.
func optionsWithRunBytes() map[string][]string {
	const cat = `"command": ["sh", "-c", "find x; find x -type f -exec cat {} +"], `
	return map[string][]string{
		"files": {
			cat + `"files": {"x": "{id}/{file}"}`, cat + `"files": {"x": "{id}/conf"}`, cat + `"files": {"x": "{id}/.cvlab"}`,
			cat + `"files": {"x": "{id}/checkpoints"}`, cat + `"files": {"x": "{id}/code"}`, cat + `"files": {"x": "{id}/conf/../conf/.env"}`,
			cat + `"files": {"x": "{id}/**/.e*"}`, cat + `"files": {"x": "{id}/*.*"}`, cat + `"files": {"x": "{id}/missing"}`,
			cat + `"files": {"x": "{id}:best"}`, cat + `"files": {"x": "sweep:{id}/env.*"}`,
		},
		"code":    {`"command": ["sh", "-c", "cat *.* .env; true"], "code": "{code}"`},
		"config":  {`"config": "cvlab: {command: cat x, files: {x: {id}/env.txt}}"`},
		"command": {`"command": ["echo", "{hidden}"]`},
		"set":     {`"config": "a: 1\ncvlab: {command: 'echo {a}'}", "set": ["a={hidden}"]`},
	}
}

// optionsWithoutRunBytes lists the fields that refer to no other run or only wait for one. A single
// check rejects placeholders for hidden values in all text of a submission. Only a rerun by the
// owner accepts continue; see TestContinue. What predecessors wrote into data is read as files is.
const optionsWithoutRunBytes = `key name project priority device gpus gpu_memory cpus memory on_stall nodes where search hydra_sweep env after after_any after_failure hold
	time_limit preemptible resumable resume on_resume tty retries max_parallel environment image launcher interactive idle_limit on_contact_loss lease copy_within notify notify_on script sbatch stdin exported active_environments
	datasets local_data environment_snapshots continue terminal`

func wantClassified(t *testing.T, all, with, without []string) {
	t.Helper()
	for _, name := range all {
		if slices.Contains(with, name) == slices.Contains(without, name) {
			t.Errorf("%s must be listed once, as a path with or without a run's bytes; those go through ui/runaccess", name)
		}
	}
	for _, name := range slices.Concat(with, without) {
		if !slices.Contains(all, name) {
			t.Errorf("%s is listed and does not exist", name)
		}
	}
}

func TestEveryPathToARunsBytesIsClassified(t *testing.T) {
	var description struct{ Paths map[string]map[string]any }
	text, err := server.OpenAPI("test")
	if err == nil {
		err = json.Unmarshal(text, &description)
	}
	if err != nil {
		t.Fatal(err)
	}
	var routes, without, options []string
	for path, methods := range description.Paths {
		for method := range methods {
			routes = append(routes, strings.ToUpper(method)+" "+path)
		}
	}
	for pair := range slices.Chunk(strings.Fields(routesWithoutRunBytes), 2) {
		without = append(without, strings.Join(pair, " "))
	}
	wantClassified(t, routes, slices.Collect(maps.Keys(routesWithRunBytes())), without)

	for field := range reflect.TypeFor[api.AddRequest]().Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "-" {
			options = append(options, name)
		}
	}
	wantClassified(t, options, slices.Collect(maps.Keys(optionsWithRunBytes())), strings.Fields(optionsWithoutRunBytes))
}
