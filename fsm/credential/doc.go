// Package credential recognizes credentials: files that contain them, and setting values that are
// passwords, tokens or private keys.
//
// Detection is heuristic, based on names and formats. In a submission, a match is hidden from other
// users or not sent at all, so rare false positives cost little. In output they destroy results, so
// a Mask asks for more evidence. A credential that is missed is shown like any other data.
package credential
