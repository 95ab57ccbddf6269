// Package handler contains the code shared by all route handlers: parsing requests, identifying the
// caller, committing changes on the caller's behalf, and writing responses, errors and event
// streams.
package handler
