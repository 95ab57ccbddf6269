package api

import "time"

// Restored describes the files of earlier attempts with which an attempt started.
type Restored struct {
	// Attempt is the newest attempt that supplied files, and At is when the last of them was
	// written.
	Attempt int       `json:"attempt"`
	At      time.Time `json:"at"`
	// Missing explains which earlier files could not be restored, if any.
	Missing string `json:"missing,omitempty"`
	Codes   Codes  `json:"codes,omitzero"`
}

// Takeover reports whether an attempt continued from a save of the earlier ones.
type Takeover struct {
	Loaded bool `json:"loaded"`
	// At is when the loaded save was written, or else the newest one that the attempt has ignored.
	// It is null if no save is known.
	At *time.Time `json:"at"`
	// Inferred is set if this rests on its output and on file times, not on the Python hooks.
	Inferred bool `json:"inferred"`
}
