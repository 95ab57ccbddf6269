package runs

// Evidence shows that a job ended in the middle of a save. The zero value means that there is none.
type Evidence struct {
	Cause Cause  `json:"cause"`
	Path  string `json:"path"` // the file on which it was observed
}

// Cause is a kind of Evidence.
type Cause string

// The kinds of evidence.
const (
	CauseOpen      Cause = "open"      // the file was open for writing
	CauseTruncated Cause = "truncated" // the file ends early
	CauseBurst     Cause = "burst"     // the job was killed in the middle of a burst of writes
)
