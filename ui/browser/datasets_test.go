//go:build full

package browser

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server"
)

// treesOf is a fake for the caches of the lab's machines. Only directories below /mnt exist.
type treesOf struct{ l *lab }

// petsTree returns the tree of a dataset of 10 GiB, with an ID made of one hexadecimal digit.
func petsTree(owner, digit string) fsm.TreeInfo {
	return fsm.TreeInfo{ID: strings.Repeat(digit, 64), Kind: fsm.TreeDataset, Owner: owner, Path: "/mnt/pets", Bytes: 10 * gib, Files: 7349}
}

func (f treesOf) StartScan(_ context.Context, node string, order server.ScanOrder) (api.Scan, error) {
	scan := api.Scan{ID: node + ".1", Node: f.l.state.View().Node(node).Name, Path: order.Path, State: api.ScanRunning, Files: 1200, Bytes: gib, TotalBytes: 10 * gib}
	if !strings.HasPrefix(order.Path, "/mnt/") {
		scan.State = api.ScanFailed
		scan.Error = scan.Codes.Say("error", message.New("cache.file_missing", "path", order.Path))
		return scan, nil
	}
	f.l.change(func() { f.l.scan = scan })
	return scan, nil
}

func (f treesOf) Scan(ctx context.Context, _ string, _ server.ScanQuery) (scan api.Scan, _ error) {
	select { // like a node, delay the response, since the page polls without a pause
	case <-ctx.Done():
	case <-time.After(50 * time.Millisecond):
	}
	f.l.change(func() { scan = f.l.scan })
	return scan, nil
}

func (f treesOf) Evict(_ context.Context, node, tree string) error {
	_, err := f.l.Commit(fsm.Entry{By: node, Command: &fsm.DropTree{Tree: tree, Node: node, Reason: fsm.DropEvicted}})
	return err
}

func (f treesOf) Online() map[string]bool {
	online := map[string]bool{}
	f.l.change(func() {
		for id := range f.l.devices {
			online[id] = !f.l.Offline[id]
		}
	})
	return online
}

func (treesOf) Refresh(context.Context, string) {}

func (treesOf) Differs(context.Context, []string, string, fsm.Input) map[string]bool { return nil }

func (treesOf) Having(context.Context, []string, string, string) map[string]bool { return nil }

func (f treesOf) Caches(_ context.Context, nodes []string) map[string]server.CacheStatus {
	caches := map[string]server.CacheStatus{}
	f.l.change(func() {
		for _, id := range nodes {
			status := server.CacheStatus{Used: 300 * gib, Limit: 1000 * gib}
			for _, x := range f.l.transfers[id] {
				status.Incoming = append(status.Incoming, api.Incoming{Tree: x.Tree, TransferProgress: api.NewTransferProgress(x.Done, x.Total, x.Rate)})
			}
			caches[id] = status
		}
	})
	return caches
}

// A user registers a directory, copies it, trains on it, and removes it, all in the web UI.
func TestDatasetsPage(t *testing.T) {
	var nodes []fsm.Node
	for i := range 4 {
		nodes = append(nodes, machine(fmt.Sprint("gpu-", i+1), "NVIDIA GeForce RTX 4090", 1, 24*gib))
	}
	l := newLab(t, nodes...)
	name := fsm.DatasetName{Owner: "minji", Name: "pets"}
	tree := petsTree("minji", "a")
	x := l.openAs("minji", fsm.Member, "/datasets")
	x.read("No datasets yet")

	x.click(".top button", "Add dataset")
	x.see("dialog[open] input")
	x.write("pets")
	x.press("Tab", "Tab")
	x.write("/mtn/pets")
	x.press("Enter")
	x.read("/mtn/pets does not exist", "dialog [role=alert]")
	x.accessible()
	eval[bool](x, `document.querySelector("dialog [name=path]").value = "/mnt/pets", true`)
	x.click("dialog button.main")
	x.read("10% 1,200 files, 1 GiB", "[data-scan=running]")
	l.apply("minji", &fsm.AddDataset{Name: "pets", Node: nodes[0].ID, Path: "/mnt/pets", Tree: tree})
	l.change(func() {
		l.scan.State = api.ScanDone
		l.scan.Version = 1
		l.scan.Warnings = []string{"kaggle.json is not copied"}
	})
	x.read("kaggle.json is not copied", "[data-scan=done]")
	x.read("gpu-1 Original /mnt/pets", "[data-holder]")
	x.read("Not on gpu-2, gpu-3, gpu-4")
	x.click("[data-scan] button", "Close")
	x.until(`!document.querySelector("[data-scan]")`)

	x.click("[data-dataset] header button", "Sync")
	x.click(".menu button", "Copy to all machines")
	x.read("Copying", "[data-holder=gpu-4]")
	l.apply(nodes[2].ID, &fsm.CompleteTree{Tree: tree.ID, Node: nodes[2].ID})
	l.apply(nodes[3].ID, &fsm.FailTree{Tree: tree.ID, Node: nodes[3].ID, Reason: message.New("cache.write_failed", "node", "gpu-4")})
	env := fsm.TreeInfo{ID: strings.Repeat("e", 64), Kind: fsm.TreeEnvironment, Owner: "minji", Path: "/home/minji/envs/vision", Bytes: 6 * gib, Files: 41208}
	l.apply("minji", &fsm.RegisterTree{Tree: env, Home: "/home/minji", Node: nodes[0].ID})
	l.change(func() {
		l.transfers = map[string][]sched.Transfer{nodes[1].ID: {{Tree: tree.ID, Done: 4 * gib, Total: 10 * gib, Rate: gib / 32}}}
	})
	x.read("40% · 32 MiB/s · 3m left", "[data-holder=gpu-2]")
	x.read("filled up during the copy", "[data-holder=gpu-4]")
	x.read("/home/minji/envs/vision", "#environments")
	x.click("[data-dataset] [data-holder=gpu-3] button")
	x.click(".menu button", "Pin")
	x.read("Copy Pinned", "[data-holder=gpu-3]")

	x.click("button[aria-label='Actions for pets']")
	x.click(".menu button", "Share")
	x.click("dialog textarea")
	x.write(" <b>vision</b> ")
	x.click("dialog button.main")
	x.read("Shared with <b>vision</b>", "[data-dataset] header")
	if d := l.state.View().Dataset(name); d.Lab || !slices.Equal(d.Projects, []string{"<b>vision</b>"}) {
		t.Errorf("the dataset is shared with lab %v and projects %q", d.Lab, d.Projects)
	}
	x.accessible()
	x.pictures("datasets")

	x.walk("/execute")
	x.see(".options fieldset:enabled")
	x.click(".options button", "Snapshots")
	x.click(".menu button", "minji/envs/vision")
	x.read("environment: /home/minji/envs/vision", ".cm-content")
	x.see(".plan [data-input=environment]")
	x.click("[name=environment]")
	x.press("Ctrl+a", "Delete") // the snapshot goes with its path
	x.until(`!document.querySelector(".plan [data-input=environment]")`)
	x.click(".options button", "Snapshots")
	x.click(".menu button", ":~/envs/vision · as it is now")
	x.read(":~/envs/vision", ".cm-content")
	x.see(".plan [data-input=environment]")
	x.click(".options button", "Snapshots")
	x.click(".menu button", "Make it my default for digits")
	x.see(`[name=environment][placeholder^="My default"]`)
	x.click(".options button", "Snapshots")
	x.see(".menu button")
	x.pictures("execute-environment")
	x.press("Escape")

	x.walk("/execute?template=sweep&device=gpu-2")
	x.read("6 runs", ".plan")
	x.click("#execute-datasets button:enabled")
	x.click(".menu button", "pets")
	x.read("datasets: [pets]", ".cm-content")
	x.read("minji/pets · Version 1 → data/pets", ".plan")
	x.until(`document.querySelector(".submit .main").ariaDisabled === "false"`)
	x.click(".submit .main")
	x.see(".toast a")
	l.apply(nodes[0].ID, &fsm.UseLatest{Batch: 1, Node: nodes[0].ID}) // the original is unchanged
	x.walk("/queue?sweep=1")
	x.read("40%", ".state")
	x.click(".why", "pets")
	x.read("4 GiB / 10 GiB · 32 MiB/s · 3m left", "dialog .transfer")
	x.accessible()
	x.press("Escape")
	x.walk("/runs/1?tab=overview")
	x.see("#run-waiting .transfer")
	x.click("[data-input=dataset] a", "minji/pets")
	x.see("[data-dataset=pets]")

	for id := range uint64(6) {
		l.apply("minji", &fsm.Cancel{Experiments: []uint64{id + 1}})
	}
	x.click("button[aria-label='Actions for pets']")
	x.click(".menu button", "Remove")
	x.read("The original in gpu-1:/mnt/pets is not touched", "dialog")
	x.click("dialog button", "Remove")
	x.read("No datasets yet")
}

func (treesOf) FindEnvironment(_ context.Context, _ string, q server.EnvironmentQuery) (server.FoundEnvironment, error) {
	return server.FoundEnvironment{Path: strings.Replace(q.Environment, "~", "/home/"+q.User, 1) + q.Program}, nil
}
