// Package assistant lets coding assistants see the lab and work with experiments, by the Model Context Protocol. All it knows it asks of
// the REST API with a person's token, so the assistant sees and may do what that person may, and no more.
package assistant
