//go:build !cvlab_next

package fsm

// testVersions is 0 except in test binaries built with the tag cvlab_next. Those have one
// additional state version with one new rule, so that upgrades can be tested before a next version
// exists.
const testVersions = 0

func (t *tx) nextRule(*Experiment) {}
