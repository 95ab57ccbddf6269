package supervisor

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// MarkVariable is the variable with the mark, for whoever starts processes of a job that do not inherit its environment.
const MarkVariable = markVar

// Mark is put into the environment of every process of the job. It is made from the nonce but does not give it away, so
// that what a lost supervisor left behind can be told from everything else on the machine.
func Mark(nonce string) string {
	sum := sha256.Sum256([]byte("cvlab mark " + nonce))
	return hex.EncodeToString(sum[:12])
}

// hasEnv says whether the process was started with this KEY=VALUE. False if that cannot be read.
func hasEnv(pid int, entry string) bool { return slices.Contains(proc.Of(pid).Environ(), entry) }
