//go:build !cvlab_next

package fsm

// testVersions is 0 but in a program that tests build with the tag cvlab_next: that one has a version more than this one, with one
// rule of its own, so that upgrades can be tried before there is a next version.
const testVersions = 0

func (t *tx) nextRule(*Experiment) {}
