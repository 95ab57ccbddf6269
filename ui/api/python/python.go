// Package python contains the Python modules that users save next to their scripts and import.
// "cvlab example" prints them. Their interfaces are stable across releases.
package python

import _ "embed"

// Run is cvlab_run.py, which reports metrics and checkpoints from inside a training.
//
//go:embed cvlab_run.py
var Run string

// Client is cvlab_client.py, which submits runs and reads their results through the REST API.
//
//go:embed cvlab_client.py
var Client string
