package fsm

import "time"

// Mark names a log index at which all replicas compare their digests.
type Mark struct{}

// Kind implements Command.
func (*Mark) Kind() string { return "mark" }

func (*Mark) apply(t *tx) Result {
	t.mark()
	return ok()
}

// mark records the current entry as the latest mark. The record is part of the state so that the
// schedule survives restarts and leader changes, and so that the digest covers the log index.
func (t *tx) mark() {
	if t.meta.version() >= Version17 {
		t.meta.MarkIndex = t.index
		t.meta.MarkedAt = toNano(t.at)
	}
}

// LastMark returns the log index and the time of the latest Mark, Found or Raise. The index is 0
// before Version17.
func (v View) LastMark() (index uint64, at time.Time) {
	return v.meta.MarkIndex, v.meta.MarkedAt.Time()
}
