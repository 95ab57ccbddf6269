// Package metrics follows the files of a run and serves their series for charts and lists.
//
// A Run passes the files of one attempt to the readers of packages formats and printed, stores
// their points in columns on disk, and downsamples them without losing peaks. It also holds a copy
// of the earlier attempts' series, which it joins with its own as package history decides.
//
// All stored data is derived from the run's files and is rebuilt if it is damaged.
package metrics
