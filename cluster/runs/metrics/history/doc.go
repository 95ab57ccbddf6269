// Package history decides how the attempts of a run form one training: whether an attempt continued
// from a save, which of the earlier values it abandoned, and when a saved file had the weights that
// a value measured. It has no clock and does no I/O. DESIGN.md has the rules and their reasons.
//
// All times are Unix times in seconds, or NaN if they are unknown.
package history
