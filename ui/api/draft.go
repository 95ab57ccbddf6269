package api

// Draft is an experiment as text for an editor. A CloneRequest with its Config, Name, Code and Env asks for the same again.
type Draft struct {
	// Config has the command and the options too. Secrets are placeholders in it.
	Config string `json:"config"`
	// Name is a name that was given beside the config; "" for none.
	Name string `json:"name"`
	// Code is the digest of the shipped code, "" for none. CodeSummary says what it is, and is "" when the code cannot be found just now.
	Code        string `json:"code"`
	CodeSummary string `json:"code_summary"`
	// Env names the variables that were given beside the config, Secrets the settings that have placeholders.
	Env     []string `json:"env"`
	Secrets []string `json:"secrets"`
	// Own says that the caller may use the values of both. Others have to give their own.
	Own  bool   `json:"own"`
	User string `json:"user"`
	// Sweep and Count are the number and the size of its sweep; null and 1 when it was submitted alone.
	Sweep *uint64 `json:"sweep"`
	Count int     `json:"count"`
	// Unknown are the keys of the parameter set that the config did not have.
	Unknown []string `json:"unknown"`
	Codes   Codes    `json:"codes,omitzero"`
}

// CloneRequest is a submission that began as the Draft of an experiment.
type CloneRequest struct {
	AddRequest
	// KeepEnv names the variables that keep the values which that experiment had.
	KeepEnv []string `json:"keep_env,omitempty"`
}

// Checked is the answer to a submission that is still being written: a Preview, or else only Problem.
type Checked struct {
	Preview
	Problem *Error `json:"problem,omitempty"`
}

// ConfigKeys is what an editor can offer while a config is written.
type ConfigKeys struct {
	Options []ConfigKey `json:"options"`
	// Kit has the names that cvlab-kit offers, by their key, such as agent or model; empty when no checkout is known.
	Kit map[string][]string `json:"kit"`
}

// ConfigKey is an option as a config writes it.
type ConfigKey struct {
	Key     string `json:"key"` // dotted, such as cvlab.gpus
	Meaning string `json:"meaning"`
	// Values says in a sentence which values it takes.
	Values string `json:"values"`
	Codes  Codes  `json:"codes,omitzero"`
}
