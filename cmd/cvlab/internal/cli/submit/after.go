package submit

import (
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// hintFiles says that --after only waits. Every run has its own directory, so a command that expects
// the other run's files would fail after the wait.
func hintFiles(ios *term.IO, request api.AddRequest) {
	if len(request.After) == 1 && len(request.Files) == 0 && request.Config == "" {
		ios.Hint("--after copies no files. To start with the best checkpoint of that run, add: --file model.pt=%d:best", request.After[0])
	}
}
