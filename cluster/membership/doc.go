// Package membership tracks which machines belong to a cluster, their addresses and their health.
// It is independent of consensus.
//
//	FileStore  cluster.json: what a node must know of its cluster before it has a replica of the state
//	PeerList   who is a member, for the handshake of the mesh
//	Gossip     who is alive, at which address, with the last health report and the clock of each
//	Place      where the others reach this machine, and the kernel's news of that
//
// Gossip carries observations that may be stale. It is never used to start, stop or assign
// anything.
package membership
