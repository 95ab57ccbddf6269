package signin

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// attemptPurpose is for what a node signs the token of an attempt.
const attemptPurpose = "token of an attempt"

// NewAttemptToken makes the token with which the program of an attempt acts for the person who submitted it. It is the attempt's name, signed
// by the node that runs it: all nodes can check it, nobody has to remember it, and it ends with the attempt.
func NewAttemptToken(node *mesh.Identity, attempt fsm.Token) (string, error) {
	signature, err := node.Sign(attemptPurpose, attempt.String())
	if err != nil {
		return "", fmt.Errorf("sign the token of attempt %s: %w", attempt, err)
	}
	return api.AttemptTokenPrefix + attempt.String() + "_" + base64.RawURLEncoding.EncodeToString(signature), nil
}

// readAttemptToken gives the attempt of a token and the node that has signed it.
func readAttemptToken(text string) (p handler.Running, err error) {
	name, encoded, _ := strings.Cut(strings.TrimPrefix(text, api.AttemptTokenPrefix), "_")
	signature, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return p, fmt.Errorf("decode attempt token: %w", err)
	}
	if p.Attempt, err = fsm.ParseToken(name); err != nil {
		return p, err
	}
	p.Node, err = mesh.SignedBy(attemptPurpose, name, signature)
	return p, err
}

// identifyAttempt finds out for whom the program of an attempt asks.
func (s *Handlers) identifyAttempt(r *http.Request, text string) handler.Caller {
	running, err := readAttemptToken(text)
	if err != nil {
		return handler.Caller{Refused: s.failed.add(AddressOf(r), message.New("api.token_unknown"))}
	}
	if err := s.WaitUntilFresh(r.Context()); err != nil {
		return handler.Caller{Refused: err}
	}
	state := s.Cluster.State()
	if _, _, epoch := state.View().Cluster(); epoch == running.Attempt.RecoveryEpoch && state.Index() < running.Attempt.Index {
		// The program was quicker than the news of its attempt. If that does not come, the answer below is right.
		_ = s.CatchUp(r.Context(), running.Attempt.Index)
	}
	c := s.ActsFor(running)
	if now, _ := s.Cluster.Freshness(); c.Access == nil && now == cluster.Stale {
		return handler.Caller{Refused: handler.NotReady(message.New("start.token"))}
	}
	return c
}
