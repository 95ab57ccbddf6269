package api

// Inside identifies the machine on which a session in a running experiment would open.
type Inside struct {
	Experiment uint64 `json:"experiment"`
	Rank       int    `json:"rank"`
	Node       string `json:"node"` // name
}

// Limits of an ExecRequest.
const (
	DefaultExecTimeout = 30      // seconds
	MaxExecTimeout     = 600     // seconds
	MaxExecOutput      = 1 << 20 // bytes per stream
)

// ExecRequest is a command to run inside a running experiment.
type ExecRequest struct {
	// Command is the program and its arguments. It is run without a shell.
	Command []string `json:"command"`
	Stdin   string   `json:"stdin,omitempty"`
	// Rank selects the machine of a multi-node run.
	Rank int `json:"rank,omitempty"`
	// Timeout is the number of seconds after which the command is killed. 0 means
	// DefaultExecTimeout.
	Timeout int `json:"timeout,omitempty"`
}

// ExecResult is the outcome of an ExecRequest.
type ExecResult struct {
	// ExitCode is 128+n for signal n, and -1 if TimedOut or Interrupted is set.
	ExitCode int `json:"exit_code"`
	// Stdout and Stderr hold the first MaxExecOutput bytes of each stream. Invalid UTF-8 is
	// replaced.
	Stdout    string `json:"stdout"`
	Stderr    string `json:"stderr"`
	Truncated bool   `json:"truncated"`
	TimedOut  bool   `json:"timed_out"`
	// Interrupted is set if the run, the caller's token or the connection to the run's machine
	// ended before the command did.
	Interrupted bool `json:"interrupted"`
}
