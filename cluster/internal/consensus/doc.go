// Package consensus runs this machine's hashicorp/raft server. Apart from raftlog, which stores the
// log, no other package imports raft.
//
// A Node is the server, a Replica the state that it drives, Leadership tracks who leads, and a
// FailureDetector starts an election as soon as the leader's process exits. The package knows
// nothing of gossip and does not choose voters; addresses come from callbacks in Options. The
// guards against bugs in raft are described in cluster/DESIGN.md.
package consensus
