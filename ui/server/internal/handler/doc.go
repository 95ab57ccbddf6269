// Package handler has what the handlers of all routes share: how a request is read, who made it, how a change is committed in the caller's
// name, and how an answer, an error or a stream of events is written.
package handler
