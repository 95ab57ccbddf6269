package runaccess

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/spec"
)

// Secrets returns the current and retired secrets of a user's runs in a project, by
// fsm.Secret.ValueID. It omits those that this node cannot decrypt, with an error if one is
// current.
type Secrets func(user, project string) (map[string]string, error)

// Masks hide the secrets of one submission.
type Masks struct {
	// Credentials hides stored secrets, and the keys and passwords recognized in the submission.
	Credentials credential.Mask
	// All also hides every other --env value. Those are mostly ordinary words, such as a model
	// name, so they are not masked in file names, metric names and binary files.
	All credential.Mask
	// lost lists the retired secrets that this node cannot decrypt, as after a restore.
	lost []*fsm.Secret
}

// Limits of a MaskCache. The cache is cleared when it exceeds either.
const (
	maxCachedBytes       = 64 << 20
	maxCachedSubmissions = 10_000
)

// MaskCache builds masks and shares them among submissions with the same secrets. It is safe for
// concurrent use.
type MaskCache struct {
	secrets Secrets

	mu           sync.Mutex
	stored       secretsVersion
	bySubmission map[uint64]Masks
	byValues     map[[sha256.Size]byte]credential.Mask
	size         int
}

// secretsVersion changes whenever a secret is set, shared or removed, because log indexes only
// grow, and whenever a run moves to a project, whose secrets it gets in a retry.
type secretsVersion struct{ count, indexes, lastMove uint64 }

// NewMaskCache returns an empty cache. secrets may be nil if no secrets are stored.
func NewMaskCache(secrets Secrets) *MaskCache { return &MaskCache{secrets: secrets} }

// Of returns the masks of an experiment; v must be unrestricted. If a stored secret cannot be
// decrypted here, the masks lack it and the error wraps ErrSealed.
func (c *MaskCache) Of(v fsm.View, e *fsm.Experiment) (Masks, error) {
	stored := secretsVersion{lastMove: v.LastProjectMove()}
	for s := range v.SealedValues() {
		stored.count += uint64(len(s.Copies))
		stored.indexes += s.Index + s.Retired
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if m, ok := c.bySubmission[e.Batch]; ok && c.stored == stored {
		return m, nil
	}
	if c.byValues == nil || c.stored != stored || c.size > maxCachedBytes || len(c.bySubmission) >= maxCachedSubmissions {
		c.stored = stored
		c.size = 0
		c.bySubmission = map[uint64]Masks{}
		c.byValues = map[[sha256.Size]byte]credential.Mask{}
	}
	credentials, others, lost, err := c.values(v, e)
	m := Masks{Credentials: c.mask(credentials), All: c.mask(slices.Concat(credentials, others)), lost: lost}
	if err != nil {
		return m, fmt.Errorf("%w: %w", ErrSealed, err)
	}
	c.bySubmission[e.Batch] = m
	return m, nil
}

// values collects the secrets of an experiment and of the owner's earlier runs that it copies files
// from, directly or indirectly, because those files arrive unmasked.
func (c *MaskCache) values(v fsm.View, e *fsm.Experiment) (credentials, others []string, lost []*fsm.Secret, err error) {
	seen := map[uint64]bool{e.Batch: true}
	projects := map[string]bool{}
	for queue := []*fsm.Experiment{e}; len(queue) > 0; queue = queue[1:] {
		s := v.Spec(queue[0])
		keys, rest := spec.SecretValues(s)
		credentials, others = append(credentials, keys...), append(others, rest...)
		for _, project := range v.Batch(queue[0].Batch).Projects() {
			if c.secrets == nil || projects[project] {
				continue
			}
			projects[project] = true
			stored, failed := c.secrets(e.User, project)
			credentials = slices.AppendSeq(credentials, maps.Values(stored))
			if failed != nil {
				err = failed
			}
			for secret := range v.SealedValues() {
				if secret.Retired != 0 && secret.IsFor(e.User, project) && stored[secret.ValueID()] == "" {
					lost = append(lost, secret)
				}
			}
		}
		sources := []uint64{s.Like}
		if last := v.Continued(queue[0]); last != nil {
			sources = append(sources, last.Experiment)
		}
		for _, f := range s.Files {
			sources = append(sources, f.Experiment)
		}
		for _, id := range sources {
			if source := v.Experiment(id); source != nil && source.User == e.User && !seen[source.Batch] {
				seen[source.Batch] = true
				queue = append(queue, source)
			}
		}
	}
	return credentials, others, lost, err
}

func (c *MaskCache) mask(values []string) credential.Mask {
	values = slices.Compact(slices.Sorted(slices.Values(values)))
	key := sha256.Sum256(fmt.Appendf(nil, "%q", values))
	m, ok := c.byValues[key]
	if !ok {
		m = credential.NewMask(values)
		c.byValues[key] = m
		c.size += m.Size()
	}
	return m
}
