// Package cluster is a machine's membership in the cluster. It founds or joins a cluster, maintains
// a replica of the state, accepts changes on any machine, tracks the leader, and gossips health.
//
// Member is the facade over the packages in this directory tree; its callers see neither
// hashicorp/raft nor memberlist:
//
//	member, err := cluster.Open(ctx, cluster.Options{Dir: dir, Mesh: m, …, Found: &cluster.Founding{Name: "lab"}})
//	group.Go(func() error { return member.Run(ctx) })
//	result, err := member.Propose(ctx, fsm.Entry{By: "ana", Key: key, Command: &fsm.Submit{Spec: spec}})
//	group.Go(func() error { return member.Lead(ctx, leader.Work) })   // once a term, after a barrier
//
// The state is replicated by consensus over the mesh. Gossip carries only observations, and must
// never start, stop or reassign anything. parts.go constructs a Member's components in dependency
// order, and DESIGN.md explains them.
package cluster
