package server

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/live"
)

// later commits a command with a timestamp in the future.
func (l *lab) later(by string, after time.Duration, c fsm.Command) fsm.Result {
	l.t.Helper()
	r, err := l.Commit(fsm.Entry{By: by, At: time.Now().Add(after), Command: c})
	if err != nil || r.Refused() {
		l.t.Fatalf("%s: %v, %s", c.Kind(), err, r.Message)
	}
	return r
}

// drained returns a lab with an experiment that has a one-hour attempt, a two-hour gap, and a
// two-hour attempt.
func drained(t *testing.T) *lab {
	l := newLab(t)
	l.later("ana", 0, &fsm.Submit{Spec: fsm.Spec{Project: "=cats", Retries: 1, Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1}}})
	for i, class := range []fsm.Class{fsm.ClassUserError, fsm.ClassCompleted} {
		from := time.Duration(3*i) * time.Hour
		token := l.later("machinery", from, &fsm.Assign{Experiment: 1, Node: nodeA, GPUs: []string{gpuA}}).Token
		l.later(nodeA, from, &fsm.Start{Token: token, Node: nodeA, BootID: "boot1"})
		took := time.Duration(i+1) * time.Hour
		l.later(nodeA, from+took, &fsm.Finish{Token: token, Node: nodeA, Class: class, Load: &fsm.GPULoad{Measured: 3_600_000, Idle: 1_800_000}})
	}
	return l
}

func near(got api.Number, want float64) bool { return float64(got) > want-5 && float64(got) < want+5 }

func TestUsageOfRetriedRuns(t *testing.T) {
	l := drained(t)
	row := decoded[api.Detail](t, l.ask("GET", "/api/queue/1", tokenViewer, "")).Experiment
	if !near(row.GPUSeconds, 3*3600) || row.IdleGPUSeconds == nil || !near(*row.IdleGPUSeconds, 3600) || !near(row.WaitedSeconds, 2*3600) {
		t.Errorf("the experiment has %v GPU-seconds, %v idle, waited %v s; want 10800, 3600, 7200", row.GPUSeconds, row.IdleGPUSeconds, row.WaitedSeconds)
	}
	// The second attempt ends in five hours, which may be tomorrow.
	all := decoded[api.UsageAnswer](t, l.ask("GET", "/api/usage?until=2999-01", tokenViewer, ""))
	if len(all.Rows) == 0 || all.Rows[0].User != "ana" || all.Rows[0].Project != "=cats" || !near(all.Total.GPUSeconds, 3*3600) || all.Total.Runs != 1 || all.Total.Starts != 2 ||
		all.Total.Ended[fsm.ClassUserError] != 1 || all.Total.Ended[fsm.ClassCompleted] != 1 {
		t.Errorf("all usage: %+v", all)
	}
	for _, u := range decoded[api.UsersAnswer](t, l.ask("GET", "/api/users", tokenViewer, "")).Users {
		if want := map[string]float64{"ana": 3 * 3600}[u.Name]; !near(u.GPUSeconds, want) {
			t.Errorf("%s has %v GPU-seconds, want %v", u.Name, u.GPUSeconds, want)
		}
	}
	for query, rows := range map[string]int{"?month=2020-01": 0, "?since=2020-01-01&until=2020-02": 0, "?since=30d&by=project&until=2999-01": len(all.Rows)} {
		if got := decoded[api.UsageAnswer](t, l.ask("GET", "/api/usage"+query, tokenViewer, "")); len(got.Rows) != rows || got.Rows == nil {
			t.Errorf("%s gives %+v, want %d rows", query, got, rows)
		}
	}
	for _, query := range []string{"?month=December", "?month=30d", "?since=-1d", "?until=tomorrow", "?by=node"} {
		if w := l.ask("GET", "/api/usage"+query, tokenViewer, ""); w.Code != 400 {
			t.Errorf("%s: status %d, want 400", query, w.Code)
		}
	}
}

// scraped sums a series over all its labels.
func scraped(t *testing.T, srv *Server, series string) (sum float64) {
	t.Helper()
	r := httptest.NewRequest("GET", "http://gpu1/metrics", http.NoBody)
	r.Header.Set("Authorization", "Bearer "+tokenViewer)
	w := httptest.NewRecorder()
	srv.Handler().ServeHTTP(w, r)
	lines := bufio.NewScanner(w.Body)
	for lines.Scan() {
		if line := lines.Text(); strings.HasPrefix(line, series) {
			v, err := strconv.ParseFloat(line[strings.LastIndexByte(line, ' ')+1:], 64)
			if err != nil {
				t.Fatal(err)
			}
			sum += v
		}
	}
	return sum
}

// Usage can be summed across all scraped nodes. It is counted once, on the machine where it
// occurred, even after a restart.
func TestPrometheusUsageAddsUp(t *testing.T) {
	l := drained(t)
	o := l.options()
	o.NodeID = nodeB
	o.NodeName = "gpu2"
	other, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	restarted, err := New(l.options())
	if err != nil {
		t.Fatal(err)
	}
	l.submit("bob", fsm.Spec{Project: "dogs"})
	for series, want := range map[string]float64{
		"cvlab_usage_gpu_seconds_total": 3 * 3600, "cvlab_usage_gpu_idle_seconds_total": 3600, "cvlab_usage_starts_total": 2, "cvlab_usage_ended_total": 2,
		`cvlab_usage_ended_total{machine="gpu1",user="ana",project="=cats",class="completed"}`: 1, `cvlab_queue_experiments{status="pending",user="bob",project="dogs"}`: 1,
	} {
		here := scraped(t, l.srv, series)
		there := scraped(t, other, series)
		again := scraped(t, restarted, series)
		if !near(api.Number(here), want) || there != 0 || again != here {
			t.Errorf("%s: this node says %v, after a restart %v, the other one %v; want %v, the same and 0", series, here, again, there, want)
		}
	}
}

// A counter that decreased would be counted twice. An attempt's end may be dated earlier than the
// usage exported while it ran.
func TestUsageNeverGoesBack(t *testing.T) {
	l := newLab(t)
	l.later("ana", 0, &fsm.Submit{Spec: fsm.Spec{Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1}}})
	token := l.later("machinery", 0, &fsm.Assign{Experiment: 1, Node: nodeA, GPUs: []string{gpuA}}).Token
	l.later(nodeA, 0, &fsm.Start{Token: token, Node: nodeA, BootID: "boot1"})
	l.Ahead = time.Hour
	running := scraped(t, l.srv, "cvlab_usage_gpu_seconds_total")
	l.later(nodeA, time.Hour, &fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassCompleted, Ran: 50 * time.Minute})
	if ended := scraped(t, l.srv, "cvlab_usage_gpu_seconds_total"); running < 3500 || ended != running {
		t.Errorf("while it ran %v, after its end %v", running, ended)
	}
}

// Values that grow only with time do not cause events.
func TestUsageIsNoEvent(t *testing.T) {
	l := story(t)
	one := l.srv.experiments.Live.Active(t.Context())
	l.later("machinery", time.Hour, &fsm.LeaderEpoch{Node: nodeA}) // advances the state's time
	two := l.srv.experiments.Live.Active(t.Context())
	if len(one) == 0 || len(one) != len(two) {
		t.Fatalf("%d and %d experiments", len(one), len(two))
	}
	grown := false
	for i := range one {
		before, err := json.Marshal(live.Steady(one[i]))
		if err != nil {
			t.Fatal(err)
		}
		after, err := json.Marshal(live.Steady(two[i]))
		if err != nil || !bytes.Equal(before, after) {
			t.Errorf("experiment %d has changed: %v", one[i].ID, err)
		}
		grown = grown || fmt.Sprint(one[i].WaitedSeconds, one[i].GPUSeconds) != fmt.Sprint(two[i].WaitedSeconds, two[i].GPUSeconds)
	}
	if !grown {
		t.Error("nothing has grown, so this test shows nothing")
	}
}

func TestUsageHasDiskSpace(t *testing.T) {
	l := newLab(t)
	l.Ahead = 40 * 24 * time.Hour
	for i, after := range []time.Duration{0, l.Ahead} {
		id := l.later("ana", after, &fsm.Submit{Spec: fsm.Spec{Device: fsm.Device{Kind: fsm.DeviceCPU}}}).Experiments[0]
		token := l.start(id)
		l.finish(token, fsm.ClassCompleted, 0)
		l.apply(&fsm.ReportSizes{Node: nodeA, Runs: []fsm.RunSize{{Token: token, Bytes: 100 << i}}})
	}
	usage := func(query string) api.UsageAnswer {
		return decoded[api.UsageAnswer](t, l.ask("GET", "/api/usage"+query, tokenViewer, ""))
	}
	if all := usage(""); len(all.Rows) != 2 || all.Rows[0].DiskBytes != 200 || all.Rows[1].DiskBytes != 100 || all.Total.DiskBytes != 300 {
		t.Errorf("all months: %+v", all)
	}
	if late, early := usage("?since=5d").Total.DiskBytes, usage("?until=5d").Total.DiskBytes; late != 200 || early != 100 {
		t.Errorf("%d bytes of late, %d before", late, early)
	}
	l.apply(&fsm.DeleteFiles{Experiments: []uint64{2}})
	if left := usage("").Total.DiskBytes; left != 100 {
		t.Errorf("%d bytes after a deletion", left)
	}
}

func TestUsageByDay(t *testing.T) {
	l := newLab(t)
	l.submit("ana", fsm.Spec{Project: "cats", Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1}})
	midnight := (fsm.DayOf(time.Now()) + 2).Begin()
	token := l.later("machinery", 0, &fsm.Assign{Experiment: 1, Node: nodeA, GPUs: []string{gpuA}}).Token
	l.later(nodeA, time.Until(midnight)-time.Hour, &fsm.Start{Token: token, Node: nodeA, BootID: "boot1"})
	l.later(nodeA, time.Until(midnight)+2*time.Hour, &fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassCompleted})
	rows := decoded[api.UsageAnswer](t, l.want(200, "GET", "/api/usage?daily=true&by=user&until=2999-01", tokenViewer, "")).Rows
	if len(rows) != 2 {
		t.Fatalf("rows %+v", rows)
	}
	for i, r := range rows {
		day := midnight.AddDate(0, 0, -i).Format(time.DateOnly)
		if r.Day != day || r.Month != day[:7] || r.User != "ana" || math.Abs(float64(r.GPUSeconds)/3600-float64(2-i)) > 0.1 {
			t.Errorf("%s: %+v, want %d hours", day, r, 2-i)
		}
	}
	if body := l.want(200, "GET", "/api/usage?until=2999-01", tokenViewer, "").Body.String(); strings.Contains(body, `"day"`) {
		t.Errorf("monthly rows have a day: %s", body)
	}
}
