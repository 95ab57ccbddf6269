package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Backup gives the whole state of the cluster, for cvlab restore. The caller closes it.
func (c *Client) Backup(ctx context.Context) (io.ReadCloser, error) {
	return c.document(ctx, "/api/cluster/backup")
}

// Description gives the description of the API as the asked node serves it. The caller closes it.
func (c *Client) Description(ctx context.Context) (io.ReadCloser, error) {
	return c.document(ctx, "/api/openapi.json")
}

func (c *Client) document(ctx context.Context, path string) (io.ReadCloser, error) {
	resp, err := c.open(ctx, call{method: http.MethodGet, path: path})
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// Cluster gives the cluster as the asked node sees it.
func (c *Client) Cluster(ctx context.Context) (api.ClusterStatus, error) {
	return Get[api.ClusterStatus](ctx, c, "/api/cluster", nil)
}

// Certificates gives what a program has to trust to know all machines, as PEM.
func (c *Client) Certificates(ctx context.Context) (io.ReadCloser, error) {
	return c.document(ctx, "/api/cluster/certificates")
}

// Replica gives the digest of the asked node's copy of the state. Copies at the same index have the same digest.
func (c *Client) Replica(ctx context.Context) (api.Replica, error) {
	return Get[api.Replica](ctx, c, "/api/cluster/replica", nil)
}

// JoinOther makes the asked node join another cluster. It answers before the node has changed over.
func (c *Client) JoinOther(ctx context.Context, peer, token string) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/api/cluster/join", body: api.JoinRequest{Peer: peer, Token: token}, once: true})
}

// Leave gets the asked node out of its cluster; the node then ends. Nothing may run on it any more. It may be repeated.
func (c *Client) Leave(ctx context.Context) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/api/cluster/leave"})
}

// Reach lets the asked node try the ports of all others.
func (c *Client) Reach(ctx context.Context) (api.Reach, error) {
	return Get[api.Reach](ctx, c, "/api/cluster/reach", nil)
}

// RaiseVersion brings the cluster to the newest state version that all nodes support, now.
func (c *Client) RaiseVersion(ctx context.Context) (api.StateVersion, error) {
	return answer[api.StateVersion](ctx, c, call{method: http.MethodPost, path: "/api/cluster/raise"})
}

// Devices lists the nodes with their GPUs.
func (c *Client) Devices(ctx context.Context) ([]api.Device, error) {
	out, err := Get[api.DevicesAnswer](ctx, c, "/api/devices", nil)
	return out.Devices, err
}

// Drain keeps new work from a node, given by name, ID or the beginning of its ID.
func (c *Client) Drain(ctx context.Context, node string) error {
	return c.do(ctx, call{method: http.MethodPost, path: nodePath(node, "/drain")})
}

// ErrOldServer is returned by DrainNow when the servers only know how to wait.
var ErrOldServer = message.Err("api.drain_now_unsupported")

// DrainNow is Drain, and has what runs there stopped after a checkpoint, so that it goes on elsewhere.
func (c *Client) DrainNow(ctx context.Context, node string) error {
	said, err := answer[api.MessageAnswer](ctx, c, call{method: http.MethodPost, path: nodePath(node, "/drain"), body: api.DrainBody{Now: true}})
	if err == nil && !strings.Contains(said.Message, "stopped") { // an older server leaves out what it does not know
		return ErrOldServer
	}
	return err
}

// KillOrphan ends an attempt that runs on a node and that the state does not know. The path is the one that older servers have, too.
func (c *Client) KillOrphan(ctx context.Context, node, token string) error {
	return c.do(ctx, call{method: http.MethodPost, path: nodePath(node, "/strays/"+segment(token)+"/kill")})
}

// Resume undoes Drain.
func (c *Client) Resume(ctx context.Context, node string) error {
	return c.do(ctx, call{method: http.MethodPost, path: nodePath(node, "/resume")})
}

// RemoveNode makes the cluster forget a node for good. Off is a person's word that the machine is switched off; without
// it a node that may still run experiments is not removed.
func (c *Client) RemoveNode(ctx context.Context, node string, off bool) error {
	q := url.Values{}
	if off {
		q.Set("off", "true")
	}
	return c.do(ctx, call{method: http.MethodDelete, path: nodePath(node, ""), query: q})
}

func nodePath(node, what string) string { return "/api/devices/" + segment(node) + what }

// Me says whose token this client carries.
func (c *Client) Me(ctx context.Context) (api.Me, error) {
	return Get[api.Me](ctx, c, "/api/me", nil)
}

// CreateToken makes a token; its text is shown this once. It is not repeated when the answer is lost, since that would
// make a second token.
func (c *Client) CreateToken(ctx context.Context, r api.TokenRequest) (api.NewToken, error) {
	return answer[api.NewToken](ctx, c, call{method: http.MethodPost, path: "/api/tokens", body: r, once: true})
}

// Tokens lists the tokens without their secrets.
func (c *Client) Tokens(ctx context.Context) ([]api.TokenInfo, error) {
	out, err := Get[api.TokensAnswer](ctx, c, "/api/tokens", nil)
	return out.Tokens, err
}

// RevokeToken takes a token back, by ID.
func (c *Client) RevokeToken(ctx context.Context, id string) (said string, err error) {
	out, err := answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: "/api/tokens/" + segment(id)})
	return out.Message, err
}

// Reindex has all nodes read the files of their runs again. It may take minutes.
func (c *Client) Reindex(ctx context.Context) (api.ReindexAnswer, error) {
	return answer[api.ReindexAnswer](ctx, c, call{method: http.MethodPost, path: "/api/projects/reindex", once: true})
}

// Project gives one project.
func (c *Client) Project(ctx context.Context, name string) (api.Project, error) {
	return Get[api.Project](ctx, c, "/api/projects/"+segment(name), nil)
}

// PatchProject changes what people say of a project, and gives it as it is then.
func (c *Client) PatchProject(ctx context.Context, name string, p api.ProjectPatch) (api.Project, error) {
	return answer[api.Project](ctx, c, call{method: http.MethodPatch, path: "/api/projects/" + segment(name), body: p})
}

// PatchReaders changes who reads a project.
func (c *Client) PatchReaders(ctx context.Context, p api.ReadersPatch) (api.Readers, error) {
	return answer[api.Readers](ctx, c, call{method: http.MethodPatch, path: "/api/readers", body: p})
}

// PatchKeep changes how long files are kept where a project does not say it.
func (c *Client) PatchKeep(ctx context.Context, p api.KeepPatch) (api.KeepAnswer, error) {
	return answer[api.KeepAnswer](ctx, c, call{method: http.MethodPatch, path: "/api/projects", body: p})
}

// Projects lists the projects with their counts, the newest first.
func (c *Client) Projects(ctx context.Context) (api.ProjectsAnswer, error) {
	return Get[api.ProjectsAnswer](ctx, c, "/api/projects", nil)
}

// Import has the node that answers take in a directory of its machine. It calls tell for each line of the answer.
func (c *Client) Import(ctx context.Context, q api.ImportRequest, tell func(api.Imported)) error {
	resp, err := c.open(ctx, call{method: http.MethodPost, path: "/api/import", body: q, once: true})
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	for in := json.NewDecoder(resp.Body); ; {
		var line api.Imported
		err := in.Decode(&line)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read import response: %w; run the import again, which skips the runs already imported", err)
		}
		tell(line)
	}
}

// SetAccounts says as whom experiments run that start from now on.
func (c *Client) SetAccounts(ctx context.Context, p api.AccountsPatch) (api.Accounts, error) {
	return answer[api.Accounts](ctx, c, call{method: http.MethodPatch, path: "/api/cluster/accounts", body: p})
}

// PatchUser changes what a person may do, or as whom their experiments run.
func (c *Client) PatchUser(ctx context.Context, name string, p api.RolePatch) (api.MessageAnswer, error) {
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodPatch, path: "/api/users/" + segment(name), body: p})
}

// RemoveUser revokes a user's access and stops their work. The response's Removal lists what was
// stopped and what still runs; it is nil from servers of older releases.
func (c *Client) RemoveUser(ctx context.Context, name string) (api.MessageAnswer, error) {
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: "/api/users/" + segment(name)})
}
