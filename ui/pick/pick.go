// Package pick finds files among those of a run: its best or last checkpoint, or one by a pattern.
package pick

import (
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// Picker picks checkpoints for one request. Its methods return an *api.Error if there is none to
// pick, and other errors if the run cannot be read.
type Picker struct {
	View   fsm.View
	Charts curves.Charts
	// Files has the caller's access, since errors list names.
	Files runaccess.Files
	// Download allows choices that are too uncertain for the input of a run: among the files of an
	// unfinished run, and of a checkpoint that only may be the best.
	Download bool
	// Guesses names the guesses on which the choices rest.
	Guesses []message.Message
	// Doubtful is set if the reasons for a choice say that a better file may have existed.
	Doubtful bool

	lacksFiles bool     // some that the current choice needed are gone
	unusual    []string // see findUnusual
	own        ownFiles
}

// GuessGoal records that a choice rests on a goal metric that no user has set.
func (c *Picker) GuessGoal(metric string, e *fsm.Experiment) {
	if guess := message.New("pick.goal_guessed", "metric", metric, "project", e.Project); !slices.Contains(c.Guesses, guess) {
		c.Guesses = append(c.Guesses, guess)
	}
}

// Unusable returns the error for a file that cannot be chosen.
func Unusable(what message.Message, hint ...message.Message) error {
	return api.NewError(http.StatusUnprocessableEntity, what, hint...)
}

// Checkpoints returns the paths of the checkpoints in a listing.
func Checkpoints(files Listing) []string {
	return pathsOf(newCheckpointNames().checkpoints(files, nil))
}
