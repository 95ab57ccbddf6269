// Package local inspects the node on this machine. Nodes run only on Linux; on other systems the
// package reports that there is none, so that client commands need no build tags.
package local
