package api

// ExtendRequest adds trials to a search.
type ExtendRequest struct {
	// Trials is the number of trials to add.
	Trials int `json:"trials"`
	// Key makes the request idempotent. It is equivalent to the Idempotency-Key header.
	Key string `json:"key,omitempty"`
}
