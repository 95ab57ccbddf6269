package worker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// giveAccess lets the program of an attempt ask this node in the name of its person. The token lies in a file and not in a variable, since many
// programs print their environment, and everybody reads their output.
func (w *Worker) giveAccess(attempt fsm.Token, dir string, env map[string]string) error {
	if w.o.AccessToken == nil {
		return nil
	}
	token, err := w.o.AccessToken(attempt)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, runs.TokenFile)
	if err := os.WriteFile(path, []byte(token+"\n"), 0o600); err != nil {
		return fmt.Errorf("write the experiment's token: %w", err)
	}
	env["CVLAB_SERVER_URL"], env["CVLAB_TOKEN_FILE"] = w.o.ServerURL, path
	return nil
}

// dropAccess removes the token of an attempt that has ended, which is worth nothing by then.
func (w *Worker) dropAccess(ctx context.Context, token fsm.Token, t *task) {
	err := os.Remove(filepath.Join(w.runDir(t.about.experiment, t.about.number), runs.TokenFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		w.log(ctx, token, "the file of its token stays", "error", err)
	}
}
