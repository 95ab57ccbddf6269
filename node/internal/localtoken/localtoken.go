// Package localtoken manages the token with which local commands authenticate to their node.
package localtoken

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os/user"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/datadir"
)

// Granter keep the token by which programs of this machine's own account reach their node: whoever can read DATA is
// trusted, nobody else. The token is made before the node is in any cluster and is granted by a command afterwards.
type Granter struct {
	Member proposer
	Own    fsm.Access
}

// proposer is the cluster member as credentials needs it.
type proposer interface {
	ID() string
	State() *fsm.State
	Propose(ctx context.Context, e fsm.Entry) (fsm.Result, error)
}

// Load reads DATA/token or makes it.
func Load(dataDir string, logger *slog.Logger) (string, error) {
	token, err := datadir.ReadToken(dataDir)
	if err == nil && wholeToken().MatchString(token) {
		return token, nil
	}
	if err == nil && token != "" {
		// Nobody could sign in with it, and it is worth nothing but to the programs of this machine.
		logger.Warn("the local access token is damaged; creating a new one", "path", filepath.Join(dataDir, "token"))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	token = "cvu_" + rand.Text() + rand.Text()
	return token, atomicfile.Write(filepath.Join(dataDir, "token"), []byte(token+"\n"), 0o600)
}

// wholeToken is the form of what Load makes.
var wholeToken = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^cvu_[A-Z2-7]{52}$`) })

// Run grants the token, and grants it again should somebody revoke it; to lock this machine out, remove the node.
func (c *Granter) Run(ctx context.Context) error {
	for {
		changed := c.Member.State().Changed()
		if err := c.grant(ctx); err == nil {
			_ = chans.Wait(ctx, changed) // the loop checks ctx
		}
		// A busy queue changes all the time, and one look a second is enough for tokens.
		if err := backoff.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

func (c *Granter) grant(ctx context.Context) error {
	v := c.Member.State().View()
	if n := v.Node(c.Member.ID()); n == nil || n.Removed {
		return errors.New("not a member")
	}
	old := v.AccessByID(c.Own.ID)
	if old != nil && string(old.Secret) == string(c.Own.Secret) {
		return nil
	}
	if old != nil {
		if _, err := c.Member.Propose(ctx, c.entry(&fsm.Revoke{ID: c.Own.ID})); err != nil {
			return fmt.Errorf("replace the local access token: %w", err)
		}
	}
	r, err := c.Member.Propose(ctx, c.entry(&fsm.Grant{Access: c.Own}))
	if err == nil && r.Refused() {
		err = errors.New(r.Message.String())
	}
	if err != nil {
		return fmt.Errorf("grant the local access token: %w", err)
	}
	return nil
}

// Access is what the state holds of the token of a node's own machine.
func Access(nodeID, token string) fsm.Access {
	secret := sha256.Sum256([]byte(token))
	return fsm.Access{ID: fsm.LocalTokenID(nodeID), Kind: fsm.AccessUser, User: Account(), Role: fsm.Admin, Secret: secret[:]}
}

func (c *Granter) entry(command fsm.Command) fsm.Entry {
	return fsm.Entry{By: c.Member.ID(), At: time.Now().UTC(), Command: command}
}

// Account is the name under which this machine's own programs act.
func Account() string {
	if u, err := user.Current(); err == nil && u.Username != "" {
		return u.Username
	}
	return "admin"
}
