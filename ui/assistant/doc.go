// Package assistant lets coding assistants inspect the lab and work with experiments through the
// Model Context Protocol. It gets all its data from the REST API with a user's token, so the
// assistant has exactly that user's permissions.
package assistant
