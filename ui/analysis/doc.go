// Package analysis says what a set of experiments has found: which is best, the means over seeds, which settings matter, and what to try next.
//
// It has no clock and no I/O, and its random numbers have a fixed seed. So every node gives the same answer to the pages, the command line and
// scripts. DESIGN.md explains the statistics.
package analysis
