// Package vault encrypts secrets for each machine of the cluster, and decrypts them on this one.
package vault

import (
	"context"
	"crypto/hpke"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/channel"
	"github.com/deveronica/cvlab/fsm/message"
)

// Vault seals secrets for the cluster's machines, and opens those that were sealed for this one.
// The state contains only ciphertexts. The vault's key is derived from the node's identity, which
// never leaves the machine.
type Vault struct {
	Key    hpke.PrivateKey
	Self   string
	State  *fsm.State
	Commit func(ctx context.Context, e fsm.Entry) (fsm.Result, error)
	// Announce sends this machine's description, including its public key, to the cluster.
	Announce func(ctx context.Context) error
	Logger   *slog.Logger
}

// SealKey derives the private key for secrets from the identity of a node.
func SealKey(id *mesh.Identity) (hpke.PrivateKey, error) {
	seed, err := id.Derive("cvlab secrets")
	if err != nil {
		return nil, err
	}
	key, err := hpke.MLKEM768X25519().DeriveKeyPair(seed)
	if err != nil {
		return nil, fmt.Errorf("derive the key for secrets: %w", err)
	}
	return key, nil
}

// about binds a ciphertext to its secret, so that it cannot be decrypted under another name.
func about(n fsm.SecretName) []byte {
	return fmt.Appendf(nil, "cvlab secret\x00%s\x00%s\x00%s", n.User, n.Project, n.Name)
}

// Seal encrypts a value for every machine that has published a key. If only is not empty, it is
// limited to those machines.
func (v *Vault) Seal(name fsm.SecretName, value string, only ...string) ([]fsm.SealedCopy, error) {
	var copies []fsm.SealedCopy
	for n := range v.State.View().Nodes() {
		if n.Removed || len(n.SealKey) == 0 || (len(only) > 0 && !slices.Contains(only, n.ID)) {
			continue
		}
		public, err := hpke.MLKEM768X25519().NewPublicKey(n.SealKey)
		if err != nil {
			return nil, fmt.Errorf("seal the secret %s for %s: %w", name.Name, n.Name, err)
		}
		data, err := hpke.Seal(public, hpke.HKDFSHA256(), hpke.AES256GCM(), about(name), []byte(value))
		if err != nil {
			return nil, fmt.Errorf("seal the secret %s for %s: %w", name.Name, n.Name, err)
		}
		copies = append(copies, fsm.SealedCopy{Node: n.ID, Data: data})
	}
	return copies, nil
}

// errSealed means that this machine has no copy of a secret that it can decrypt.
var errSealed = errors.New("this machine cannot decrypt the secret")

// Open decrypts this machine's copy of a secret.
func (v *Vault) Open(s *fsm.Secret) (string, error) {
	for _, c := range s.Copies {
		if c.Node != v.Self {
			continue
		}
		value, err := hpke.Open(v.Key, hpke.HKDFSHA256(), hpke.AES256GCM(), about(s.SecretName), c.Data)
		if err == nil {
			return string(value), nil
		}
	}
	return "", errSealed
}

// Value returns the value of a secret, or "" if it does not exist.
func (v *Vault) Value(name fsm.SecretName) (string, error) {
	s := v.State.View().Secret(name)
	if s == nil {
		return "", nil
	}
	return v.Open(s)
}

// Values returns the secrets for a user's run in a project, as environment variables. The user's
// secrets override the project's. The error names a secret that this machine cannot open; the
// others are still returned.
func (v *Vault) Values(user, project string) (map[string]string, error) {
	return v.openAll(v.State.View().Secrets(), user, project, func(s *fsm.Secret) string { return s.Name })
}

// Masked implements runaccess.Secrets.
func (v *Vault) Masked(user, project string) (map[string]string, error) {
	return v.openAll(v.State.View().SealedValues(), user, project, (*fsm.Secret).ValueID)
}

// openAll opens those of some secrets that are for a user's runs in a project.
func (v *Vault) openAll(all iter.Seq[*fsm.Secret], user, project string, key func(*fsm.Secret) string) (values map[string]string, failed error) {
	values = map[string]string{}
	for s := range all { // project secrets come first
		if !s.IsFor(user, project) {
			continue
		}
		if value, err := v.Open(s); err == nil {
			values[key(s)] = value
		} else if s.Retired == 0 {
			failed = message.Err("job.secret_not_here", "secret", s.Name)
		}
	}
	return values, failed
}

// Run shares secrets with machines that have no copy, such as new ones, and seals values stored in
// clear text by earlier releases, until ctx is done. Every machine that is able to does this; after
// the first, the others find nothing to do.
func (v *Vault) Run(ctx context.Context) error {
	for {
		changed := v.State.Changed()
		if err := errors.Join(v.share(ctx), v.sealMailPassword(ctx)); err != nil && ctx.Err() == nil {
			v.Logger.DebugContext(ctx, "could not share secrets; retrying", "error", err)
			if err := backoff.Sleep(ctx, 5*time.Second); err != nil {
				return err
			}
			continue
		}
		if err := chans.Wait(ctx, changed); err != nil {
			return err
		}
		if err := backoff.Sleep(ctx, time.Second); err != nil { // batch many entries into one pass
			return err
		}
	}
}

func (v *Vault) share(ctx context.Context) error {
	view := v.State.View()
	if self := view.Node(v.Self); self != nil && len(self.SealKey) == 0 {
		// It was registered under a state version without secrets.
		if err := v.Announce(ctx); err != nil {
			return err
		}
	}
	for s := range view.SealedValues() {
		var lacking []string
		for n := range view.Nodes() {
			if !n.Removed && len(n.SealKey) > 0 && !s.SealedFor(n.ID) {
				lacking = append(lacking, n.ID)
			}
		}
		if len(lacking) == 0 {
			continue
		}
		value, err := v.Open(s)
		if errors.Is(err, errSealed) {
			continue // leave it to a machine that can open it, if any
		}
		copies, err := v.Seal(s.SecretName, value, lacking...)
		if err != nil {
			return err
		}
		if _, err := v.Commit(ctx, fsm.Entry{By: v.Self, Command: &fsm.ShareSecret{Secret: s.SecretName, Index: s.Index, Copies: copies}}); err != nil {
			return err
		}
	}
	return nil
}

// sealMailPassword seals a mail password that the state holds in clear text.
func (v *Vault) sealMailPassword(ctx context.Context) error {
	view := v.State.View()
	d := view.Delivery()
	server, password := channel.CutPassword(d.MailServer)
	if password == "" {
		return nil
	}
	if self := view.Node(v.Self); self == nil || len(self.SealKey) == 0 {
		return nil // right after a restore, only former machines would get a copy
	}
	copies, err := v.Seal(fsm.MailPassword(), password)
	if err != nil {
		return err
	}
	_, err = v.Commit(ctx, fsm.Entry{By: v.Self, Command: &fsm.SealMailPassword{Index: d.MailIndex, Server: server, Copies: copies}})
	return err
}
