// Package runaccess decides who reads what of a run, and masks the run's secrets. The REST API, the
// metrics reader and the worker read a run's files and its shipped code only through a Gate.
//
//	                        owner                administrator        others
//	output                  credentials masked   all secrets masked   all secrets masked
//	shell transcript        credentials masked   all secrets masked   denied
//	text file               exact                exact                all secrets masked
//	binary file             exact                exact                credentials masked
//	credential file         exact                exact                denied
//	code and inputs         exact                exact                denied unless shared; masked
//	writes into a dataset   exact                exact                denied unless they may use it
//	writes elsewhere        exact                exact                denied
//
// Masks describes the difference between credentials and all secrets. Masking preserves offsets, so
// sizes, ranges and checksums stay consistent.
package runaccess
