package present

import (
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// secondAttempt returns a run whose second attempt has started with the files of the first, after
// the commands that then returns.
func secondAttempt(t *testing.T, then func(fsm.Token) []fsm.Command) (*Presenter, *fsm.Experiment) {
	t.Helper()
	state := fsm.New()
	index := uint64(0)
	do := func(c fsm.Command) fsm.Result {
		t.Helper()
		index++
		data, err := fsm.Encode(fsm.Entry{By: "ana", At: time.Date(2026, 3, 1, 9, int(index), 0, 0, time.UTC), Command: c})
		if err != nil {
			t.Fatal(err)
		}
		r, err := state.Apply(index, data)
		if err != nil || r.Refused() {
			t.Fatalf("%s: %v, %s", c.Kind(), err, r.Message)
		}
		return r
	}
	do(&fsm.Found{Cluster: "c", Name: "lab", Node: fsm.Node{ID: "a", Name: "a", CPUSlots: 1}, Version: fsm.Newest})
	do(&fsm.Submit{Spec: fsm.Spec{Project: "p", Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceCPU}, Retries: 1}})
	first := do(&fsm.Assign{Experiment: 1, Node: "a"}).Token
	do(&fsm.Start{Token: first, Node: "a", BootID: "boot"})
	do(&fsm.Finish{Token: first, Node: "a", Class: fsm.ClassUserError})
	second := do(&fsm.Assign{Experiment: 1, Node: "a"}).Token
	do(&fsm.Start{Token: second, Node: "a", BootID: "boot", Restored: &fsm.Restored{Token: first}})
	for _, c := range then(second) {
		do(c)
	}
	return New(state.View()), state.View().Experiment(1)
}

func TestRestartFollowsTheTakeover(t *testing.T) {
	const (
		fetch = "; fetch the earlier checkpoint with: cvlab get 1 --attempt 1"
		hint  = "; to make later attempts continue, check the program's options and try: cvlab resumable 1 --on-resume '--resume {checkpoint}'"
	)
	at := time.Date(2026, 3, 1, 9, 4, 30, 0, time.UTC)
	for _, c := range []struct {
		takeover        *fsm.Takeover
		state, sentence string
		interrupted     bool
	}{
		{nil, api.Restarted, "not seen to resume where attempt 1 stopped" + fetch, false},
		{&fsm.Takeover{}, api.StartedOver, "started over: no earlier checkpoint is known", false},
		{&fsm.Takeover{At: at}, api.StartedOver, "started over: it did not load the save written at 2026-03-01 09:04:30 UTC" + fetch + hint, false},
		{&fsm.Takeover{At: at, Inferred: true}, api.StartedOver,
			"started over: it did not load the save written at 2026-03-01 09:04:30 UTC (inferred from its output and file times); " +
				"the curves and the result therefore leave out the earlier values, which this shows: cvlab metrics 1 --attempt 1" + fetch + hint, false},
		{&fsm.Takeover{Loaded: true, At: at, Inferred: true}, api.Restarted,
			"continues from the save written at 2026-03-01 09:04:30 UTC (inferred from its output and file times)" + fetch, true},
	} {
		p, e := secondAttempt(t, func(token fsm.Token) []fsm.Command {
			return []fsm.Command{&fsm.Observe{Token: token, Node: "a", Takeover: c.takeover}}
		})
		if r := p.Restart(e); r.State != c.state || r.Sentence != c.sentence || p.Interrupted(e) != c.interrupted {
			t.Errorf("%+v: %s, %q, interrupted %t; want %+v", c.takeover, r.State, r.Sentence, p.Interrupted(e), c)
		}
	}
}

func TestIfInterrupted(t *testing.T) {
	adds := &fsm.Outlook{Adds: "--resume"}
	declines := &fsm.Outlook{Why: message.New("resume.only_weights"), Try: "-r", Advice: message.New("resume.advice_weights")}
	for _, c := range []struct {
		outlook       *fsm.Outlook
		onResume      string
		resumed       bool
		want, command string
	}{
		{adds, "", false, "cvlab adds --resume to continue", ""},
		{adds, "", true, "resume by itself in attempt 2", ""},
		{adds, fsm.OnResumeNone, false, "because --on-resume is none", ""},
		{declines, "", false, "train for too long", "cvlab resumable 1 --on-resume -r"},
		{declines, "-c {checkpoint}", false, "cvlab adds -c {checkpoint} (--on-resume)", ""},
	} {
		p, e := secondAttempt(t, func(token fsm.Token) []fsm.Command {
			list := []fsm.Command{&fsm.Observe{Token: token, Node: "a", Outlook: c.outlook}}
			if c.onResume != "" {
				list = append(list, &fsm.Annotate{Experiments: []uint64{1}, OnResume: c.onResume})
			}
			if c.resumed {
				list = append(list, &fsm.ReportResume{Token: token, Node: "a", Verdict: fsm.VerdictResumed})
			}
			return list
		})
		x := p.Detail(e).IfInterrupted
		if !strings.Contains(x.Sentence, c.want) || x.Command != c.command || !strings.HasSuffix(x.Sentence, x.Command) {
			t.Errorf("got %q and %q, want %q and %q", x.Sentence, x.Command, c.want, c.command)
		}
	}
}
