package fsm

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"slices"
)

// checkpointTable has the checkpoints of each experiment as a list, newest first. Most experiments have one, and a key for each checkpoint would
// take more memory than the checkpoint itself.
type checkpointTable struct {
	lists dense[*checkpointList]
}

// checkpointList is never changed: older views share it.
type checkpointList struct {
	packedCheckpoint
	older *checkpointList
}

// packedCheckpoint is a Checkpoint in about half the memory.
type packedCheckpoint struct {
	token          Token
	seq, size      uint64
	attempt, files int
	node, path     string
	at, written    nanotime
	digest         [sha256.Size]byte
	// whole is set where the other fields would not give the same checkpoint back.
	whole *Checkpoint
}

func packCheckpoint(c *Checkpoint) packedCheckpoint {
	p := packedCheckpoint{
		token: c.Token, seq: c.Seq, size: c.Size, attempt: c.Attempt, files: c.Files, node: c.Node, path: c.Path, at: toNano(c.At), written: toNano(c.Written),
	}
	digest, _ := hex.DecodeString(c.Digest) // what is no digest fails the comparison
	if copy(p.digest[:], digest); *p.unpack(c.Experiment) != *c {
		p.whole = c
	}
	return p
}

func (p *packedCheckpoint) unpack(experiment uint64) *Checkpoint {
	if p.whole != nil {
		return p.whole
	}
	return &Checkpoint{
		Experiment: experiment, Token: p.token, Seq: p.seq, Size: p.size, Attempt: p.attempt, Files: p.files, Node: p.node, Path: p.path,
		At: p.at.orZero(), Written: p.written.orZero(), Digest: hex.EncodeToString(p.digest[:]),
	}
}

func (p *packedCheckpoint) compare(c *Checkpoint) int {
	return cmp.Or(p.token.compare(c.Token), cmp.Compare(p.seq, c.Seq))
}

// with gives the list with c, in the place of one with its token and number.
func (l *checkpointList) with(c *Checkpoint) *checkpointList {
	if l != nil && l.compare(c) > 0 {
		return &checkpointList{l.packedCheckpoint, l.older.with(c)}
	}
	return &checkpointList{packCheckpoint(c), l.without(c)}
}

func (l *checkpointList) without(c *Checkpoint) *checkpointList {
	switch {
	case l == nil || l.compare(c) < 0:
		return l
	case l.compare(c) == 0:
		return l.older
	}
	return &checkpointList{l.packedCheckpoint, l.older.without(c)}
}

func (l *checkpointList) newestFirst(experiment uint64) (list []*Checkpoint) {
	for ; l != nil; l = l.older {
		list = append(list, l.unpack(experiment))
	}
	return list
}

// of gives those of one experiment, newest first.
func (m checkpointTable) of(experiment uint64) []*Checkpoint {
	return m.lists.get(experiment).newestFirst(experiment)
}

func (m *checkpointTable) set(e *edit, c *Checkpoint) {
	m.lists.set(e, c.Experiment, m.lists.get(c.Experiment).with(c))
}

func (m *checkpointTable) remove(e *edit, c *Checkpoint) {
	m.lists.set(e, c.Experiment, m.lists.get(c.Experiment).without(c))
}

// all walks them by experiment, and the oldest of each first.
func (m checkpointTable) all() iter.Seq2[uint64, *Checkpoint] {
	return func(yield func(uint64, *Checkpoint) bool) {
		for experiment, l := range m.lists.all() {
			for _, c := range slices.Backward(l.newestFirst(experiment)) {
				if !yield(experiment, c) {
					return
				}
			}
		}
	}
}
