// Package recovery brings a cluster back after it has lost its quorum.
//
// PlanRecovery and PlanRestore work on the data directory of a stopped node, and start a new
// recovery epoch from its log or from a backup. Epochs runs inside a member: it detects a newer
// epoch, and moves the node to the recovered cluster. SetAsideCluster makes joining another cluster
// reversible.
package recovery
