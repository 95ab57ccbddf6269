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

// attemptPurpose is the purpose under which a node signs an attempt's token.
const attemptPurpose = "token of an attempt"

// NewAttemptToken creates the token with which an attempt's program acts on behalf of the
// submitting user. It is the attempt's name, signed by the node that runs it, so any node can
// verify it, nothing is stored, and it expires with the attempt.
func NewAttemptToken(node *mesh.Identity, attempt fsm.Token) (string, error) {
	signature, err := node.Sign(attemptPurpose, attempt.String())
	if err != nil {
		return "", fmt.Errorf("sign the token of attempt %s: %w", attempt, err)
	}
	return api.AttemptTokenPrefix + attempt.String() + "_" + base64.RawURLEncoding.EncodeToString(signature), nil
}

// readAttemptToken returns the attempt of a token and the node that signed it.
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

// identifyAttempt returns the caller on whose behalf an attempt's program acts.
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
		// The request arrived before its attempt was replicated. If the attempt never arrives, the
		// response below is correct.
		_ = s.CatchUp(r.Context(), running.Attempt.Index)
	}
	c := s.ActsFor(running)
	if now, _ := s.Cluster.Freshness(); c.Access == nil && now == cluster.Stale {
		return handler.Caller{Refused: handler.NotReady(message.New("start.token"))}
	}
	return c
}
