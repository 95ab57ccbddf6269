package fsm

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Secret is a value that runs get as a variable: all of a person's, or all of a project's. The state has it only as ciphertext, sealed for each
// machine by itself, so that none needs a key of another.
type Secret struct {
	SecretName
	Copies []SealedCopy `json:"copies"`
	By     string       `json:"by"`
	At     time.Time    `json:"at"`
	// Index is that of the entry that gave the value.
	Index uint64 `json:"index"`
}

// SealedFor says whether a machine has a copy.
func (s *Secret) SealedFor(node string) bool {
	return slices.ContainsFunc(s.Copies, func(c SealedCopy) bool { return c.Node == node })
}

// SecretName is how a secret is found. Either User or Project is set, or neither for one of the cluster's own, which no run gets.
type SecretName struct {
	User    string `json:"user,omitempty"`
	Project string `json:"project,omitempty"`
	Name    string `json:"name"`
}

func (n SecretName) compare(o SecretName) int {
	return cmp.Or(strings.Compare(n.User, o.User), strings.Compare(n.Project, o.Project), strings.Compare(n.Name, o.Name))
}

// SealedCopy is a value that one machine can open.
type SealedCopy struct {
	Node string `json:"node"`
	Data []byte `json:"data"`
}

// Limits of secrets. 64 copies of the longest fit into one entry.
const (
	MaxSecret       = 16 << 10 // bytes of a value
	maxSecrets      = 200      // of a person, or of a project
	maxSealedCopies = 200
	maxSealed       = MaxSecret + 2<<10
)

// versionOfSecrets is from when on the state keeps secrets.
const versionOfSecrets = 5

// SetSecret gives a secret its value. Only who gave the old one, its owner or an administrator changes it: the API sees to that.
type SetSecret struct {
	Secret SecretName   `json:"secret"`
	Copies []SealedCopy `json:"copies"`
}

// Kind implements Command.
func (*SetSecret) Kind() string { return "secret" }

func (*SetSecret) since() int { return versionOfSecrets }

func (c *SetSecret) apply(t *tx) Result {
	own := c.Secret == ClientSecret() && t.meta.version() >= VersionOfProviders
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
	t.put(&Secret{SecretName: c.Secret, Copies: copies, By: t.by, At: t.now, Index: t.index})
	return ok()
}

// ShareSecret adds copies for machines that have none, such as new ones. Index names the value that was sealed: a later one is not mixed with it.
type ShareSecret struct {
	Secret SecretName   `json:"secret"`
	Index  uint64       `json:"index"`
	Copies []SealedCopy `json:"copies"`
}

// Kind implements Command.
func (*ShareSecret) Kind() string { return "share-secret" }

func (*ShareSecret) since() int { return versionOfSecrets }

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

// copiesForMembers leaves out what nobody may open any more, and sorts the rest.
func (t *tx) copiesForMembers(copies []SealedCopy) []SealedCopy {
	copies = slices.DeleteFunc(slices.Clone(copies), func(c SealedCopy) bool {
		n := t.view().Node(c.Node)
		return n == nil || n.Removed || len(c.Data) == 0 || len(c.Data) > maxSealed
	})
	slices.SortStableFunc(copies, func(a, b SealedCopy) int { return strings.Compare(a.Node, b.Node) })
	copies = slices.CompactFunc(copies, func(a, b SealedCopy) bool { return a.Node == b.Node })
	return copies[:min(len(copies), maxSealedCopies)]
}

// RemoveSecret forgets a secret.
type RemoveSecret struct {
	Secret SecretName `json:"secret"`
}

// Kind implements Command.
func (*RemoveSecret) Kind() string { return "remove-secret" }

func (*RemoveSecret) since() int { return versionOfSecrets }

func (c *RemoveSecret) apply(t *tx) Result {
	old := t.view().Secret(c.Secret)
	if old == nil {
		return refuse(NotFound, message.New("state.secret_not_found", "secret", c.Secret.Name))
	}
	t.drop(old)
	return ok()
}

// dropSecretsOf forgets what a person had who is taken out of the lab: another one of that name must not get it.
func (t *tx) dropSecretsOf(user string) {
	for _, s := range slices.Collect(t.view().SecretsOf(user, "")) {
		t.drop(s)
	}
}

// dropCopiesFor forgets what was sealed for a machine.
func (t *tx) dropCopiesFor(node string) {
	for _, old := range slices.Collect(t.view().Secrets()) {
		if i := slices.IndexFunc(old.Copies, func(c SealedCopy) bool { return c.Node == node }); i >= 0 {
			s := *old
			s.Copies = slices.Delete(slices.Clone(old.Copies), i, i+1)
			t.put(&s)
		}
	}
}

// Secret gives a secret, nil if there is none of that name.
func (v View) Secret(n SecretName) *Secret { return v.sealed.get(n) }

// Secrets walks all secrets.
func (v View) Secrets() iter.Seq[*Secret] { return values(v.sealed.all()) }

// SecretsOf walks those of a person, or of a project.
func (v View) SecretsOf(user, project string) iter.Seq[*Secret] {
	return func(yield func(*Secret) bool) {
		for s := range v.Secrets() {
			if s.User == user && s.Project == project && !yield(s) {
				return
			}
		}
	}
}
