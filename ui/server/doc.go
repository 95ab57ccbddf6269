// Package server answers the REST API on every node, from the node's own replica of the state; changes go through the leader.
//
//	srv, err := server.New(server.Options{Cluster: member, Machines: machines, Runs: runs, …})
//	http.Server{Handler: srv.Handler(), …}
//
// Begin to read at the table in routes.go, which names every route with its method, role and handler; the router, the description of the API
// and the security tests are made from it. guard.go has what stands before the handlers, which lie in the file of their subject: submit.go and
// submitchecks.go for new experiments, actions.go for changes, list.go and conditions.go for what is shown of them, events.go for what is new. A request passes, from outside in: limits, allowed hosts, cross-origin protection, sign-in, access log, router. Whoever
// is not signed in gets nothing but the health checks, the sign-in page and the static pages.
package server
