package api

// Readers specifies who may read a project. Administrators always may, and all users may read their
// own runs.
type Readers struct {
	Project string `json:"project"`
	// Private is false if all users may read the project. The other fields are then empty.
	Private bool     `json:"private"`
	Readers []string `json:"readers"`
	// Owner may change the readers, as may administrators. It is empty if only administrators may.
	Owner string `json:"owner"`
	// Alias is the project name shown to users who may not read the project.
	Alias string `json:"alias"`
}

// ReadersAnswer lists the private projects that the caller may read, including those without runs.
type ReadersAnswer struct {
	Projects []Readers `json:"projects"`
}

// ReadersPatch changes who may read a project. The project need not have runs yet.
type ReadersPatch struct {
	Project string `json:"project"`
	// Private set to false opens the project to all users. Adding a reader also makes the project
	// private.
	Private *bool    `json:"private,omitempty"`
	Add     []string `json:"add,omitempty"`
	Remove  []string `json:"remove,omitempty"`
}
