// Package output serves the data that runs produce, wherever it is stored: their output as text or
// as a live stream, their files, their metrics, and the system metrics of their machines.
package output
