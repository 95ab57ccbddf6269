// Package cgroup divides a machine's CPU and memory among attempts, and measures what each one
// uses. It works with cgroup v2, with cgroup v1, and without cgroups by polling /proc.
//
// A supervisor calls [Create] and starts its job with [Group.Start]. The node measures the job with
// a [Meter]. [Detect] reports what a process can use, without changing anything.
//
// The groups of one node's attempts share a [Parent], which exists only while it has children, so
// nothing depends on the node being alive. DESIGN.md describes the layouts.
package cgroup
