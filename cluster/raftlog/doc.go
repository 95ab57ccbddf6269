// Package raftlog is what raft keeps on disk: its entries, its term and vote, and its snapshots.
//
// Raft believes what it reads, waits for its disk for ever, and panics on what it cannot read or write. So everything here is behind a
// checksum, every operation is watched, and damage becomes a DamageError that says what a person can do:
//
//	raft → Log.Entries (checksums) → Log.Watch (hangs, first failure, full disk) → raft.db
//	raft → Log.Snapshots (checksums) → snapshots/
//	       Log.Last (how far the log reaches, beside it) → watermark
//
// Open checks a directory from end to end before any library reads it, Salvage reads what is left of a damaged one, and Create writes a new
// one that begins with a snapshot. Space keeps a reserve for a full disk. The package knows nothing of a cluster.
package raftlog
