package submit

import (
	"context"
	"errors"
	"fmt"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

const yesUsage = "submit without confirmation, even if the sweep is large or looks like a mistake"

// submitConfirmed submits r with send, which must read r on each call. A submission that cannot
// start needs a confirmation. On a terminal, so does one that is large or looks like a mistake.
func (p *report) submitConfirmed(ctx context.Context, f *submitFlags, r *api.AddRequest, send func() (api.Added, error)) (api.Added, error) {
	r.Followed = f.follow
	p.followed = f.follow
	switch {
	case f.yes:
	case term.IsTerminal(p.ios.Stdin):
		r.Ask = api.AskAll
	default:
		r.Ask = api.AskMistakes
	}
	added, err := p.submit(&r.Key, send)
	question, ok := errors.AsType[*api.Error](err)
	if !ok || question.Status != api.StatusAsk {
		return added, err
	}
	if err := p.confirm(ctx, question); err != nil {
		return added, err
	}
	r.Ask = ""
	return p.submit(&r.Key, send)
}

// confirm asks the server's question, and returns an error unless the user agrees.
func (p *report) confirm(ctx context.Context, question *api.Error) error {
	if !term.IsTerminal(p.ios.Stdin) {
		return fmt.Errorf("%w\nNothing was submitted. To submit anyway, pass --yes", question)
	}
	p.warn(question.Problems)
	text := question.Codes.Of("detail", question.Detail).In(message.English)
	if question.Hint != "" {
		text += "\n" + question.Hint
	}
	yes, err := p.ios.Confirm(ctx, term.PlainLines(text)+"\nSubmit anyway?")
	if err != nil || yes {
		return err
	}
	return &exitcode.Error{Code: exitcode.Failed, Err: errors.New("nothing was submitted")}
}
