package fsm

// QueueBuffer is the memory in which a queue is ordered. That is done after each short job and for each submission, and with thousands waiting it
// would be most of a node's garbage. The zero value is ready for use.
type QueueBuffer struct {
	all             []Queued
	queue, unsorted []*Queued
	turns, spare    []turn
	ranks           [][]ownRank
}

// Queue gives the same as v.Queue. Its result is valid until the next call. A nil buffer keeps nothing.
func (b *QueueBuffer) Queue(v View) []*Queued {
	if b == nil {
		b = &QueueBuffer{}
	} else if cap(b.all) > 2*v.whole().pending { // a queue that has shrunk does not keep its memory
		*b = QueueBuffer{}
	}
	return v.redactQueue(b.order(v.whole(), nil))
}

// resize gives a buffer the length n. Its content is undefined.
func resize[T any](buffer *[]T, n int) []T {
	if cap(*buffer) < n {
		*buffer = make([]T, n, n+n/4) // with room for a queue that grows
	}
	return (*buffer)[:n]
}
