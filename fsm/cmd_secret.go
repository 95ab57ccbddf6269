package fsm

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Secret is a value that all runs of a user or project get as an environment variable. The state
// stores it only as ciphertext, sealed separately for each machine, so that no machine needs
// another's key.
type Secret struct {
	SecretName
	Copies []SealedCopy `json:"copies"`
	By     string       `json:"by"`
	At     time.Time    `json:"at"`
	// Index is the log index of the entry that set the value.
	Index uint64 `json:"index"`
}

// SealedFor reports whether a machine has a copy.
func (s *Secret) SealedFor(node string) bool {
	return slices.ContainsFunc(s.Copies, func(c SealedCopy) bool { return c.Node == node })
}

// IsFor reports whether it belongs to a user or to a project.
func (s *Secret) IsFor(user, project string) bool {
	return (s.User != "" && s.User == user) || (s.Project != "" && s.Project == project)
}

// ValueID identifies the value, also after it is retired.
func (s *Secret) ValueID() string { return s.Name + "@" + strconv.FormatUint(s.Index, 10) }

// SecretName identifies a secret. Either User or Project is set, or neither for a cluster secret,
// which no run receives.
type SecretName struct {
	User    string `json:"user,omitempty"`
	Project string `json:"project,omitempty"`
	Name    string `json:"name"`
	// Retired is the log index at which the value was removed or replaced, or 0. No run receives a
	// retired value; it is kept to mask what earlier runs wrote.
	Retired uint64 `json:"retired,omitempty" since:"19"`
}

func (n SecretName) compare(o SecretName) int {
	return cmp.Or(cmp.Compare(n.Retired, o.Retired), strings.Compare(n.User, o.User), strings.Compare(n.Project, o.Project), strings.Compare(n.Name, o.Name))
}

// SealedCopy is a value encrypted for one machine.
type SealedCopy struct {
	Node string `json:"node"`
	Data []byte `json:"data"`
}

// Limits on secrets. 64 copies of the longest value fit into one entry.
const (
	MaxSecret       = 16 << 10 // bytes per value
	maxSecrets      = 200      // per user or project
	maxRetired      = 400      // per user or project
	maxSealedCopies = 200
	maxSealed       = MaxSecret + 2<<10
)

// SetSecret sets a secret's value. The API ensures that only the user who set the old value, the
// secret's owner or an administrator can change it.
type SetSecret struct {
	Secret SecretName   `json:"secret"`
	Copies []SealedCopy `json:"copies"`
}

// Kind implements Command.
func (*SetSecret) Kind() string { return "secret" }

func (c *SetSecret) apply(t *tx) Result {
	own := c.Secret == ClientSecret() && t.meta.version() >= Version6
	if !own && (c.Secret.Name == "" || (c.Secret.User == "") == (c.Secret.Project == "")) {
		return refuse(Invalid, message.New("state.secret_without_owner"))
	}
	copies := t.copiesForMembers(c.Copies)
	if len(copies) == 0 {
		return refuse(Conflict, message.New("state.secret_unsealed"))
	}
	count := 0
	for range t.view().SecretsOf(c.Secret.User, c.Secret.Project) {
		count++
	}
	if count >= maxSecrets && t.view().Secret(c.Secret) == nil {
		return refuse(Invalid, message.New("state.too_many_secrets", "limit", maxSecrets))
	}
	if old := t.view().Secret(c.Secret); old != nil {
		t.retireSecret(old)
	}
	t.put(&Secret{SecretName: c.Secret, Copies: copies, By: t.by, At: t.now, Index: t.index})
	return ok()
}

// ShareSecret adds copies for machines that have none, such as new ones. Index identifies the
// sealed value, so that its copies are never mixed with those of a later value.
type ShareSecret struct {
	Secret SecretName   `json:"secret"`
	Index  uint64       `json:"index"`
	Copies []SealedCopy `json:"copies"`
}

// Kind implements Command.
func (*ShareSecret) Kind() string { return "share-secret" }

func (c *ShareSecret) apply(t *tx) Result {
	old := t.view().Secret(c.Secret)
	if old == nil || old.Index != c.Index {
		return refuse(Conflict, message.New("state.secret_changed", "secret", c.Secret.Name))
	}
	s := *old
	s.Copies = slices.DeleteFunc(slices.Clone(old.Copies), func(x SealedCopy) bool {
		return slices.ContainsFunc(c.Copies, func(y SealedCopy) bool { return x.Node == y.Node })
	})
	s.Copies = t.copiesForMembers(append(s.Copies, c.Copies...))
	t.put(&s)
	return ok()
}

// copiesForMembers drops the copies that no current member can open, and sorts the rest.
func (t *tx) copiesForMembers(copies []SealedCopy) []SealedCopy {
	copies = slices.DeleteFunc(slices.Clone(copies), func(c SealedCopy) bool {
		n := t.view().Node(c.Node)
		return n == nil || n.Removed || len(c.Data) == 0 || len(c.Data) > maxSealed
	})
	slices.SortStableFunc(copies, func(a, b SealedCopy) int { return strings.Compare(a.Node, b.Node) })
	copies = slices.CompactFunc(copies, func(a, b SealedCopy) bool { return a.Node == b.Node })
	return copies[:min(len(copies), maxSealedCopies)]
}

// RemoveSecret deletes a secret.
type RemoveSecret struct {
	Secret SecretName `json:"secret"`
}

// Kind implements Command.
func (*RemoveSecret) Kind() string { return "remove-secret" }

func (c *RemoveSecret) apply(t *tx) Result {
	old := t.view().Secret(c.Secret)
	if old == nil {
		return refuse(NotFound, message.New("state.secret_not_found", "secret", c.Secret.Name))
	}
	t.drop(old)
	t.retireSecret(old)
	return ok()
}

// retireSecret keeps a value that is being removed or replaced, if runs can have received it.
func (t *tx) retireSecret(old *Secret) {
	if t.meta.version() < Version19 || old.User+old.Project == "" {
		return
	}
	var earlier []*Secret
	for s := range t.view().SealedValues() {
		if s.Retired != 0 && s.User == old.User && s.Project == old.Project {
			earlier = append(earlier, s)
		}
	}
	if len(earlier) >= maxRetired {
		t.drop(earlier[0])
	}
	retired := *old
	retired.Retired = t.index
	t.put(&retired)
}

// dropSecretsOf deletes the secrets of a removed user, so that a later user with the same name does
// not get them.
func (t *tx) dropSecretsOf(user string) {
	for _, s := range slices.Collect(t.view().SecretsOf(user, "")) {
		t.drop(s)
		t.retireSecret(s)
	}
}

// dropCopiesFor deletes the copies that were sealed for a machine.
func (t *tx) dropCopiesFor(node string) {
	for _, old := range slices.Collect(t.view().SealedValues()) {
		if i := slices.IndexFunc(old.Copies, func(c SealedCopy) bool { return c.Node == node }); i >= 0 {
			s := *old
			s.Copies = slices.Delete(slices.Clone(old.Copies), i, i+1)
			t.put(&s)
		}
	}
}

// Secret returns the named secret, or nil if there is none.
func (v View) Secret(n SecretName) *Secret { return v.sealed.get(n) }

// SealedValues iterates over the current secrets, and then over the retired ones, oldest first.
func (v View) SealedValues() iter.Seq[*Secret] { return values(v.sealed.all()) }

// Secrets iterates over the current secrets.
func (v View) Secrets() iter.Seq[*Secret] {
	return func(yield func(*Secret) bool) {
		for s := range v.SealedValues() {
			if s.Retired != 0 || !yield(s) {
				return
			}
		}
	}
}

// SecretsOf iterates over the secrets of a user or project.
func (v View) SecretsOf(user, project string) iter.Seq[*Secret] {
	return func(yield func(*Secret) bool) {
		for s := range v.Secrets() {
			if s.User == user && s.Project == project && !yield(s) {
				return
			}
		}
	}
}
