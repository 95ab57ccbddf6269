package cli

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// ConnectLive is like ConnectAll, for a view that refreshes itself. The client prints no warning
// about outdated responses. Instead, outdated returns it if there was one since the previous call.
func (env *Env) ConnectLive(ctx context.Context) (c *client.Client, outdated func() error, err error) {
	o, err := env.ClientOptions()
	if err != nil {
		return nil, nil, err
	}
	var last atomic.Pointer[api.Stale]
	o.Stale = func(x api.Stale) { last.Store(&x) }
	c, err = AllServers(ctx, o)
	return c, func() error {
		if x := last.Swap(nil); x != nil {
			return errors.New(staleLine(*x, time.Now()))
		}
		return nil
	}, err
}
