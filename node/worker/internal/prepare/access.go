package prepare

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
func (p *Preparer) giveAccess(attempt fsm.Token, dir string, env map[string]string) error {
	if p.cfg.AccessToken == nil {
		return nil
	}
	token, err := p.cfg.AccessToken(attempt)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, runs.TokenFile)
	if err := os.WriteFile(path, []byte(token+"\n"), 0o600); err != nil {
		return fmt.Errorf("write the experiment's token: %w", err)
	}
	env["CVLAB_SERVER_URL"], env["CVLAB_TOKEN_FILE"] = p.cfg.ServerURL, path
	return nil
}

// dropAccess removes the token of an attempt that has ended, which is worth nothing by then.
func (p *Preparer) dropAccess(ctx context.Context, token fsm.Token, dir string) {
	err := os.Remove(filepath.Join(dir, runs.TokenFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.logger.InfoContext(ctx, "failed to remove the token file", "token", token.String(), "error", err)
	}
}
