package submit

import (
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// AskAbove is the number of experiments in one submission above which confirmation is requested.
const AskAbove = 50

// confirm rejects a submission that is large or has doubts, if a user is there to confirm it. The
// error has all warnings so far, so that one correction can address them.
func confirm(r *http.Request, made *fsm.Spec, warnings []api.Problem) error {
	unremarkable := made.Count() <= AskAbove && len(doubts(warnings)) == 0
	if unremarkable || r.Header.Get(api.HeaderAsk) != api.AskAll {
		return nil
	}
	question := api.NewError(api.StatusAsk, message.New("api.many_experiments", "count", made.Count()))
	question.Problems = warnings
	return question
}

// doubts returns the warnings which mean that the runs would not get the values that the user
// wants.
func doubts(warnings []api.Problem) (found []api.Problem) {
	for _, w := range warnings {
		switch spec.CauseOf(w.Codes["message"]) {
		case spec.CauseSweptUnused, spec.CauseTakenAsText:
			found = append(found, w)
		}
	}
	return found
}
