package api

// Draft is an experiment in editable text form. A CloneRequest with its Config, Name, Code and Env
// submits the same experiment again.
type Draft struct {
	// Config includes the command and the options. Secrets are replaced by placeholders.
	Config string `json:"config"`
	// Name is the name that was specified outside the config, or "".
	Name string `json:"name"`
	// Code is the digest of the shipped code, or "". CodeSummary describes the code, and is "" if
	// the code is currently unavailable.
	Code        string `json:"code"`
	CodeSummary string `json:"code_summary"`
	// Env names the variables that were specified outside the config. Secrets names the settings
	// that have placeholders.
	Env     []string `json:"env"`
	Secrets []string `json:"secrets"`
	// Own reports whether the caller may use the values of Env and Secrets. Other callers must
	// supply their own.
	Own  bool   `json:"own"`
	User string `json:"user"`
	// Sweep and Count are the ID and size of the experiment's sweep, or null and 1 if it was
	// submitted alone.
	Sweep *uint64 `json:"sweep"`
	Count int     `json:"count"`
	// Unknown lists the keys of the parameter set that the config did not contain.
	Unknown []string `json:"unknown"`
	Codes   Codes    `json:"codes,omitzero"`
}

// CloneRequest is a submission that is based on the Draft of an experiment.
type CloneRequest struct {
	AddRequest
	// KeepEnv names the variables that retain their values from the original experiment.
	KeepEnv []string `json:"keep_env,omitempty"`
}

// Checked is the response for a submission that is still being edited: either a Preview or only a
// Problem.
type Checked struct {
	Preview
	Problem *Error `json:"problem,omitempty"`
}

// ConfigKeys holds the completions that an editor can offer for a config.
type ConfigKeys struct {
	Options []ConfigKey `json:"options"`
	// Kit maps keys such as agent or model to the names that cvlab-kit offers. It is empty if no
	// checkout is known.
	Kit map[string][]string `json:"kit"`
}

// ConfigKey describes an option as it is written in a config.
type ConfigKey struct {
	Key     string `json:"key"` // dotted, such as cvlab.gpus
	Meaning string `json:"meaning"`
	// Values describes the accepted values in one sentence.
	Values string `json:"values"`
	Codes  Codes  `json:"codes,omitzero"`
}
