// Package api defines cvlab's REST API: the JSON types of requests, responses and errors, and the
// header names and paths that servers and clients share. The OpenAPI document at /api/openapi.json
// and the web UI's TypeScript types (ui/src/api.gen.ts) are generated from these types.
//
// This package and [github.com/deveronica/cvlab/ui/api/client] are the only stable Go packages of
// the module: they stay source compatible across releases, as do the types of other packages that
// they expose. Everything else may change without notice.
//
// ui/server/DESIGN.md describes the server and how to add a route.
package api
