package fsm_test

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func takeoverCommands() map[string]fsm.Command {
	token := fsm.Token{RecoveryEpoch: 1, Index: 42}
	node := "NODEIDNODEIDNODEIDNODEIDNO"
	outlook := &fsm.Outlook{Adds: "--resume", Why: message.New("resume.only_weights"), Try: "-r", Advice: message.New("resume.advice_weights"), Observed: true}
	return map[string]fsm.Command{
		"observe-takeover":  &fsm.Observe{Token: token, Node: node, Takeover: &fsm.Takeover{Loaded: true, At: epoch, Inferred: true}},
		"observe-outlook":   &fsm.Observe{Token: token, Node: node, Outlook: outlook},
		"observe-framework": &fsm.Observe{Token: token, Node: node, Framework: fsm.Ultralytics},
		"observe-logs":      &fsm.Observe{Token: token, Node: node, Logs: []string{"code/train.log"}},
		"observe-invalid":   &fsm.Observe{Token: token, Node: node, Invalid: message.Plain("i"), Mismatch: fsm.MismatchKernels},
		"finish-missing":    &fsm.Finish{Token: token, Node: node, Class: fsm.ClassUserError, Missing: "/data"},
		"want-local":        &fsm.WantTree{Tree: "t", Nodes: []string{node}, Local: true},
		"complete-final":    &fsm.CompleteTree{Tree: "t", Node: node, Final: true, Reason: message.Plain("r")},
		"measure-trainings": &fsm.Measure{Node: node, Runs: []fsm.Measured{{Token: token, Results: fsm.Results{
			Goal: "acc", Shared: []string{"train\nlr\t0.1\t--lr"}, Warning: message.Plain("w"), Caveat: message.Plain("c"),
			Trainings: []fsm.Training{{
				Program: "train", Params: []fsm.Param{{Key: "seed", Value: []byte("1")}}, State: fsm.TrainingKilled,
				Problem: message.New("training.killed"), Averaged: true, Interrupted: true, Log: "1.log", Results: &fsm.Results{Epoch: 2},
			}},
		}}}},
		"start-furthest": &fsm.Start{Token: token, Node: node, Restored: &fsm.Restored{Token: token, At: epoch, Furthest: true}},
	}
}

func TestTakeoversNeedTheirVersion(t *testing.T) {
	l := foundedAs(t, fsm.Version18)
	for _, c := range takeoverCommands() {
		l.refuses(c, "state.version_too_low")
	}
}

func outlooksEndWithTheirAttempts(t *testing.T) *lab {
	l := slicingLab(t)
	token := l.runOn(l.submitWith(undeclared))
	l.ok(&fsm.Observe{Token: token, Node: "a", Outlook: &fsm.Outlook{Adds: "--resume"}})
	l.ok(&fsm.Observe{Token: token, Node: "a", Unsaved: true})
	wantEqual(t, "addition", l.state.View().Attempt(token).Outlook.Adds, "--resume")
	l.finish(token, fsm.ClassCompleted)
	wantEqual(t, "outlook is dropped", l.state.View().Attempt(token).Outlook == nil, true)
	return l
}

// Attempt 1 reaches epoch 8 in an hour. Then attempt 2 ends, and the user retries the run.
func furthestAttemptsAreContinued(t *testing.T) *lab {
	l := slicingLab(t)
	ignored := fsm.Takeover{At: epoch, Inferred: true}
	for _, c := range []struct {
		name          string
		takeover      fsm.Takeover
		epoch         int
		ran           time.Duration
		before, after string // the on_resume option
		want          int
	}{
		{"behind", ignored, 3, 2 * time.Hour, "", "-r", 1},
		{"ahead", ignored, 9, time.Minute, "", "-r", 2},
		{"unknown and shorter", ignored, 0, time.Minute, "", "-r", 1},
		{"unknown and longer", ignored, 0, 2 * time.Hour, "", "-r", 2},
		{"no progress of its own", ignored, 8, time.Minute, "", "-r", 1},
		{"no arguments", ignored, 3, time.Minute, "", fsm.OnResumeNone, 2},
		{"the same arguments", ignored, 3, time.Minute, "-r", "-r", 2},
		{"other arguments", ignored, 3, time.Minute, "-x", "-r", 1},
		{"no save", fsm.Takeover{}, 3, time.Minute, "", "-r", 2},
		{"loaded", fsm.Takeover{Loaded: true, At: epoch}, 3, time.Minute, "", "-r", 2},
	} {
		id := l.submitWith(func(s *fsm.Spec) { undeclared(s); s.OnResume = c.before })
		start := func(from *fsm.Restored) fsm.Token {
			token := l.ok(&fsm.Assign{Experiment: id, Node: "a", GPUs: []string{"a-0"}}).Token
			l.ok(&fsm.Start{Token: token, Node: "a", BootID: "boot", Restored: from, Addition: &fsm.Addition{Via: fsm.ViaCommand}})
			return token
		}
		failAndRetry := func(token fsm.Token, epoch int, ran time.Duration, onResume string) []*fsm.Attempt {
			l.now = l.now.Add(ran)
			l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassUserError, Results: &fsm.Results{Epoch: epoch}})
			l.ok(&fsm.Retry{Experiments: []uint64{id}, OnResume: onResume})
			return l.state.View().Sources(&fsm.Attempt{Experiment: id, Number: l.experiment(id).Attempts + 1})
		}
		first := start(nil)
		failAndRetry(first, 8, time.Hour, "")
		second := start(&fsm.Restored{Token: first})
		l.ok(&fsm.Observe{Token: second, Node: "a", Takeover: &c.takeover})
		sources := failAndRetry(second, c.epoch, c.ran, c.after)
		wantEqual(t, c.name+": source", sources[0].Number, c.want)
		wantEqual(t, c.name+": sources", len(sources), 2)

		third := start(&fsm.Restored{Token: sources[0].Token, Furthest: c.want == 1})
		wantEqual(t, c.name+": abandoned", l.state.View().Attempt(second).Abandoned, c.want == 1)
		sources = failAndRetry(third, 9, time.Minute, "")
		wantEqual(t, c.name+": next source", sources[0].Number, 3)
		wantEqual(t, c.name+": its fallback", sources[1].Number, c.want)
	}
	return l
}
