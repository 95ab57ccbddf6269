package worker

import (
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
)

// Interrupted returns the attempts that an earlier boot left behind, and whose end a worker reports
// after it has published their last checkpoint.
func Interrupted(found []executor.Found, boot string) []fsm.Token {
	var tokens []fsm.Token
	for _, f := range found {
		token, err := fsm.ParseToken(f.Token)
		if err == nil && f.BootID != boot && (f.State == executor.Ended || f.State == executor.Lost) {
			tokens = append(tokens, token)
		}
	}
	return tokens
}
