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
	// Credentials hides stored secrets, the keys and passwords recognized in the submission, and
	// those of its shipped credential files and configs.
	Credentials credential.Mask
	// All also hides keys of known forms, and every other --env value. Those values are mostly
	// ordinary words, such as a model name, so they are not masked in file names, metric names and
	// binary files.
	All credential.Mask

	known  credential.Mask // All without the forms
	values []string        // of Credentials
	// lost lists the retired secrets that this node cannot decrypt, as after a restore.
	lost []*fsm.Secret
}

// Limits of a maskCache. The cache is cleared when it exceeds either.
const (
	maxCachedBytes       = 64 << 20
	maxCachedSubmissions = 10_000
)

// maskCache builds masks and shares them among submissions with the same secrets. It is safe for
// concurrent use.
type maskCache struct {
	secrets Secrets
	shipped *shippedCache

	mu           sync.Mutex
	stored       secretsVersion
	bySubmission map[maskKey]Masks
	byValues     map[[sha256.Size]byte]credential.Mask
	size         int
}

type maskKey struct {
	batch    uint64
	withCode bool
}

// secretsVersion changes whenever a secret is set, shared or removed, because log indexes only
// grow, and whenever a run moves to a project, whose secrets it gets in a retry.
type secretsVersion struct{ count, indexes, lastMove uint64 }

// of returns the masks of an experiment; v must be unrestricted. Unless withCode is set, they lack
// the secrets of its shipped code. If they lack another one, the error wraps ErrSealed or ErrNoCode.
func (c *maskCache) of(v fsm.View, e *fsm.Experiment, withCode bool) (Masks, error) {
	stored := secretsVersion{lastMove: v.LastProjectMove()}
	for s := range v.SealedValues() {
		stored.count += uint64(len(s.Copies))
		stored.indexes += s.Index + s.Retired
	}
	key := maskKey{e.Batch, withCode}
	c.mu.Lock()
	if c.stored != stored || c.size > maxCachedBytes || len(c.bySubmission) >= maxCachedSubmissions {
		c.stored = stored
		c.size = 0
		c.bySubmission = map[maskKey]Masks{}
		c.byValues = map[[sha256.Size]byte]credential.Mask{}
	}
	m, ok := c.bySubmission[key]
	c.mu.Unlock()
	if ok {
		return m, nil
	}
	credentials, others, lost, err := c.values(v, e, withCode) // it may fetch code from another machine
	m = Masks{Credentials: c.mask(credentials), known: c.mask(slices.Concat(credentials, others)), values: credentials, lost: lost}
	m.All = m.known.WithKeys()
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && c.stored == stored && e.FilesDeleted == nil { // else its code may be missing
		c.bySubmission[key] = m
	}
	return m, err
}

// values collects the secrets of an experiment and of its own sources.
func (c *maskCache) values(v fsm.View, e *fsm.Experiment, withCode bool) (credentials, others []string, lost []*fsm.Secret, err error) {
	projects := map[string]bool{}
	for _, e := range withOwnSources(v, e) {
		s := v.Spec(e)
		keys, rest := spec.SecretValues(s)
		credentials, others = append(credentials, keys...), append(others, rest...)
		// Its user never got the secrets of borrowed code, and could guess them by what is masked.
		if withCode && !s.BorrowedCode {
			if code, failed := c.shipped.ofRun(v, e); failed != nil {
				err = failed
			} else {
				credentials = append(credentials, code.secrets...)
			}
		}
		for _, project := range v.Batch(e.Batch).Projects() {
			if c.secrets == nil || projects[project] {
				continue
			}
			projects[project] = true
			stored, failed := c.secrets(e.User, project)
			credentials = slices.AppendSeq(credentials, maps.Values(stored))
			if failed != nil {
				err = fmt.Errorf("%w: %w", ErrSealed, failed)
			}
			for secret := range v.SealedValues() {
				if secret.Retired != 0 && secret.IsFor(e.User, project) && stored[secret.ValueID()] == "" {
					lost = append(lost, secret)
				}
			}
		}
	}
	return credentials, others, lost, err
}

func (c *maskCache) mask(values []string) credential.Mask {
	values = slices.Compact(slices.Sorted(slices.Values(values)))
	key := sha256.Sum256(fmt.Appendf(nil, "%q", values))
	c.mu.Lock()
	defer c.mu.Unlock()
	m, ok := c.byValues[key]
	if !ok {
		m = credential.NewMask(values)
		c.byValues[key] = m
		c.size += m.Size()
	}
	return m
}
