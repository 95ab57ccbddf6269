// Package server serves the REST API on every node. Reads come from the node's own replica of the
// state, and changes go through the leader.
//
//	srv, err := server.New(server.Options{Cluster: member, Machines: machines, Runs: runs, …})
//	http.Server{Handler: srv.Handler(), …}
//
// Start with the table in routes.go, which lists every route with its method, role and handler. The
// router, the OpenAPI document and the access tests are derived from it. The handlers are in the
// packages under internal, one for each resource, and in package signin.
//
// A request passes through size limits, the host check, cross-origin protection, authentication,
// the access log and the router, in that order. Without credentials, only the health probes, the
// sign-in page and the static files of the web UI are available.
package server
