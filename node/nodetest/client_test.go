//go:build full

package nodetest_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// Names that must round-trip through a URL path and query.
const (
	oddProject = "연구/../50%2F a+b?c=d#e.v1"
	oddFile    = "결과 50% a+b?c#d.csv"
)

// calls records which calls of package client were tested.
type calls struct {
	t      *testing.T
	tested map[string]bool
}

// check records a call, and fails the test if it returned an error or a wrong result.
func (c calls) check(name string, got any, err error, ok bool) {
	c.t.Helper()
	if c.tested[name] = true; err != nil {
		c.t.Fatalf("%s: %v", name, err)
	}
	if !ok {
		c.t.Errorf("%s returned %+v", name, got)
	}
}

// refused is like check, for a call that must reach its handler and be rejected with a message.
func (c calls) refused(name string, err error, detail string) {
	c.t.Helper()
	e, ok := errors.AsType[*api.Error](err)
	if c.tested[name] = true; !ok || !strings.Contains(e.Detail, detail) {
		c.t.Errorf("%s: %v, want %q", name, err, detail)
	}
}

func (c calls) wantAll() {
	var names []string
	for method := range reflect.TypeFor[*client.Client]().Methods() {
		names = append(names, method.Name)
	}
	sources, err := filepath.Glob("../../ui/api/client/*.go")
	if err != nil || len(sources) == 0 {
		c.t.Fatalf("the sources of package client: %v", err)
	}
	for _, source := range sources {
		file, err := parser.ParseFile(token.NewFileSet(), source, nil, 0)
		if err != nil {
			c.t.Fatal(err)
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.IsExported() && !strings.HasSuffix(source, "_test.go") {
				names = append(names, "client."+f.Name.Name)
			}
		}
	}
	for _, name := range names {
		if !c.tested[name] {
			c.t.Errorf("%s is not tested against a node", name)
		}
	}
}

func readAll(r io.ReadCloser, err error) (string, error) {
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(r)
	return string(text), errors.Join(err, r.Close())
}

func TestEveryClientCall(t *testing.T) {
	lab := nodetest.Start(t, 2, func(i int, o *node.Options) {
		o.NotifyAllow = netip.Addr.IsLoopback
		if i == 1 {
			o.SimulatedGPUs = 0
			o.NoExec = true
		}
	})
	m := lab.Nodes[0]
	c := calls{t, map[string]bool{}}
	admin, err := client.New(client.Options{URL: m.Client().URL(), Token: newUser(t, m, "boss", fsm.Admin).token, RetryFor: nodetest.Patience})
	c.check("client.New", admin, err, true)
	c.check("URL", admin.URL(), nil, admin.URL() == m.Client().URL())
	id := c.experiments(m, admin)
	c.files(admin, id)
	c.sweeps(m, admin)
	c.projects(admin)
	c.reports(admin, id)
	c.scheduling(m, admin)
	c.users(admin)
	c.notifications(admin)
	c.attachments(m, admin)
	c.datasets(lab, admin)
	c.cluster(lab, admin)
	c.wantAll()
}

// experiments returns a completed run with files.
func (c calls) experiments(m *nodetest.Node, x *client.Client) uint64 {
	ctx := c.t.Context()
	code := ship(c.t, x, "", map[string]string{"run.sh": `cd "$CVLAB_RUN_DIR"; echo hello; printf 'step,loss\n1,0.5\n' > metrics.csv
		printf 'a,b\n1,2\n' > '` + oddFile + `'; echo '<svg/>' > plot.svg`})
	c.check("ShipCode", code, nil, code != "")
	c.check("ShipCodeWithProgress", code, nil, code != "") // ShipCode calls it
	source, err := readAll(x.OpenCodeFile(ctx, code, "run.sh"))
	c.check("OpenCodeFile", source, err, strings.Contains(source, "echo hello"))
	request := api.AddRequest{Config: "lr: 0.1\ncvlab: {command: sh run.sh}\n", Code: code, Project: oddProject, Device: "cpu"}
	preview, err := x.Preview(ctx, request)
	c.check("Preview", preview, err, preview.Count == 1 && preview.Project == oddProject)
	added, err := x.Add(client.ForAssistant(ctx, "도우미"), request)
	c.check("Add", added, err, len(added.Experiments) == 1 && added.Index > 0)
	audit, err := client.Get[api.Audit](ctx, x, "/api/audit", url.Values{"user": {"boss"}})
	c.check("client.Get", audit, err, true)
	c.check("client.ForAssistant", audit, nil, strings.Contains(fmt.Sprint(audit), "도우미"))
	id := added.Experiments[0].ID
	detail, err := client.GetSince[api.Detail](ctx, x, api.QueuePath(id, ""), nil, added.Index)
	c.check("client.GetSince", detail, err, detail.ID == id)
	listed, err := client.Get[api.Queue](ctx, x, "/api/queue", client.QueueValues(api.QueueQuery{IDs: []uint64{id}}))
	c.check("client.QueueValues", listed, err, len(listed.Experiments) == 1 && listed.Experiments[0].ID == id)
	var output []byte
	final, err := x.FollowLogs(ctx, id, client.LogOptions{}, func(p client.LogPiece) error {
		output = append(output, p.Data...)
		return nil
	})
	c.check("FollowLogs", final, err, final.Status == fsm.Completed && string(output) == "hello\n")
	detail, err = x.Get(ctx, id)
	c.check("Get", detail, err, detail.Status == fsm.Completed)
	queue, err := x.Queue(ctx, api.QueueQuery{Project: oddProject, Status: []fsm.Status{fsm.Completed}})
	c.check("Queue", queue, err, len(queue.Experiments) == 1)
	config, err := x.ConfigCopy(ctx, id)
	c.check("ConfigCopy", config, err, strings.Contains(config, "lr: 0.1"))

	planned, err := x.PreviewRerun(ctx, id, api.RerunRequest{Command: []string{"echo", "again"}})
	c.check("PreviewRerun", planned, err, planned.Count == 1 && slices.Equal(planned.Spec.Command, []string{"echo", "again"}))
	located, err := x.Locate(ctx, fmt.Sprint(id, ":config.yaml"))
	c.check("Locate", located, err, located.Path == "config.yaml" && located.Attempt == 1)

	again, err := x.Rerun(ctx, id, api.RerunRequest{Set: []string{"lr=0.2"}, Where: map[string]string{"room": "none"}})
	c.check("Rerun", again, err, len(again.Experiments) == 1 && again.Experiments[0].Status == fsm.Pending)
	waiting := again.Experiments[0].ID
	shell, err := x.Like(ctx, id, api.LikeRequest{Command: []string{"true"}})
	c.check("Like", shell, err, len(shell.Experiments) == 1 && m.WaitStatus(shell.Experiments[0].ID, fsm.Completed).Like == id)
	why, err := x.Why(ctx, waiting)
	c.check("Why", why, err, why.Status == fsm.Pending)
	_, err = x.Stacks(ctx, waiting, 0)
	c.refused("Stacks", err, "has no stacks")
	diff, err := x.Diff(ctx, id, waiting)
	c.check("Diff", diff, err, diff.B == waiting && len(diff.Config) > 0)
	differences, err := x.Differences(ctx, []uint64{id, waiting})
	c.check("Differences", differences, err, len(differences.Runs) == 2)
	moved, err := x.Move(ctx, api.BulkRequest{Action: "move", IDs: []uint64{waiting}, Move: &api.MoveRequest{To: "top"}})
	c.check("Move", moved, err, slices.Equal(moved.Experiments, []uint64{waiting}))
	changed, err := x.Bulk(ctx, api.BulkRequest{Action: "patch", IDs: []uint64{waiting}, Patch: &api.Patch{Name: new("renamed")}})
	c.check("Bulk", changed, err, slices.Equal(changed.Experiments, []uint64{waiting}))
	changed, err = x.Cancel(ctx, waiting, "not needed")
	c.check("Cancel", changed, err, m.WaitStatus(waiting, fsm.Cancelled).Name == "renamed")
	deleted, err := x.Delete(ctx, api.DeleteRequest{IDs: []uint64{id}, DryRun: true})
	c.check("Delete", deleted, err, slices.Equal(deleted.Experiments, []uint64{id}))
	_, err = x.DeleteCheckpoints(ctx, api.DeleteCheckpointsRequest{IDs: []uint64{waiting}})
	c.check("DeleteCheckpoints", err, nil, err != nil && strings.Contains(err.Error(), "has no files"))

	errSeen := errors.New("an event came")
	first := func(api.Event) error { return errSeen }
	err = x.Events(ctx, added.Index, first)
	c.check("Events", err, nil, errors.Is(err, errSeen))
	err = x.EventsOf(ctx, url.Values{"project": {oddProject}}, added.Index, first)
	c.check("EventsOf", err, nil, errors.Is(err, errSeen))
	return id
}

func (c calls) files(x *client.Client, id uint64) {
	ctx := c.t.Context()
	q := client.FilesQuery{ID: id}
	logs, err := x.Logs(ctx, id, client.LogOptions{From: 1})
	text, err := readAll(logs, err)
	c.check("Logs", text, err, text == "ello\n")
	logAttempt, logFiles, err := x.LogFiles(ctx, id, 0)
	c.check("LogFiles", logFiles, err, logAttempt > 0 && len(logFiles) == 0)
	times, err := x.LogTimes(ctx, id, client.LogOptions{From: 1})
	c.check("LogTimes", times, err, times.Recorded && len(times.Times) == 1 && times.Times[0].End == 6 && times.Times[0].At != nil)
	metrics, err := x.Metrics(ctx, id, 0, 10, "loss")
	c.check("Metrics", metrics, err, len(metrics.Series) == 1 && metrics.Series[0].Last == 0.5)
	metrics, err = x.TrainingMetrics(ctx, id, 0, 10, "loss")
	c.check("TrainingMetrics", metrics, err, len(metrics.Series) == 1 && metrics.Series[0].Key == "loss")
	sampled := api.MetricSeries{Key: "loss", Count: 1, Min: []api.Number{0.5}}
	err = x.CompleteSeries(ctx, id, 0, &sampled)
	c.check("CompleteSeries", sampled, err, sampled.Min == nil && len(sampled.Values) == 1)
	checkpoints, err := x.Checkpoints(ctx, id)
	c.check("Checkpoints", checkpoints, err, checkpoints.Checkpoints != nil)
	files, err := x.Files(ctx, q)
	c.check("Files", files, err, slices.ContainsFunc(files.Files, func(f api.RunFile) bool { return f.Path == oddFile }))
	content, size, err := x.OpenFile(ctx, q, oddFile, 4)
	text, err = readAll(content, err)
	c.check("OpenFile", text, err, text == "1,2\n" && size == 8)
	sum, err := x.SumFile(ctx, q, oddFile, 4, 4)
	want := sha256.Sum256([]byte(text))
	c.check("SumFile", sum, err, slices.Equal(sum, want[:]))
	table, err := x.Table(ctx, q, oddFile)
	c.check("Table", table, err, len(table.Rows) == 1)
	media, err := x.Media(ctx, q)
	c.check("Media", media, err, len(media.Series) > 0)
	series, err := x.MediaFiles(ctx, q, media.Series[0].ID, nil, 0)
	c.check("MediaFiles", series, err, len(series.Files) > 0)
	reindexed, err := x.Reindex(ctx)
	c.check("Reindex", reindexed, err, len(reindexed.Nodes) == 2)
}

func (c calls) sweeps(m *nodetest.Node, x *client.Client) {
	ctx := c.t.Context()
	added, err := x.Add(ctx, api.AddRequest{Config: "lr: [1, 2]\ncvlab: {command: 'echo {lr}'}\n", Project: oddProject, Device: "cpu"})
	c.check("Add", added, err, added.Sweep != nil)
	id := *added.Sweep
	m.WaitStatus(id, fsm.Completed)
	m.WaitStatus(id+1, fsm.Completed)
	sweeps, err := x.Sweeps(ctx, oddProject, "boss", false)
	c.check("Sweeps", sweeps, err, len(sweeps.Sweeps) == 1)
	sweep, err := x.Sweep(ctx, id+1)
	c.check("Sweep", sweep, err, sweep.ID == id)
	results, err := x.SweepResults(ctx, id, 1)
	c.check("SweepResults", results, err, len(results.Runs) == 1)
	_, err = x.MeanTable(ctx, api.TableQuery{Project: oddProject, Sweeps: []uint64{id + 1}, Format: api.FormatCSV})
	c.refused("MeanTable", err, "have not logged any metrics")
	search, err := x.Search(ctx, id)
	c.check("Search", search, err, search.Search == nil)
	tuned, err := x.Add(ctx, api.AddRequest{Project: oddProject, Command: []string{"true"}, Search: []string{"trials=1", "ranges.lr=[1, 2]"}, Where: map[string]string{"room": "none"}})
	c.check("Add", tuned, err, tuned.Sweep != nil)
	more, err := x.ExtendSearch(ctx, *tuned.Sweep, api.ExtendRequest{Trials: 1})
	c.check("ExtendSearch", more, err, len(more.Experiments) == 1)
}

func (c calls) projects(x *client.Client) {
	ctx := c.t.Context()
	project, err := x.PatchProject(ctx, oddProject, api.ProjectPatch{Notes: new("noted")})
	c.check("PatchProject", project, err, project.Name == oddProject)
	preview, previewErr := x.PreviewRules(ctx, api.RulesRequest{Project: oddProject, Rules: []string{"AP = {AP}"}})
	c.check("PreviewRules", preview, previewErr, len(preview.Rules) == 1 && preview.Metric == "AP")
	project, err = x.Project(ctx, oddProject)
	c.check("Project", project, err, project.Notes == "noted")
	project, err = x.ProjectDefaults(ctx, oddProject)
	c.check("ProjectDefaults", project, err, project.Name == oddProject && project.Experiments == 0)
	_, err = x.Project(ctx, oddProject+"/experiments") // must not reach the route of that name
	c.refused("Project", err, "has no runs")
	projects, err := x.Projects(ctx)
	c.check("Projects", projects, err, len(projects.Projects) == 1)
	readers, err := x.PatchReaders(ctx, api.ReadersPatch{Project: oddProject, Add: []string{"boss"}})
	c.check("PatchReaders", readers, err, slices.Equal(readers.Readers, []string{"boss"}))
	keep, err := x.PatchKeep(ctx, api.KeepPatch{Keep: "30d"})
	c.check("PatchKeep", keep, err, keep.Keep != "")

	for _, project := range []string{"", oddProject} {
		said, err := x.SetSecret(ctx, api.SecretRequest{Name: "TEAM_KEY", Value: "0123456789", Project: project})
		c.check("SetSecret", said, err, true)
	}
	said, err := x.RemoveSecret(ctx, "TEAM_KEY", oddProject)
	c.check("RemoveSecret", said, err, true)
	secrets, err := x.Secrets(ctx)
	c.check("Secrets", secrets, err, len(secrets.Secrets) == 1 && secrets.Secrets[0].User == "boss")

	logs := c.t.TempDir()
	err = errors.Join(os.Mkdir(logs+"/cats", 0o700), os.WriteFile(logs+"/cats/a.csv", []byte("step,loss\n1,0.5\n"), 0o600),
		os.WriteFile(logs+"/cats/a_config.yaml", []byte("epochs: 1\n"), 0o600))
	var imported []string
	err = errors.Join(err, x.Import(ctx, api.ImportRequest{Dir: logs, DryRun: true}, func(i api.Imported) { imported = append(imported, i.Run) }))
	c.check("Import", imported, err, slices.Contains(imported, "cats/a"))
}

func (c calls) reports(x *client.Client, run uint64) {
	ctx := c.t.Context()
	text := fmt.Sprintf("A *result*.\n\n```table\nruns: %d\n```\n", run)
	content, err := x.PreviewReport(ctx, text)
	c.check("PreviewReport", content, err, len(content.Blocks) == 1)
	report, err := x.SaveReport(ctx, 0, api.ReportRequest{Title: new("Week"), Text: &text, Project: new(oddProject)})
	c.check("SaveReport", report, err, report.ID > 0)
	saved, err := x.SaveReport(ctx, report.ID, api.ReportRequest{Title: new("Week 12"), Revision: report.Revision})
	c.check("SaveReport", saved, err, saved.ID == report.ID)
	said, err := x.DeleteReport(ctx, report.ID)
	c.check("DeleteReport", said, err, true)
	reports, err := x.Reports(ctx, oddProject, true)
	c.check("Reports", reports, err, len(reports.Reports) == 1)
	said, err = x.RestoreReport(ctx, report.ID)
	c.check("RestoreReport", said, err, true)
	report, err = x.Report(ctx, report.ID)
	c.check("Report", report, err, report.Title == "Week 12")
	page, err := readAll(x.ExportReport(ctx, report.ID, "ko"))
	c.check("ExportReport", page, err, strings.Contains(page, `lang="ko"`) && strings.Contains(page, "<em>result</em>"))
	page, err = readAll(x.ExportWholeReport(ctx, report.ID, "en"))
	c.check("ExportWholeReport", page, err, strings.Contains(page, "<em>result</em>"))

	view, err := x.SaveView(ctx, api.SavedViewRequest{Name: "Failed", Address: "/queue?state=failed"})
	c.check("SaveView", view, err, view.ID > 0)
	views, err := x.SavedViews(ctx)
	c.check("SavedViews", views, err, len(views.Views) == 1)
	said, err = x.DeleteView(ctx, view.ID)
	c.check("DeleteView", said, err, true)
}

func (c calls) scheduling(m *nodetest.Node, x *client.Client) {
	ctx := c.t.Context()
	before, err := x.Scheduling(ctx)
	c.check("Scheduling", before, err, before.Order != "")
	after, err := x.PatchScheduling(ctx, api.SchedulingPatch{Packing: new(!before.Packing)})
	c.check("PatchScheduling", after, err, after.Packing != before.Packing)
	timeline, err := x.Timeline(ctx)
	c.check("Timeline", timeline, err, strings.Contains(fmt.Sprint(timeline), m.Name()))
	free, err := x.Availability(ctx)
	c.check("Availability", free, err, free.Free != nil && !free.Now.IsZero())
	records, err := x.ResumeRecords(ctx, "김철수")
	c.check("ResumeRecords", records, err, records.Records != nil && len(records.Records) == 0)
	_, err = x.ClearResumeRecord(ctx, 99999)
	c.refused("ClearResumeRecord", err, "99999")
	shares, err := x.Shares(ctx)
	c.check("Shares", shares, err, !reflect.ValueOf(shares).IsZero())
	reserved, err := x.Reserve(ctx, api.ReserveRequest{Nodes: []string{m.Name()}, To: time.Now().Add(time.Hour)})
	c.check("Reserve", reserved, err, reserved.ID > 0)
	reservations, err := x.Reservations(ctx)
	c.check("Reservations", reservations, err, len(reservations.Reservations) == 1)
	said, err := x.Unreserve(ctx, reserved.ID)
	c.check("Unreserve", said, err, true)

	limit, err := x.PatchLimit(ctx, api.LimitPatch{Project: oddProject, GPUs: new(int64(3))})
	c.check("PatchLimit", limit, err, limit.Project == oddProject)
	limited := func(l api.Limit) bool { return l.Project == oddProject && len(l.Set) > 0 }
	limits, err := x.Limits(ctx)
	c.check("Limits", limits, err, slices.ContainsFunc(limits.Limits, limited))
	_, err = x.RemoveLimit(ctx, api.LimitPatch{Project: oddProject})
	limits, listed := x.Limits(ctx)
	c.check("RemoveLimit", limits, errors.Join(err, listed), !slices.ContainsFunc(limits.Limits, limited))
}

func (c calls) users(x *client.Client) {
	const name = "김철수"
	ctx := c.t.Context()
	me, err := x.Me(ctx)
	c.check("Me", me, err, me.User == "boss" && me.Role == fsm.Admin)
	code, err := x.LoginCode(ctx)
	c.check("LoginCode", code, err, code.Token != "")
	var made api.NewToken
	for range 2 {
		made, err = x.CreateToken(ctx, api.TokenRequest{Kind: fsm.AccessUser, User: name, Role: fsm.Member})
		c.check("CreateToken", made, err, made.Token != "")
	}
	said, err := x.PatchUser(ctx, name, api.RolePatch{Role: fsm.Viewer})
	c.check("PatchUser", said, err, true)
	tokens, err := x.Tokens(ctx)
	c.check("Tokens", tokens, err, slices.ContainsFunc(tokens, func(i api.TokenInfo) bool { return i.ID == made.ID && i.Role == fsm.Viewer }))
	text, err := x.RevokeToken(ctx, made.ID)
	c.check("RevokeToken", text, err, text != "")
	own, err := x.CreateOwnToken(ctx, api.OwnTokenRequest{Role: fsm.Viewer})
	c.check("CreateOwnToken", own, err, own.Role == fsm.Viewer)
	tokens, err = x.OwnTokens(ctx)
	c.check("OwnTokens", tokens, err, slices.ContainsFunc(tokens, func(i api.TokenInfo) bool { return i.ID == own.ID }))
	text, err = x.RevokeOwnToken(ctx, own.ID)
	c.check("RevokeOwnToken", text, err, text != "")
	invitation, err := x.InviteUser(ctx, api.InviteRequest{User: name, Again: true})
	c.check("InviteUser", invitation, err, invitation.Role == fsm.Viewer && invitation.URL != "")
	users, err := x.Users(ctx)
	c.check("Users", users, err, slices.ContainsFunc(users, func(u api.User) bool { return u.Name == name && u.Status == api.UserActive }))
	removal, err := x.PreviewUserRemoval(ctx, name)
	c.check("PreviewUserRemoval", removal, err, removal.Tokens == 2)
	said, err = x.RemoveUser(ctx, name)
	c.check("RemoveUser", said, err, said.Removal != nil)
	said, err = x.RemoveUserGivingTo(ctx, name, "boss")
	c.check("RemoveUserGivingTo", said, err, said.Removal != nil)
	accounts, err := x.SetAccounts(ctx, api.AccountsPatch{Rule: fsm.AccountOfNode, FirstID: 2_100_001_000, LastID: 2_100_003_000})
	c.check("SetAccounts", accounts, err, accounts.FirstID == 2_100_001_000)

	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Connection", "close")
		_, _ = fmt.Fprintf(w, `{"issuer": %q, "authorization_endpoint": %[1]q, "token_endpoint": %[1]q, "jwks_uri": %[1]q}`, "http://"+r.Host)
	}))
	defer issuer.Close()
	for _, dryRun := range []bool{true, false} {
		said, err = x.SetIdentityProvider(ctx, api.IdentityProvider{Issuer: issuer.URL, ClientID: "cvlab", Admit: []api.Admission{{Who: "@lab.example", Role: fsm.Member}}}, dryRun)
		c.check("SetIdentityProvider", said, err, true)
		provider, err := x.IdentityProvider(ctx)
		c.check("IdentityProvider", provider, err, (provider.Issuer == "") == dryRun)
	}
	_, err = x.RemoveIdentityProvider(ctx)
	provider, read := x.IdentityProvider(ctx)
	c.check("RemoveIdentityProvider", provider, errors.Join(err, read), provider.Issuer == "")
}

func (c calls) notifications(x *client.Client) {
	ctx := c.t.Context()
	arrived := make(chan struct{}, 100)
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { arrived <- struct{}{} }))
	defer hook.Close()
	err := x.PatchDelivery(ctx, api.DeliveryPatch{Address: new("https://lab.example")})
	c.check("PatchDelivery", nil, err, true)
	subscription, err := x.Subscribe(ctx, api.SubscriptionRequest{URL: hook.URL})
	c.check("Subscribe", subscription, err, subscription.ID != "")
	all, err := x.Notifications(ctx)
	c.check("Notifications", all, err, len(all.Subscriptions) == 1 && all.Delivery.Address == "https://lab.example")
	err = x.TestNotification(ctx, api.NotificationTest{ID: subscription.ID})
	c.check("TestNotification", nil, err, len(arrived) > 0)
	c.check("Unsubscribe", nil, x.Unsubscribe(ctx, subscription.ID), true)
}

// greetArgument makes the test binary a job that listens on a port and greets each connection.
const greetArgument = "greet"

func greet() error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Printf("port %d.\n", l.Addr().(*net.TCPAddr).Port)
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		_, _ = io.WriteString(conn, "greeting") // the client may only have probed the port
	}
}

func (c calls) attachments(m *nodetest.Node, x *client.Client) {
	ctx, cancel := context.WithTimeout(c.t.Context(), nodetest.Patience)
	defer cancel()
	self, err := os.Executable()
	c.check("Add", self, err, true)
	added, err := x.Add(ctx, api.AddRequest{Interactive: true, Command: []string{self, greetArgument}, Device: "cpu"})
	c.check("Add", added, err, true)
	id := added.Experiments[0].ID
	defer func() {
		_, err := x.Cancel(c.t.Context(), id, "")
		c.check("Cancel", nil, err, true)
		m.WaitStatus(id, fsm.Cancelled)
	}()
	m.WaitStatus(id, fsm.Running)
	conn, err := x.Terminal(ctx, id, client.Screen{Rows: 24, Columns: 80})
	c.check("Terminal", nil, err, true)
	defer func() { _ = conn.CloseNow() }()
	var screen []byte
	var port int
	for port == 0 {
		_, data, err := conn.Read(ctx)
		c.check("Terminal", string(screen), err, true)
		screen = append(screen, data...)
		if found := regexp.MustCompile(`port (\d+)\.`).FindSubmatch(screen); found != nil {
			port, _ = strconv.Atoi(string(found[1]))
		}
	}
	c.check("Listens", port, x.Listens(ctx, id, port), true)
	stream, err := x.Port(ctx, id, port)
	c.check("Port", nil, err, true)
	defer func() { _ = stream.CloseNow() }()
	_, data, err := stream.Read(ctx)
	c.check("Port", data, err, strings.Contains(string(data), "greeting"))
	result, err := x.Exec(ctx, id, api.ExecRequest{Command: []string{"cat"}, Stdin: "inside"})
	c.check("Exec", result, err, result == api.ExecResult{Stdout: "inside"})
	tunnel, err := x.SSH(ctx, id, 0)
	c.check("SSH", nil, err, true)
	defer func() { _ = tunnel.Close() }()
	banner := make([]byte, 4)
	_, err = io.ReadFull(tunnel, banner)
	c.check("SSH", banner, err, string(banner) == "SSH-")
}

func (c calls) cluster(lab *nodetest.Lab, x *client.Client) {
	ctx := c.t.Context()
	m := lab.Nodes[0]
	other := lab.Nodes[1]
	status, err := x.Cluster(ctx)
	c.check("Cluster", status, err, len(status.Nodes) == 2)
	replica, err := x.Replica(ctx)
	c.check("Replica", replica, err, replica.Digest != "")
	checked, err := x.Check(ctx)
	c.check("Check", checked, err, checked.OK && checked.Findings[0].Check == "test job" && strings.HasPrefix(checked.Findings[0].Detail, "ran as "))
	reach, err := x.Reach(ctx)
	c.check("Reach", reach, err, strings.Contains(fmt.Sprint(reach), other.Name()))
	text, err := readAll(x.Backup(ctx))
	c.check("Backup", len(text), err, strings.Contains(text, m.ID()))
	text, err = readAll(x.Description(ctx))
	c.check("Description", len(text), err, strings.Contains(text, `"openapi"`))
	text, err = readAll(x.Certificates(ctx))
	c.check("Certificates", text, err, strings.Contains(text, "BEGIN CERTIFICATE"))
	_, err = x.RaiseVersion(ctx)
	c.refused("RaiseVersion", err, "the newest")

	draining := func() bool {
		devices, err := x.Devices(ctx)
		c.check("Devices", devices, err, len(devices) == 2)
		return slices.ContainsFunc(devices, func(d api.Device) bool { return d.ID == m.ID() && d.Draining })
	}
	c.check("Drain", nil, x.Drain(ctx, m.Name()), draining())
	c.check("Resume", nil, x.Resume(ctx, m.Name()), !draining())
	c.check("DrainNow", nil, x.DrainNow(ctx, m.ID()), draining())

	program, err := x.ProgramOf(ctx, other.Name())
	c.check("ProgramOf", program, err, program.Version == "test")
	// These calls would replace the test's own process or cluster. The tests of cmd/cvlab run them
	// in full.
	_, err = x.SendProgram(ctx, strings.NewReader("no program"), false)
	c.refused("SendProgram", err, "not a cvlab binary")
	_, err = x.TakeProgram(ctx, other.ID(), api.ProgramStep{})
	c.refused("TakeProgram", err, "send it again")
	c.refused("JoinOther", x.JoinOther(ctx, other.Client().URL(), "no token"), "not a join token")
	c.refused("KillOrphan", x.KillOrphan(ctx, m.Name(), "1-999999"), "no orphaned attempt 1-999999")

	storage, err := x.Storage(ctx, other.Name())
	c.check("Storage", storage, err, len(storage.Machines) == 1 && storage.Machines[0].Disk.Total > 0)
	exported, err := readAll(x.Export(ctx, 1, "files"))
	c.check("Export", exported, err, strings.Contains(exported, `"cvlab_export": 1`))
	handover, err := x.HandOver(ctx, other.Name())
	c.check("HandOver", handover, err, handover.State != api.HandoverUnavailable)
	_, err = x.RemoveMachine(ctx, "nothing", api.Departure{})
	c.refused("RemoveMachine", err, "matches no machine")

	other.Stop()
	c.check("RemoveNode", nil, x.RemoveNode(ctx, other.Name(), true), m.View().Node(other.ID()).Removed)
	c.refused("Leave", x.Leave(ctx), "the only machine")
	_, err = x.LeaveCluster(ctx, true)
	c.refused("LeaveCluster", err, "the only machine")
}
