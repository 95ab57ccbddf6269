// Package trees stores datasets and environments on one machine's disk.
//
// A tree is an immutable version of a directory, described by a manifest. A machine holds a tree as
// an original, which is the user's own directory and is only ever read, or as a read-only copy in
// the [Cache]. Trees move between machines in pieces, from a [Reader] to an [Incoming]; this
// package does no networking. See DESIGN.md, and "Datasets and environments" in
// ui/docs/dev/glossary.md for how trees, inputs and travel relate.
package trees
