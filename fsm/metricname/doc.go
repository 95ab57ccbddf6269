// Package metricname interprets the names that programs give their metrics: which split a metric
// was measured on, whether lower or higher is better, which of several is the main one, and which
// name means the same as another.
//
// Its vocabulary may grow in any release, so fsm's apply must not call its functions.
package metricname
