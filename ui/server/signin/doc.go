// Package signin finds out who makes a request: by a token, or by the cookie of a browser that has signed in. It has the sign-in page and the
// routes with which people manage their tokens and sessions, and slows down whoever guesses.
package signin
