// Package output answers the routes that give what runs have written, wherever it lies: their output as text or live, their files and their
// metrics, and what their machines measured meanwhile.
package output
