// Package mlflowdb opens MLflow's SQLite stores for package metrics. SQLite is slow to compile and
// link, so only the node's assembly imports this package.
package mlflowdb
