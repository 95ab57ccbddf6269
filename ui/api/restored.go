package api

import "time"

// Restored describes the files of earlier attempts with which an attempt started.
type Restored struct {
	// Attempt is the newest attempt that supplied files, and At is when the last of them was written.
	Attempt int       `json:"attempt"`
	At      time.Time `json:"at"`
	// Missing explains which earlier files could not be restored, if any.
	Missing string `json:"missing,omitempty"`
	Codes   Codes  `json:"codes,omitzero"`
}
