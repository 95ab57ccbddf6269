package api

import "time"

// LogTimes tells when the bytes of an output were written, to the second. A line's time is that of
// its first byte.
type LogTimes struct {
	Attempt int `json:"attempt"` // 0 if there is no attempt yet
	// Recorded is false for an attempt without timestamps: an imported one, or one that an older
	// version of cvlab started.
	Recorded bool `json:"recorded"`
	// Ended reports whether the attempt has ended. Until then, the times of the newest output
	// follow it within about a second.
	Ended bool `json:"ended"`
	// Times lists consecutive ranges of the output. The first contains the requested offset. For
	// more, repeat the request from the end of the last one.
	Times []LogTime `json:"times"`
}

// LogTime is the time of the output between the previous LogTime and offset End.
type LogTime struct {
	End int64      `json:"end"`
	At  *time.Time `json:"at"` // null if it could not be recorded, such as on a full disk
}
