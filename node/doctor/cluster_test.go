package doctor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/node/tlscert"
	"github.com/deveronica/cvlab/ui/api"
)

// expectFindings checks the kind of each finding and a part of its text, written as "KIND: TEXT".
func expectFindings(t *testing.T, found []Finding, want ...string) {
	t.Helper()
	if len(found) != len(want) {
		t.Fatalf("got %+v, want %q", found, want)
	}
	for i, f := range found {
		kind := map[[3]bool]string{{true}: "ok", {true, true}: "warning", {true, false, true}: "skipped", {}: "failed"}[[3]bool{f.OK, f.Warning, f.Skipped}]
		wantKind, text, _ := strings.Cut(want[i], ": ")
		if got := f.Detail + " / " + f.Fix; kind != wantKind || !strings.Contains(got, text) {
			t.Errorf("got %s: %s\nwant %s", kind, got, want[i])
		}
	}
}

func TestChecksOfOtherMachines(t *testing.T) {
	servers := map[string]string{}
	for name, c := range map[string]*Cluster{
		"works":   {TestJob: func(context.Context) (string, error) { return "ana", nil }},
		"fails":   {TestJob: func(context.Context) (string, error) { return "ana", errors.New("no space left") }},
		"hangs":   {TestJob: func(context.Context) (string, error) { return "ana", fmt.Errorf("wait: %w", context.DeadlineExceeded) }},
		"no-exec": {NoExec: true},
	} {
		mux := http.NewServeMux()
		c.View = fsm.New().View
		c.Unable = func() (none message.Message) { return none }
		c.Certificates = &tlscert.Store{}
		c.Mount(mux)
		server := httptest.NewServer(mux)
		t.Cleanup(server.Close)
		servers[name] = server.Listener.Addr().String()
	}
	t.Setenv("INVOCATION_ID", "")
	logger := slog.New(slog.DiscardHandler)
	c := &Cluster{Logger: logger, Peers: peer.NewClient(func(ctx context.Context, id string) (net.Conn, error) {
		if servers[id] == "" {
			return nil, net.ErrClosed
		}
		return new(net.Dialer).DialContext(ctx, "tcp", servers[id])
	}, logger)}
	defer c.Peers.Close()
	for name, want := range map[string]string{
		"works": "ok: ran as ana", "fails": "failed: no space left", "hangs": "failed: did not finish within 1m",
		"no-exec": "skipped: --server-only", "offline": "failed: does not respond",
	} {
		expectFindings(t, c.ask(t.Context(), &fsm.Node{ID: name}).Findings, want)
	}
}

func TestJudgeAccounts(t *testing.T) {
	expectFindings(t, judgeAccounts(map[string][]string{"": {"a", "b"}}, false), "ok: the user who submitted them")
	expectFindings(t, judgeAccounts(map[string][]string{"": {"a"}, "adm": {"b", "c"}}, true), "warning: on b, c use the account adm, but those on other machines")
	expectFindings(t, judgeAccounts(map[string][]string{"adm": {"a"}, "root": {"b"}}, true), "warning: --account root", "warning: cvlab cluster accounts person")
	expectFindings(t, judgeAccounts(map[string][]string{"": {"a"}, "adm": {"b"}}, false), "warning: on b use the account adm, so other users cannot run there")
}

func TestJudgeCertificate(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	status := func(days int, problem string) tlscert.Status {
		return tlscert.Status{File: "a.crt", Names: []string{"a.example"}, Expires: now.AddDate(0, 0, days), Problem: message.Plain(problem)}
	}
	expectFindings(t, judgeCertificate(tlscert.Status{}, now))
	expectFindings(t, judgeCertificate(status(30, ""), now), "ok: a.example until 2026-03-31")
	expectFindings(t, judgeCertificate(status(3, ""), now), "warning: expires on 2026-03-04")
	expectFindings(t, judgeCertificate(status(-1, ""), now), "failed: expired on 2026-02-28")
	expectFindings(t, judgeCertificate(status(30, "bad key"), now), "warning: bad key")
	expectFindings(t, judgeCertificate(tlscert.Status{File: "a.crt", Problem: message.Plain("missing")}, now), "failed: missing")
}

func TestJudgeBinary(t *testing.T) {
	dir := t.TempDir()
	packaged := filepath.Join(dir, "packaged")
	other := filepath.Join(dir, "other")
	link := filepath.Join(dir, "link")
	unit := filepath.Join(dir, "unit")
	if err := errors.Join(os.WriteFile(packaged, nil, 0o755), os.WriteFile(other, nil, 0o755), os.Symlink(packaged, link), os.WriteFile(unit, nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	expectFindings(t, judgeBinary(other, packaged, unit), "warning: sudo "+packaged+" install && sudo rm "+other)
	expectFindings(t, judgeBinary(link, packaged, unit))
	expectFindings(t, judgeBinary(other, packaged, unit+".missing"))
}

func TestJudgeStorage(t *testing.T) {
	fine, short := &api.DiskUse{State: "ok"}, &api.DiskUse{State: "low", Free: 1 << 30, Total: 100 << 30, Floor: 2 << 30}
	original := api.AtRisk{Summary: "1 dataset", Trees: []api.TreeAtRisk{{Original: true}}}
	expectFindings(t, judgeStorage([]api.MachineStorage{{Node: "a", Disk: fine, AtRisk: original}, {Node: "offline"}}), "ok: every disk")
	expectFindings(t, judgeStorage([]api.MachineStorage{{Node: "a", Disk: short, AtRisk: api.AtRisk{Summary: "2 runs", Experiments: []uint64{1, 2}}}}),
		"failed: accepts no runs below 2", "warning: only on this machine: 2 runs")
	expectFindings(t, judgeStorage([]api.MachineStorage{{Node: "a", Disk: fine, Advice: "Copies to a fail"}}), "warning: Copies to a fail")
}
