// Package curves reads the metrics of runs for the API, and joins the curves of an experiment that
// was interrupted.
package curves
