// Package credential recognizes credentials: files that contain them, and setting values that are
// passwords, tokens or private keys.
//
// Detection is heuristic, based on names and formats. A match is hidden from other users or not
// sent at all, so rare false positives cost little. A credential that is missed is shown like any
// other data.
package credential
