package api

// Located is the file or directory that a source such as sweep:17:best selects.
type Located struct {
	Experiment uint64 `json:"experiment"`
	Attempt    int    `json:"attempt"`
	Path       string `json:"path"` // as the attempt's listing has it
	// URL is the path that downloads it, a directory as a ZIP archive.
	URL string `json:"url"`
	// Reason explains the choice. Guessed is set if that rests on a guess, which Reason names.
	Reason  string `json:"reason"`
	Guessed bool   `json:"guessed"`
	// Problem says why nothing was found. It replaces an error status if the request is optional.
	Problem *Error `json:"problem,omitempty"`
	Codes   Codes  `json:"codes,omitzero"`
}
