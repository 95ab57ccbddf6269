// Package curves reads the metrics of runs for the API, and finds the row of their best step.
package curves
