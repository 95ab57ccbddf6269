package api

// TransferProgress is the progress of a copy to a machine.
type TransferProgress struct {
	// Done and Total are in bytes, and Fraction is between 0 and 1.
	Done     int64   `json:"done"`
	Total    int64   `json:"total"`
	Fraction float64 `json:"fraction"`
	// Rate is in bytes per second, and 0 if it is unknown.
	Rate int64 `json:"rate"`
	// Left is the estimated time remaining in seconds, or null if it is unknown.
	Left *float64 `json:"left_s"`
}

// NewTransferProgress returns the progress of a copy that has received done of total bytes.
func NewTransferProgress(done, total, rate int64) TransferProgress {
	p := TransferProgress{Done: min(done, total), Total: total, Rate: rate}
	if total > 0 {
		p.Fraction = float64(p.Done) / float64(total)
	}
	if rate > 0 {
		left := float64((total - p.Done + rate - 1) / rate)
		p.Left = &left
	}
	return p
}

// Incoming is a dataset version or an environment that a machine is receiving.
type Incoming struct {
	Tree string `json:"tree"` // ID
	TransferProgress
}

// Transfer describes the copies that a pending experiment waits for. If there are several, the
// progress is their sum, and Left is the time until the last one is complete.
type Transfer struct {
	// What names the inputs, such as "dataset pets and the environment".
	What string `json:"what"`
	// Nodes holds the names of the receiving machines.
	Nodes []string `json:"nodes"`
	TransferProgress
	Codes Codes `json:"codes,omitzero"`
}
