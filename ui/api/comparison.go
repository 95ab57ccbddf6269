package api

// The parts of a RunComparison, in its order. All but the last make up a Setup.
const (
	PartCode       = "code"
	PartPackages   = "packages"
	PartData       = "data"
	PartImage      = "image"
	PartParameters = "parameters"
)

// The verdicts of a ComparedPart.
const (
	PartSame      = "same"
	PartDifferent = "different"
	// PartUnknown means that no difference was found, but not everything could be compared.
	PartUnknown = "unknown"
	// PartNone means that no experiment has such a part.
	PartNone = "none"
)

// RunComparison describes what some experiments ran with, and how that differs.
type RunComparison struct {
	Parts []ComparedPart `json:"parts"`
	// Interrupted is a note on the experiments whose results come from several attempts, if any.
	Interrupted string `json:"interrupted,omitempty"`
	Codes       Codes  `json:"codes,omitzero"`
}

// ComparedPart compares the code, packages, data, image or parameters of experiments.
type ComparedPart struct {
	Kind    string `json:"kind"`
	Verdict string `json:"verdict"`
	// Keys lists the entries that differ, such as package names. Same holds the others.
	Keys []string `json:"keys"`
	Same Params   `json:"same"`
	// Variants groups the experiments by their values, in the order of the request. It omits those
	// of which the part is unknown.
	Variants []Variant `json:"variants"`
	// Notes says what was not compared, and why.
	Notes []string `json:"notes"`
	Codes Codes    `json:"codes,omitzero"`
}

// Variant is a set of experiments with the same values for ComparedPart.Keys.
type Variant struct {
	Runs   []uint64 `json:"runs"`
	Values Params   `json:"values"`
}

// Setup maps code, packages, data and image to fingerprints, which are equal for experiments that
// used the same. A part that was not recorded is omitted. A fingerprint that starts with Unread
// identifies only the source of a part, which may have the same content as another.
type Setup map[string]string

// Unread starts the fingerprint of a part whose content could not be read.
const Unread = "?"
