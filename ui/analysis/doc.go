// Package analysis summarizes a set of experiments: the best result, the means over seeds, which
// settings matter, and what to try next.
//
// It uses no clock or I/O, and its random numbers have a fixed seed, so every node returns the same
// result to the web UI, the command line and scripts. DESIGN.md explains the statistics.
package analysis
