// Package signin authenticates requests by token or by session cookie. It serves the sign-in page
// and the routes for managing tokens and sessions, and rate-limits failed attempts.
package signin
