package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// roster provides the views of the membership list that components need.
type roster struct{ member *cluster.Member }

// away reports whether a node is known to be unreachable or is not a registered member.
func (r roster) away(node string) bool {
	for _, m := range r.member.Members() {
		if m.ID == node && m.Registered {
			return m.Alive == cluster.Dead
		}
	}
	return true
}

// members returns the other members of the cluster, live ones first.
func (r roster) members() []string {
	var alive, silent []string
	for _, m := range r.member.Members() {
		switch {
		case m.ID == r.member.ID() || !m.Registered:
		case m.Alive == cluster.Alive:
			alive = append(alive, m.ID)
		default:
			silent = append(silent, m.ID)
		}
	}
	return append(alive, silent...)
}

// voters returns the number of voters.
func (r roster) voters() int {
	count := 0
	for _, m := range r.member.Members() {
		if m.Role == cluster.RoleVoter {
			count++
		}
	}
	return count
}

// joins creates join tokens for the API.
type joins struct {
	node *Node
}

// CreateJoinToken implements api.Joins.
func (j *joins) CreateJoinToken(ctx context.Context, by string, uses int, ttl time.Duration) (string, *fsm.Access, error) {
	token, access, err := j.node.member.CreateJoinToken(ctx, by, uses, ttl)
	if err != nil {
		return "", nil, err
	}
	return token.String(), access, nil
}

// Leave implements api.Joins.
func (j *joins) Leave(ctx context.Context, by string) error {
	err := j.node.Leave(ctx, by)
	if errors.Is(err, ErrStays) {
		return fmt.Errorf("%w: %w", api.ErrConflict, err)
	}
	return err
}

// JoinOther implements api.Joins.
func (j *joins) JoinOther(ctx context.Context, peer, token string) error {
	return j.node.JoinOther(ctx, peer, token)
}
