package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/clitest"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// history serves a list of experiments, newest first, and counts the ones that it sends.
type history struct {
	t    *testing.T
	all  []api.Experiment
	sent atomic.Int64
}

// newHistory returns experiments 1 to 7, then sweeps of 300 each that start at 8, 308 and 608.
func newHistory(t *testing.T) (*Env, *history) {
	clitest.AtHome(t)
	h := &history{t: t}
	add := func(name string, sweep *uint64) {
		h.all = append(h.all, api.Experiment{ID: uint64(len(h.all) + 1), Name: name, User: "ana", Status: fsm.Completed, Sweep: sweep})
	}
	for _, name := range []string{"base", "baseline", "twin", "twin", "2024", "lr=1,bs=8", `say "hi"`} {
		add(name, nil)
	}
	for _, name := range []string{"grid", "again", "again"} {
		first := uint64(len(h.all) + 1)
		for range 300 {
			add(name, &first)
		}
	}
	slices.Reverse(h.all)
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	env := NewEnv(&term.IO{})
	env.Server = server.URL
	return env, h
}

func (h *history) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	var response any
	w.Header().Set("Content-Type", "application/json")
	switch r.URL.Path {
	case "/api/sweeps":
		response = api.SweepsAnswer{Sweeps: []api.Sweep{{ID: 40, Name: "template"}}}
	default:
		part := strings.Trim(strings.TrimPrefix(q.Get("text"), "name:"), `"`)
		found := slices.DeleteFunc(slices.Clone(h.all), func(e api.Experiment) bool {
			hasOtherName := q.Has("name") && e.Name != q.Get("name")
			hasOtherSweep := q.Has("sweep") && (e.Sweep == nil || term.ID(*e.Sweep) != q.Get("sweep"))
			return !strings.Contains(e.Name, part) || hasOtherName || hasOtherSweep
		})
		page := api.Queue{Experiments: found, Counts: map[fsm.Status]int{fsm.Completed: len(found)}}
		if limit, err := strconv.Atoi(q.Get("limit")); err == nil && len(found) > limit {
			page.Experiments = found[:limit]
			page.Next = "more"
		}
		h.sent.Add(int64(len(page.Experiments)))
		response = page
	}
	if err := json.NewEncoder(w).Encode(response); err != nil {
		h.t.Error(err)
	}
}

// result formats IDs, or an error with its exit code.
func result(ids []uint64, err error) string {
	if err != nil {
		return fmt.Sprintf("exit %d: %s", ExitCode(err), strings.Join(strings.Fields(err.Error()), " "))
	}
	return fmt.Sprint(ids)
}

func TestExperimentNames(t *testing.T) {
	env, h := newHistory(t)
	for arg, want := range map[string]string{
		"base":           "[1]",
		"3,baseline,5-6": "[3 2 5 6]",
		"2024":           "[2024]",
		"name:2024":      "[5]",
		"lr=1,bs=8":      "[6]",
		`say "hi"`:       "[7]",
		"twin":           `exit 2: 2 runs are named "twin". Use an ID instead: 4 completed twin (ana`,
		"base,twin":      `exit 2: 2 runs are named "twin"`,
		"basel":          `exit 2: No run is named "basel". Similar names: 2 completed baseline`,
		"nothing":        `exit 2: No run is named "nothing". List runs with: cvlab queue --all`,
		"base,":          `exit 2: Invalid run ID ""`,
		"name:":          `exit 2: Invalid run ID "name:"`,
	} {
		if got := result(env.ExperimentIDs(t.Context(), []string{arg})); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", arg, got, want)
		}
	}
	h.sent.Store(0)
	want := `exit 2: 600 runs are named "again"`
	if got := result(env.ExperimentIDs(t.Context(), []string{"again"})); !strings.HasPrefix(got, want) || h.sent.Load() > namesPerLookup {
		t.Errorf("got %s after reading %d experiments, want %s", got, h.sent.Load(), want)
	}
}

func TestSweepNames(t *testing.T) {
	env, _ := newHistory(t)
	for arg, want := range map[string]string{
		"grid":     "[8]",
		"template": "[40]",
		"again":    `exit 2: Several sweeps are named "again"`, // the first page has only one of them
		"nothing":  `exit 2: No sweep is named "nothing"`,
	} {
		if got := result(env.SweepIDs(t.Context(), []string{arg})); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", arg, got, want)
		}
	}
}

func TestNamesInFlags(t *testing.T) {
	env, h := newHistory(t)
	parse := func(line string) (after []uint64, sweep uint64, err error) {
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.Flags().Var(env.ExperimentsFlag(&after), "after", "")
		cmd.Flags().Var(env.SweepFlag(&sweep), "sweep", "")
		h.sent.Store(0)
		if err := cmd.ParseFlags(strings.Fields(line)); err != nil || h.sent.Load() > 0 {
			t.Fatalf("parsing %s: %v, and read %d experiments", line, err, h.sent.Load())
		}
		err = ResolveFlags(cmd)
		return after, sweep, err
	}
	if after, sweep, err := parse("--after 9 --after base --after 3-4 --sweep grid"); err != nil || !slices.Equal(after, []uint64{9, 1, 3, 4}) || sweep != 8 {
		t.Errorf("got %v, %d, %v", after, sweep, err)
	}
	if _, _, err := parse("--after twin"); err == nil || ExitCode(err) != exitcode.Usage || !strings.HasPrefix(err.Error(), "--after: 2 runs") {
		t.Errorf("got %v, want a usage error that names the flag", err)
	}
}
