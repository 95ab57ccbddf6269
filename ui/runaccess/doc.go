// Package runaccess decides who may read what a run has written, and masks the run's secrets in it.
// The REST API, the metrics reader and the worker read run files only through a Gate.
//
//	                  owner                 administrator          others
//	output            credentials masked    all secrets masked     all secrets masked
//	shell transcript  credentials masked    all secrets masked     denied
//	text file         exact                 exact                  all secrets masked
//	binary file       exact                 exact                  credentials masked
//	credentials file  exact                 exact                  denied
//
// Masks describes the difference between credentials and all secrets. Masking keeps every offset,
// so sizes, ranges and checksums agree with each other.
package runaccess
