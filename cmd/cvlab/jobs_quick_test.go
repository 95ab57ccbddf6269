//go:build !full

package main

// runAsJob does nothing, because the quick tests submit only shell commands.
func runAsJob() {}
