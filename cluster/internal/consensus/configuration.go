package consensus

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// Server is one entry of raft's configuration.
type Server struct {
	ID    string
	Voter bool
}

func (c *Node) servers() []raft.Server {
	return c.raft.GetConfiguration().Configuration().Servers
}

// Servers returns the latest configuration, which may not be committed yet.
func (c *Node) Servers() []Server {
	var all []Server
	for _, s := range c.servers() {
		all = append(all, Server{ID: string(s.ID), Voter: s.Suffrage == raft.Voter})
	}
	return all
}

// HasServer reports whether a node is in the latest configuration.
func (c *Node) HasServer(node string) bool {
	return slices.ContainsFunc(c.servers(), func(s raft.Server) bool { return string(s.ID) == node })
}

func voters(servers []raft.Server) []string {
	var ids []string
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// Voters returns the IDs of the voters in the latest configuration.
func (c *Node) Voters() []string { return voters(c.servers()) }

// IsVoter reports whether this server is a voter in the latest configuration.
func (c *Node) IsVoter() bool {
	return slices.Contains(c.Voters(), c.id)
}

// ServerAddress returns the host:port that the configuration records for a server.
func (c *Node) ServerAddress(id string) (hostport string, ok bool) {
	for _, server := range c.servers() {
		if string(server.ID) == id {
			_, hostport, err := splitAddress(server.Address)
			return hostport, err == nil
		}
	}
	return "", false
}

// VoteReleased reports whether a node has no vote in the latest configuration. Raft 1.7.3 returns 0
// as that configuration's index, so a true result does not prove that it is committed.
func (c *Node) VoteReleased(id string) (bool, error) {
	config := c.raft.GetConfiguration()
	if err := config.Error(); err != nil {
		return false, fmt.Errorf("read configuration: %w", err)
	}
	return !slices.Contains(voters(config.Configuration().Servers), id) && config.Index() <= c.CommitIndex(), nil
}

// AddVoter adds a voter or promotes a non-voter, and waits for the commit.
func (c *Node) AddVoter(ctx context.Context, id, hostport string) error {
	return c.commit(ctx, func() raft.Future {
		return c.raft.AddVoter(raft.ServerID(id), address(id, hostport), 0, enqueueLimit)
	})
}

// AddNonvoter adds a server that replicates the log without a vote, and waits for the commit.
func (c *Node) AddNonvoter(ctx context.Context, id, hostport string) error {
	return c.commit(ctx, func() raft.Future {
		return c.raft.AddNonvoter(raft.ServerID(id), address(id, hostport), 0, enqueueLimit)
	})
}

// DemoteVoter makes a voter a non-voter, and waits for the commit.
func (c *Node) DemoteVoter(ctx context.Context, id string) error {
	return c.commit(ctx, func() raft.Future {
		return c.raft.DemoteVoter(raft.ServerID(id), 0, enqueueLimit)
	})
}

// RemoveServer removes a server from the configuration, and waits for the commit.
func (c *Node) RemoveServer(ctx context.Context, id string) error {
	return c.commit(ctx, func() raft.Future {
		return c.raft.RemoveServer(raft.ServerID(id), 0, enqueueLimit)
	})
}
