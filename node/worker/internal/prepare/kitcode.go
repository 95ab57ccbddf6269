package prepare

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
)

const (
	// gitTime bounds each question to git: a checkout on a hanging network disk must not hold up a start for long.
	gitTime = 3 * time.Second
	// readWhole is how much of new files is read to tell checkouts apart. Of what does not fit into it, the size counts: a
	// checkout may have a forgotten data set in it, and this is done each minute.
	readWhole = 8 << 20
)

// Code names the code of the checkout, as fsm.Node.KitCode: its commit, and a digest of what differs from it, so that
// equally changed checkouts are equal. It is empty without a checkout that git can read as that account.
func (k Kit) Code(ctx context.Context, as *account.Person) string {
	if k.Dir == "" {
		return ""
	}
	commit, err := k.git(ctx, as, "rev-parse", "--verify", "HEAD")
	if err != nil {
		return ""
	}
	name := strings.TrimSpace(string(commit))
	changed, err := k.git(ctx, as, "diff", "--no-ext-diff", "--no-textconv", "--binary", "HEAD", "--", ".")
	if err != nil {
		return name + "+unknown"
	}
	added, err := k.git(ctx, as, "ls-files", "-z", "--others", "--exclude-standard", "--", ".")
	if err != nil {
		return name + "+unknown"
	}
	if len(changed)+len(added) == 0 {
		return name
	}
	sum := sha256.New()
	sum.Write(changed)
	err = as.Rights().Do(func() {
		left := int64(readWhole)
		for path := range strings.SplitSeq(strings.TrimSuffix(string(added), "\x00"), "\x00") {
			left = k.sumNew(sum, path, left)
		}
	})
	if err != nil {
		return name + "+unknown"
	}
	return name + "+" + hex.EncodeToString(sum.Sum(nil))[:8]
}

// sumNew adds a file that git does not know yet, and gives how much may still be read.
func (k Kit) sumNew(to io.Writer, path string, left int64) int64 {
	io.WriteString(to, path+"\x00") // a hash takes everything
	full := filepath.Join(k.Dir, path)
	info, err := os.Lstat(full)
	if err != nil || !info.Mode().IsRegular() {
		return left
	}
	if info.Size() > left {
		fmt.Fprint(to, info.Size())
		return left
	}
	if data, err := os.ReadFile(full); err == nil {
		to.Write(data)
	}
	return left - info.Size()
}

// git asks about the checkout without writing into it. The checkout may belong to somebody else than the account, which
// runs its code anyway.
func (k Kit) git(ctx context.Context, as *account.Person, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, gitTime)
	defer cancel()
	cmd := exec.CommandContext(ctx, "git", append([]string{"-C", k.Dir, "-c", "safe.directory=*", "-c", "core.fsmonitor=false"}, args...)...)
	cmd.Env = os.Environ()
	if as != nil { // the daemon's other variables may be secrets
		cmd.Env, cmd.Dir = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + as.Home}, "/"
	}
	cmd.Env = append(cmd.Env, "GIT_OPTIONAL_LOCKS=0", "LC_ALL=C")
	cmd.WaitDelay = time.Second
	var out bytes.Buffer
	cmd.Stdout = &out
	if err := as.Rights().Run(cmd); err != nil {
		return nil, errors.Join(err, ctx.Err())
	}
	return out.Bytes(), nil
}

// KitCode names the code of the machine's kit; see Kit.Code.
func (p *Preparer) KitCode(ctx context.Context) string { return p.cfg.Kit.Code(ctx, p.kitAccount(ctx)) }

// kitCodeOf is Kit.Code for an attempt that another daemon has prepared.
func (p *Preparer) kitCodeOf(ctx context.Context, token fsm.Token) string {
	if a, s := p.Replica.SpecOf(token); a == nil || !s.UsesMachineKit() {
		return ""
	}
	return p.KitCode(ctx)
}
