package datasets

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/clitest"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

var original = api.TreeHolder{Node: "gpu1", State: api.HolderComplete, Original: true, Path: "/mnt/pets", Online: true}

func holder(node, state string) api.TreeHolder {
	return api.TreeHolder{Node: node, State: state, Online: true}
}

// pets returns a dataset with one version for each list of holders, newest first.
func pets(versions ...[]api.TreeHolder) api.Dataset {
	d := api.Dataset{Name: "pets", Ref: "pets", Node: "gpu1", Path: "/mnt/pets", MayChange: true}
	for i, holders := range versions {
		d.Versions = append(d.Versions, api.DatasetVersion{Version: len(versions) - i, Bytes: 1000, Files: 4, Holders: holders})
	}
	return d
}

// run runs a subcommand against a server that sends the responses in order. It returns the output
// followed by the error, and fails the test unless the command sent one request for each response.
func run(t *testing.T, line string, responses ...any) string {
	t.Helper()
	clitest.AtHome(t)
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		n := int(requests.Add(1))
		if n > len(responses) {
			http.Error(w, "unexpected request", http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(responses[n-1]); err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()
	var out strings.Builder
	env := cli.NewEnv(&term.IO{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out})
	env.Server = server.URL
	cmd := Command(env)
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs(strings.Fields(line))
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		out.WriteString("error: " + err.Error())
	}
	if got := int(requests.Load()); got != len(responses) {
		t.Errorf("%s sent %d requests, want %d: %s", line, got, len(responses), &out)
	}
	return out.String()
}

func expect(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("output lacks %q:\n%s", part, got)
		}
	}
	if strings.Contains(got, "error: ") && !strings.Contains(strings.Join(parts, ""), "error: ") {
		t.Errorf("the command failed:\n%s", got)
	}
}

func TestSyncWaitsForItsVersionAndMachines(t *testing.T) {
	other := holder("gpu3", api.HolderCopying)
	got := run(t, "sync pets gpu2",
		pets([]api.TreeHolder{original, holder("gpu2", api.HolderCopying), other}),
		pets([]api.TreeHolder{original}, []api.TreeHolder{holder("gpu2", api.HolderComplete), other}))
	expect(t, got, "Version 1 of dataset pets is on gpu2\n")
}

func TestSyncReportsIncompleteCopies(t *testing.T) {
	full, offline := holder("gpu2", api.HolderFailed), holder("gpu3", api.HolderCopying)
	full.Reason = "the disk is full"
	offline.Online = false
	got := run(t, "sync pets",
		pets([]api.TreeHolder{original, holder("gpu2", api.HolderCopying), holder("gpu4", api.HolderCopying)}),
		pets([]api.TreeHolder{original, full}))
	expect(t, got, "is on gpu1\n", "error: ", "gpu2: the disk is full", "gpu4: the copy was removed", "Try again with: cvlab dataset sync pets")

	got = run(t, "sync pets --no-wait", pets([]api.TreeHolder{original, offline}))
	expect(t, got, "Copying version 1 to gpu3. Follow it with: cvlab dataset show pets")
}

func TestSyncWaitsForALocalCopyOfAnOriginal(t *testing.T) {
	syncing, full := original, original
	syncing.Syncing = true
	full.Reason = "the disk is full"
	got := run(t, "sync pets", pets([]api.TreeHolder{syncing}), pets([]api.TreeHolder{full}))
	expect(t, got, "error: ", "gpu1: the disk is full")

	expect(t, run(t, "pin pets gpu1", pets([]api.TreeHolder{full})), "is pinned on gpu1")

	syncing.Online = false
	expect(t, run(t, "sync pets --no-wait", pets([]api.TreeHolder{syncing})), "Copying version 1 to gpu1")
}

func TestListShowsWhichMachineHasWhat(t *testing.T) {
	copying, pinned := holder("gpu2", api.HolderCopying), holder("gpu3", api.HolderComplete)
	copying.Received = 425
	pinned.Pinned = true
	pinned.Online = false
	d := pets([]api.TreeHolder{original, copying, pinned, holder("gpu4", api.HolderComplete)})
	d.Projects = []string{"vision\x1b[2J"}
	got := run(t, "list --all", api.DatasetsAnswer{Datasets: []api.Dataset{d}, Machines: []api.MachineCache{{Node: "gpu4", Online: true, Used: 1024, Limit: 1 << 30}}})
	expect(t, got, "project vision\ufffd[2J", "gpu1 (original), gpu2 (copying 42%), gpu3 (pinned, offline), gpu4\n", "1.0 KiB of 1.0 GiB")
}

func TestRemoveConfirmsTheLossOfAVersion(t *testing.T) {
	removed := api.MessageAnswer{Message: "removed"}
	updated := pets([]api.TreeHolder{original}, []api.TreeHolder{holder("gpu2", api.HolderComplete)})
	expect(t, run(t, "rm pets", updated), "error: Version 1 exists only as copies", "gpu1:/mnt/pets is not touched", "--yes")
	expect(t, run(t, "rm pets --yes", removed), "removed")
	expect(t, run(t, "rm pets", pets([]api.TreeHolder{original, holder("gpu2", api.HolderComplete)}), removed), "removed")
}

func TestShareNeedsAnAudience(t *testing.T) {
	expect(t, run(t, "share pets"), "error: Specify who may use")
	expect(t, run(t, "share pets --lab --private"), "error: Specify either")
}
