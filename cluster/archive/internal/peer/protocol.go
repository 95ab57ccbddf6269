package peer

import (
	"encoding/binary"
	"io/fs"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// What archives ask each other.
const (
	AskList      = "list"      // the files of a run that the other has made or keeps
	AskRead      = "read"      // a part of one of them
	AskBegin     = "begin"     // what it has of a run; from here on the asker alone may change it, until end or the end of its connection
	AskEnd       = "end"       // the transfer is over; the connection may serve another one
	AskCommit    = "commit"    // a new record follows; answered when all that it names is there and durable
	AskTails     = "tails"     // how much it has of growing files; tails follow
	AskTailed    = "tailed"    // whether they were written
	AskSettle    = "settle"    // store the growing files like others: the run has ended
	AskTree      = "tree"      // the listing of a tree
	AskChunks    = "chunks"    // chunks by their digests
	AskPlant     = "plant"     // the listing of a tree follows, to be kept
	AskHas       = "has"       // which trees it has
	AskSum       = "sum"       // the SHA-256 of a part of a file
	AskState     = "state"     // the best state of a run that it can restore
	AskResolve   = "resolve"   // the path that a name leads to through links
	AskVersions  = "versions"  // its room, and a number for what it has of each experiment
	AskInventory = "inventory" // contents follow; its snapshots of an experiment, and where it has each
	AskSnapshot  = "snapshot"  // one of those snapshots
	AskVouch     = "vouch"     // contents follow; it verifies them, and drops none of them until end
	AskAmend     = "amend"     // like commit, with what Snapshot.Since returns for a snapshot that it has
	AskSaved     = "saved"     // the time of the newest save of a run that it has completely
)

// Protocol is the name on the mesh under which archives speak to each other.
const Protocol = "archive"

// Request is what one archive asks another.
type Request struct {
	Ask string   `json:"ask"`
	Run runs.Ref `json:"run,omitzero"`

	// Of a list: one page of it, as List has it. Without them, the whole list.
	After string `json:"after,omitempty"`
	Limit int    `json:"limit,omitempty"`

	// Of a file: which part of it, in bytes; whether to wait for it; and the version of the file
	// that was read so far.
	Path    string `json:"path,omitempty"`
	From    int64  `json:"from,omitempty"`
	Most    int    `json:"most,omitempty"`
	Wait    bool   `json:"wait,omitempty"`
	Version string `json:"version,omitempty"`

	Digests []store.Digest `json:"digests,omitempty"`

	Experiment  uint64        `json:"experiment,omitempty"`
	Experiments []uint64      `json:"experiments,omitempty"`
	Snapshots   []snapshot.ID `json:"snapshots,omitempty"`
	Removed     []string      `json:"removed,omitempty"`
	// Content and Spans say where the requested chunks are in a file of the experiment.
	Content store.Content `json:"content,omitzero"`
	Spans   []store.Span  `json:"spans,omitempty"`
}

// Listing is all that a machine has of a run.
type Listing struct {
	Files []runs.File `json:"files"` // sorted by path
	Links []runs.Link `json:"links,omitempty"`
	// Symlinks and Modes are as in runs.Page. Only the listing of a copy has them.
	Symlinks map[string]string      `json:"symlinks,omitempty"`
	Modes    map[string]fs.FileMode `json:"modes,omitempty"`
	// Absent has the files whose content is not on that machine. Those in Replaced are no loss.
	Absent   []runs.File `json:"absent,omitempty"`
	Replaced []string    `json:"replaced,omitempty"`
	// Environments is as in runs.Page.
	Environments []string `json:"environments,omitempty"`
	// Omitted has a sentence for what is not kept, such as links and pipes; at most 100.
	Omitted []string `json:"omitted,omitempty"`
	// Source is the ID of the machine whose files these are: the run's own, or one that has a copy.
	Source string `json:"source"`
	// CopiedAt is as in runs.Page.
	CopiedAt time.Time `json:"copied_at,omitzero"`
}

// Response is what it is told.
type Response struct {
	Listing *Listing   `json:"listing,omitempty"`
	Page    *runs.Page `json:"page,omitempty"`
	Sum     []byte     `json:"sum,omitempty"`
	Path    string     `json:"path,omitempty"`
	// Partly says that the listing does not come from the run's intact directory.
	Partly bool `json:"partly,omitempty"`
	// Rev and Ended are of the copy that the other has of a run; 0 is none.
	Rev   int64                    `json:"rev,omitempty"`
	Ended bool                     `json:"ended,omitempty"`
	Tails map[string]snapshot.Mark `json:"tails,omitempty"` // what it has of each growing file
	Has   []bool                   `json:"has,omitempty"`
	// NoTails says at a begin that there is nothing to settle.
	NoTails bool `json:"no_tails,omitempty"`

	// The following fields are those of plan.Machine.
	Room    plan.Room     `json:"room,omitzero"`
	Knows   []snapshot.ID `json:"knows,omitempty"`
	Owns    []runs.Ref    `json:"owns,omitempty"`
	Holds   []plan.Hold   `json:"holds,omitempty"`
	Leaving bool          `json:"leaving,omitempty"`

	// Listed is Holds for the contents of the snapshots that an inventory has named.
	Listed []Repeat `json:"listed,omitempty"`

	Versions []uint64  `json:"versions,omitempty"`
	Saved    time.Time `json:"saved,omitzero"`
}

// Repeat stands for equal holds in a row.
type Repeat struct {
	Hold  plan.Hold `json:"hold"`
	Count int       `json:"count"`
}

// EncodeContents returns the form in which contents follow a request.
func EncodeContents(contents []store.Content) []byte {
	data, _ := binary.Append(nil, binary.BigEndian, contents) // the type has a fixed size
	return data
}

// DecodeContents is the inverse of EncodeContents.
func DecodeContents(data []byte) []store.Content {
	contents := make([]store.Content, len(data)/binary.Size(store.Content{}))
	_, _ = binary.Decode(data, binary.BigEndian, contents) // data is long enough
	return contents
}
