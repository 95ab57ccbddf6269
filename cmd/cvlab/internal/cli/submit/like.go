package submit

import (
	"context"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// placeLike submits a shell like an earlier experiment. Nothing is taken from the local directory
// or environment, except for the code that --code names.
func placeLike(ctx context.Context, env *cli.Env, c *client.Client, p *report, f *submitFlags, like string, r api.LikeRequest) (api.Added, error) {
	id, err := env.ExperimentID(ctx, like)
	if err != nil {
		return api.Added{}, err
	}
	if len(f.with) > 0 || f.noSnapshot {
		return api.Added{}, exitcode.Usagef("--like uses the code and environment of run %d; remove --with and --no-snapshot", id)
	}
	if dir := f.request.Code; dir != "" {
		o, err := readOriginal(ctx, env, c, id, nil)
		if err != nil {
			return api.Added{}, err
		}
		q := api.AddRequest(r)
		u := o.upload(ctx, &q, dir)
		if q.Code, _, err = shipDir(ctx, p, c, u); err != nil {
			return api.Added{}, err
		}
		o.complete(p, u, &q)
		r = api.LikeRequest(q)
	}
	r.Followed = true
	return p.submit(&r.Key, func() (api.Added, error) { return c.Like(ctx, id, r) })
}
