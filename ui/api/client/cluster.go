package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/deveronica/cvlab/ui/api"
)

// Backup returns the complete cluster state, for cvlab admin restore. The caller must close it.
func (c *Client) Backup(ctx context.Context) (io.ReadCloser, error) {
	return c.document(ctx, "/api/cluster/backup")
}

// Description returns the OpenAPI description that the contacted node serves. The caller must close
// it.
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

// Cluster returns the cluster status as the contacted node sees it.
func (c *Client) Cluster(ctx context.Context) (api.ClusterStatus, error) {
	return Get[api.ClusterStatus](ctx, c, "/api/cluster", nil)
}

// Certificates returns the PEM certificates that a client must trust to verify all machines.
func (c *Client) Certificates(ctx context.Context) (io.ReadCloser, error) {
	return c.document(ctx, "/api/cluster/certificates")
}

// Replica returns the digest of the contacted node's replica. Replicas at the same index have the
// same digest.
func (c *Client) Replica(ctx context.Context) (api.Replica, error) {
	return Get[api.Replica](ctx, c, "/api/cluster/replica", nil)
}

// JoinOther makes the contacted node join another cluster. It returns before the node has switched.
func (c *Client) JoinOther(ctx context.Context, peer, token string) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/api/cluster/join", body: api.JoinRequest{Peer: peer, Token: token}, once: true})
}

// Leave removes the contacted node from its cluster, after which the node exits. Nothing may still
// be running on the node, and its handover must complete; see HandOver. Leave is idempotent.
func (c *Client) Leave(ctx context.Context) error {
	_, err := c.LeaveCluster(ctx, false)
	return err
}

// Reach makes the contacted node probe the ports of all other nodes.
func (c *Client) Reach(ctx context.Context) (api.Reach, error) {
	return Get[api.Reach](ctx, c, "/api/cluster/reach", nil)
}

// Check runs a test job on every machine, and checks the machines' certificates, binaries and
// accounts. It changes neither the queue nor the usage.
func (c *Client) Check(ctx context.Context) (api.Check, error) {
	return answer[api.Check](ctx, c, call{method: http.MethodPost, path: "/api/cluster/check"})
}

// RaiseVersion immediately raises the cluster to the newest state version that all nodes support.
func (c *Client) RaiseVersion(ctx context.Context) (api.StateVersion, error) {
	return answer[api.StateVersion](ctx, c, call{method: http.MethodPost, path: "/api/cluster/raise"})
}

// Devices lists the nodes with their GPUs.
func (c *Client) Devices(ctx context.Context) ([]api.Device, error) {
	out, err := Get[api.DevicesAnswer](ctx, c, "/api/devices", nil)
	return out.Devices, err
}

// Drain stops assigning new work to a node, specified by name, ID or ID prefix.
func (c *Client) Drain(ctx context.Context, node string) error {
	return c.do(ctx, call{method: http.MethodPost, path: nodePath(node, "/drain")})
}

// DrainNow is like Drain, but also stops the node's experiments after a checkpoint, so that they
// resume elsewhere.
func (c *Client) DrainNow(ctx context.Context, node string) error {
	return c.do(ctx, call{method: http.MethodPost, path: nodePath(node, "/drain"), body: api.DrainBody{Now: true}})
}

// KillOrphan kills an attempt that runs on a node but is unknown to the state.
func (c *Client) KillOrphan(ctx context.Context, node, token string) error {
	return c.do(ctx, call{method: http.MethodPost, path: nodePath(node, "/orphans/"+segment(token)+"/kill")})
}

// Resume undoes Drain.
func (c *Client) Resume(ctx context.Context, node string) error {
	return c.do(ctx, call{method: http.MethodPost, path: nodePath(node, "/resume")})
}

// RemoveNode permanently removes a node from the cluster. off is the user's confirmation that the
// machine is powered off; without it, a node that may still run experiments is not removed. The
// handover of a reachable node must complete; see HandOver.
func (c *Client) RemoveNode(ctx context.Context, node string, off bool) error {
	_, err := c.RemoveMachine(ctx, node, api.Departure{Off: off})
	return err
}

func nodePath(node, what string) string { return "/api/devices/" + segment(node) + what }

// Me returns the identity that the client's token belongs to.
func (c *Client) Me(ctx context.Context) (api.Me, error) {
	return Get[api.Me](ctx, c, "/api/me", nil)
}

// CreateToken creates a token, whose secret is returned only once. The request is not retried if
// the response is lost, since that would create a second token.
func (c *Client) CreateToken(ctx context.Context, r api.TokenRequest) (api.NewToken, error) {
	return answer[api.NewToken](ctx, c, call{method: http.MethodPost, path: "/api/tokens", body: r, once: true})
}

// LoginCode creates a one-time code that signs a browser in with the permissions of the client's
// token.
func (c *Client) LoginCode(ctx context.Context) (api.NewToken, error) {
	return answer[api.NewToken](ctx, c, call{method: http.MethodPost, path: "/api/me/links", once: true})
}

// Tokens lists the tokens without their secrets.
func (c *Client) Tokens(ctx context.Context) ([]api.TokenInfo, error) {
	out, err := Get[api.TokensAnswer](ctx, c, "/api/tokens", nil)
	return out.Tokens, err
}

// RevokeToken revokes a token by ID.
func (c *Client) RevokeToken(ctx context.Context, id string) (said string, err error) {
	out, err := answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: "/api/tokens/" + segment(id)})
	return out.Message, err
}

// Reindex makes all nodes reread the files of their runs. It may take minutes.
func (c *Client) Reindex(ctx context.Context) (api.ReindexAnswer, error) {
	return answer[api.ReindexAnswer](ctx, c, call{method: http.MethodPost, path: "/api/projects/reindex", once: true})
}

// Project returns one project.
func (c *Client) Project(ctx context.Context, name string) (api.Project, error) {
	return answer[api.Project](ctx, c, call{method: http.MethodGet, path: "/api/projects/", name: name})
}

// ProjectDefaults returns a project with only the caller's defaults. It need not have experiments.
func (c *Client) ProjectDefaults(ctx context.Context, name string) (api.Project, error) {
	return answer[api.Project](ctx, c, call{method: http.MethodGet, path: "/api/projects/", name: name, query: url.Values{"brief": {"1"}}})
}

// PatchProject updates the editable fields of a project and returns the updated project.
func (c *Client) PatchProject(ctx context.Context, name string, p api.ProjectPatch) (api.Project, error) {
	return answer[api.Project](ctx, c, call{method: http.MethodPatch, path: "/api/projects/", name: name, body: p})
}

// PreviewRules returns what reading rules would find in a project's output. It changes nothing.
func (c *Client) PreviewRules(ctx context.Context, q api.RulesRequest) (api.RulesPreview, error) {
	return answer[api.RulesPreview](ctx, c, call{method: http.MethodPost, path: "/api/rules/preview", body: q})
}

// PatchReaders changes who may read a project.
func (c *Client) PatchReaders(ctx context.Context, p api.ReadersPatch) (api.Readers, error) {
	return answer[api.Readers](ctx, c, call{method: http.MethodPatch, path: "/api/readers", body: p})
}

// PatchKeep changes how long files are retained in projects that have no setting of their own.
func (c *Client) PatchKeep(ctx context.Context, p api.KeepPatch) (api.KeepAnswer, error) {
	return answer[api.KeepAnswer](ctx, c, call{method: http.MethodPatch, path: "/api/projects", body: p})
}

// Projects lists the projects with their counts, newest first.
func (c *Client) Projects(ctx context.Context) (api.ProjectsAnswer, error) {
	return Get[api.ProjectsAnswer](ctx, c, "/api/projects", nil)
}

// Import makes the contacted node import a directory on its machine. It calls tell for each line of
// the response.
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

// SetAccounts sets the accounts under which newly started experiments run.
func (c *Client) SetAccounts(ctx context.Context, p api.AccountsPatch) (api.Accounts, error) {
	return answer[api.Accounts](ctx, c, call{method: http.MethodPatch, path: "/api/cluster/accounts", body: p})
}

// PatchUser changes a user's role, or the account under which their experiments run.
func (c *Client) PatchUser(ctx context.Context, name string, p api.RolePatch) (api.MessageAnswer, error) {
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodPatch, path: "/api/users/" + segment(name), body: p})
}

// RemoveUser revokes a user's access and stops their work. The response's Removal lists what was
// stopped and what still runs.
func (c *Client) RemoveUser(ctx context.Context, name string) (api.MessageAnswer, error) {
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: "/api/users/" + segment(name)})
}
