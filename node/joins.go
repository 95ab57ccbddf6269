package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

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
