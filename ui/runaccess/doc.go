// Package runaccess controls read access to a run's files and output, and masks the run's secrets
// in them. The REST API, the metrics reader and the worker read run files only through a Gate.
//
//	                  owner                 administrator          others
//	output            credentials masked    all secrets masked     all secrets masked
//	shell transcript  credentials masked    all secrets masked     denied
//	text file         exact                 exact                  all secrets masked
//	binary file       exact                 exact                  credentials masked
//	credentials file  exact                 exact                  denied
//
// Masks describes the difference between credentials and all secrets. Masking preserves offsets, so
// sizes, ranges and checksums stay consistent.
package runaccess
