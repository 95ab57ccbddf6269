//go:build cvlab_next

package fsm

const testVersions = 1

// nextRule tags each submitted experiment.
func (t *tx) nextRule(e *Experiment) {
	if t.meta.version() == Newest {
		e.Tags = append(e.Tags, "next")
	}
}
