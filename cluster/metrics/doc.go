// Package metrics reads the files of a run and serves their series for charts and lists.
//
// A reader consumes one file incrementally and produces points. The readers for tables, JSON and
// printed lines share a normalizer, which decides the split, name, step and epoch of each value. A
// Run follows the files of one run, stores their points in columns on disk, and downsamples them
// without losing peaks. A Tracker reads progress from the output.
//
// All stored data is derived from the run's files and is rebuilt if it is damaged.
package metrics
