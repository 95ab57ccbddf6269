// Package report turns the Markdown of a report into what one reader sees: text as elements, and blocks with the experiments that they select.
// It also writes that as one HTML file, and merges edits that were made at the same time.
package report
