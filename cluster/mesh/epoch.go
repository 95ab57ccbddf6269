package mesh

import (
	"crypto/sha256"
	"encoding/binary"
)

// An epoch number identifies the recovery that started the epoch; greater numbers are newer. The
// upper 16 bits count the recoveries. Two machines may be recovered at the same time, so the
// remaining bits break the tie: 32 bits for the last index of the recovered log, so that the longer
// log wins, and 16 bits for the recovered node. Clusters that were never recovered, or were
// recovered by older binaries, use the plain count.
const (
	epochLast = 16
	epochNth  = epochLast + 32
)

// EpochNumber returns the number of the nth epoch, started by a node whose log ends at index last.
func EpochNumber(nth, last uint64, nodeID string) uint64 {
	sum := sha256.Sum256([]byte(nodeID))
	return nth<<epochNth | min(last, 1<<32-1)<<epochLast | uint64(binary.BigEndian.Uint16(sum[:]))
}

// NthEpoch returns the ordinal of an epoch in its cluster's history.
func NthEpoch(epoch uint64) uint64 {
	if epoch>>epochNth == 0 {
		return epoch
	}
	return epoch >> epochNth
}

// EpochWatcher is a Membership that is notified of members that missed a recovery of the cluster,
// or that took part in one that this node missed.
type EpochWatcher interface {
	// MetEpoch is called when a member of this node's cluster is at a different epoch than this
	// node. It must not block.
	MetEpoch(nodeID string, epoch uint64)
}

// compare notifies an EpochWatcher if an authenticated member reports a different epoch.
func (m *Mesh) compare(own belonging, nodeID string, peer belonging) {
	w, watches := m.options.Membership.(EpochWatcher)
	if !watches || own.cluster == "" || peer.cluster != own.cluster || peer.epoch == own.epoch || peer.epoch == 0 {
		return
	}
	if m.options.Membership.IsMember(nodeID) {
		w.MetEpoch(nodeID, peer.epoch)
	}
}
