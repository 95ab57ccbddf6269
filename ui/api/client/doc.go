// Package client is the Go client of cvlab's REST API, used by the command line and other programs.
//
//	c, err := client.New(client.Options{URL: "https://gpu1:8000", Token: token, Fingerprint: nodeID})
//	added, err := c.Add(ctx, api.AddRequest{Config: text})
//
// If a server does not respond, a call fails over to the cluster's other servers. A write is
// retried with the same idempotency key, so it is applied only once.
//
// This package and [github.com/deveronica/cvlab/ui/api] are the only stable Go packages of the
// module: they stay source compatible across releases. Everything else may change without notice.
package client
