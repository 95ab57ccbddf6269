package cli

import (
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/ui/api"
)

// UnderKey submits with an idempotency key, which it generates if *key is empty. If the outcome is
// unknown, the error explains how to retry.
func UnderKey(key *string, submit func() (api.Added, error)) (api.Added, error) {
	if *key == "" {
		*key = rand.Text()
	}
	added, err := submit()
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.OutcomeUnknown() {
		return added, &exitcode.Error{Code: exitcode.Unknown, Err: fmt.Errorf("%w\nTo retry safely, repeat the command with --key %s", err, *key)}
	}
	return added, err
}
