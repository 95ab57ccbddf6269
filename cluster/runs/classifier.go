package runs

import (
	"io"
	"time"
)

// Classifier tells storage what it needs to know about the files of training programs. Its guesses
// decide when and in which order files are copied, never whether they are retained.
type Classifier interface {
	// Traits guesses the purpose of a file from its name.
	Traits(name string) Traits
	// Check reports whether the structure of a file proves that it is whole, or that it is
	// truncated.
	Check(name string, content io.ReaderAt, size int64) (whole, truncated bool)
}

// Traits describe a file, judging by its name.
type Traits struct {
	Checkpoint bool
	Occasional bool // it is not written by every save, such as the best model so far
	Media      bool // an image, video or sound
	Text       bool
	Appended   bool // it usually grows at its end
	Stream     bool // it is written continuously, and never saved as a whole
	// Group is the same for files that are only valid together, such as a database and its journal.
	Group string
}

// Activity is what one look at the directory of a running job has found, apart from logs.
type Activity struct {
	At time.Time
	// Files lists all files if no save is in progress, and is nil otherwise. It is only valid while
	// the Activity is being observed.
	Files func() []File
	// Changed lists the files that differ from the last quiet state.
	Changed []File
	// Unprotected is set if the machine has no copy of that state, for want of room or because none
	// is due yet.
	Unprotected bool
	// Ended is set, and nothing else, after the last look.
	Ended bool
}
