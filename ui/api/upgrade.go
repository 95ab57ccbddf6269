package api

// Program is a cvlab binary's description of itself.
type Program struct {
	SHA256   string `json:"sha256"`
	Version  string `json:"version"`
	Platform string `json:"platform"` // such as linux/amd64
	// Oldest and Newest are the range of state versions that the binary supports.
	Oldest int    `json:"oldest"`
	Newest int    `json:"newest"`
	Node   string `json:"node"` // ID of a machine that has the binary
}

// ProgramOf describes the binary that a machine runs.
type ProgramOf struct {
	Node     string `json:"node"` // ID
	SHA256   string `json:"sha256"`
	Version  string `json:"version"`
	Platform string `json:"platform"`
	File     string `json:"file"` // path of the binary
	// Ready reports whether the node has a leader and follows its log.
	Ready bool `json:"ready"`
	// Obstacle is the reason why the machine cannot replace its binary automatically. It is empty
	// if it can.
	Obstacle string `json:"obstacle"`
	// Prepared is the requested binary, and PreparedFile is its path on that machine.
	Prepared     *Program  `json:"prepared"`
	PreparedFile string    `json:"prepared_file"`
	Upgrade      *Upgraded `json:"upgrade"` // the last upgrade, or null
	Codes        Codes     `json:"codes,omitzero"`
}

// Values of Upgraded.State.
const (
	UpgradeBegun   = "begun"
	UpgradeDone    = "done"
	UpgradePutBack = "put_back" // the old binary is running again
	UpgradeFailed  = "failed"   // the old binary was not restored or also fails
)

// Upgraded is the outcome of one machine's upgrade.
type Upgraded struct {
	SHA256 string `json:"sha256"` // checksum of the new binary
	State  string `json:"state"`
	Reason string `json:"reason"` // why the upgrade did not complete
	Codes  Codes  `json:"codes,omitzero"`
}

// ProgramStep is the body of POST /api/devices/{node}/program.
type ProgramStep struct {
	Program Program `json:"program"`
	// Replace makes the machine switch to the binary. Otherwise it only fetches and validates it.
	Replace bool `json:"replace"`
}
