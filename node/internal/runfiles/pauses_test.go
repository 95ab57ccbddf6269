package runfiles

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

// playAttempts runs one attempt of an experiment per word, and returns their tokens. The letters
// of a word are, in order: l lost files, r resumed, o started over, P paused, F failed, C
// completed. A digit is the epoch that it reaches.
func playAttempts(f *fixture.Replica, story string) (tokens []fsm.Token) {
	spec := fsm.Spec{Project: "p", Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceCPU}, Retries: 9, Resumable: new(true)}
	id, waiting := f.Must(&fsm.Submit{Spec: spec}).Experiments[0], f.Must(&fsm.Submit{Spec: spec}).Experiments[0]
	for i, word := range strings.Fields(story) {
		token := f.Must(&fsm.Assign{Experiment: id, Node: fixture.NodeA}).Token
		start := &fsm.Start{Token: token, Node: fixture.NodeA, BootID: "boot"}
		if i > 0 {
			start.Restored = &fsm.Restored{Token: tokens[i-1]}
		}
		if strings.Contains(word, "l") {
			start.Restored.Missing = message.New("resume.files_lost", "attempt", i, "node", "a")
		}
		f.Must(start)
		for _, letter := range word {
			switch letter {
			case 'r':
				f.Must(&fsm.ReportResume{Token: token, Node: fixture.NodeA, Verdict: fsm.VerdictResumed})
			case 'o':
				f.Must(&fsm.ReportResume{Token: token, Node: fixture.NodeA, Verdict: fsm.VerdictStartedOver})
			case '3', '8':
				f.Must(&fsm.Measure{Node: fixture.NodeA, Runs: []fsm.Measured{{Token: token, Results: fsm.Results{Epoch: int(letter - '0')}}}})
			case 'P':
				f.Must(&fsm.RequestPause{Token: token, Experiment: waiting})
				f.Must(&fsm.Finish{Token: token, Node: fixture.NodeA, Class: fsm.ClassPaused})
			case 'F':
				f.Must(&fsm.Finish{Token: token, Node: fixture.NodeA, Class: fsm.ClassUserError, ExitCode: new(1)})
			case 'C':
				f.Must(&fsm.Finish{Token: token, Node: fixture.NodeA, Class: fsm.ClassCompleted, ExitCode: new(0)})
			}
		}
		tokens = append(tokens, token)
	}
	return tokens
}

func TestRetentionOfPauses(t *testing.T) {
	// The result has a letter per attempt: N needed, S superseded, - neither.
	for story, want := range map[string]string{
		"P r":       "NN",
		"P rP r":    "SNN",
		"P rC":      "S-",
		"P C":       "--",
		"P F F .":   "N-NN",
		"P P P .":   "--NN",
		"P P rP .":  "SSNN",
		"P oF F .":  "N-NN",
		"8F o3F o3": "NNN",
		"3F o8F o3": "-NN",
		"P oC":      "--",
		"P rF lr":   "-NN",
		"F rF rF r": "--NN",
	} {
		f := fixture.NewReplica(t)
		got := ""
		for _, token := range playAttempts(f, story) {
			run := runs.Of(f.View().Attempt(token))
			next, superseded := runs.Superseded(f.View(), run)
			if superseded && next.Attempt != run.Attempt+1 {
				t.Errorf("%s: attempt %d is superseded by attempt %d", story, run.Attempt, next.Attempt)
			}
			switch needed := runs.Needed(f.View(), token); {
			case needed && superseded:
				got += "!"
			case needed:
				got += "N"
			case superseded:
				got += "S"
			default:
				got += "-"
			}
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", story, got, want)
		}
	}
}
