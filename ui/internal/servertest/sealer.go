package servertest

import "github.com/deveronica/cvlab/fsm"

// Sealer fakes the keys of the node with this ID.
type Sealer string

// Seal returns one copy, for the node.
func (s Sealer) Seal(fsm.SecretName, string, ...string) ([]fsm.SealedCopy, error) {
	return []fsm.SealedCopy{{Node: string(s), Data: []byte("sealed")}}, nil
}

// Value returns the same value for every secret.
func (Sealer) Value(fsm.SecretName) (string, error) { return "client-secret", nil }

// Masked returns no secrets.
func (Sealer) Masked(string, string) (map[string]string, error) { return nil, nil }
