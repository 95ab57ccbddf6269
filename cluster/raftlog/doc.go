// Package raftlog implements raft's persistent storage: entries, term and vote, and snapshots.
//
// Raft trusts what it reads, waits forever for its disk, and panics when a read or write fails.
// Everything here is therefore checksummed, every operation is monitored, and damage is reported as
// a DamageError that explains what the user can do:
//
//	raft → Log.Entries (checksums) → Log.Watch (hangs, first failure, full disk) → raft.db
//	raft → Log.Snapshots (checksums) → snapshots/
//	       Log.Last (how far the log reaches, beside it) → watermark
//
// Open verifies a whole directory before any library reads it, Salvage reads what remains of a
// damaged one, and Create writes a new one that starts with a snapshot. Space maintains a reserve
// for a full disk. The package is independent of the cluster.
package raftlog
