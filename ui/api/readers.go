package api

// Readers says who reads a project. Administrators always do, and everybody reads their own runs.
type Readers struct {
	Project string `json:"project"`
	// Private is false where everybody reads; the other fields are empty then.
	Private bool     `json:"private"`
	Readers []string `json:"readers"`
	// Owner may change the readers, as administrators may; empty if only they may.
	Owner string `json:"owner"`
	// Alias is what the project is called for those who do not read it.
	Alias string `json:"alias"`
}

// ReadersAnswer lists the private projects that the caller reads, also those without runs.
type ReadersAnswer struct {
	Projects []Readers `json:"projects"`
}

// ReadersPatch changes who reads a project, which need not have runs yet.
type ReadersPatch struct {
	Project string `json:"project"`
	// Private set to false opens the project to everybody. Adding a reader makes it private, too.
	Private *bool    `json:"private,omitempty"`
	Add     []string `json:"add,omitempty"`
	Remove  []string `json:"remove,omitempty"`
}
