// Package report renders the Markdown of a report for one reader: text as elements, and blocks with
// the experiments that they select. It also exports the result as one HTML file, and merges
// concurrent edits.
package report
