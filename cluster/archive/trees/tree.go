package trees

import (
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// ID identifies a tree. It covers the header, and the names, types and content of the entries.
type ID = store.Digest

// ParseID parses the result of ID.String.
func ParseID(text string) (ID, error) { return store.ParseDigest(text) }

// Kind selects the rules for a tree's links, caches and credentials.
type Kind string

// The kinds of trees. Pretrained weights are datasets.
const (
	Dataset     Kind = "dataset"
	Environment Kind = "environment"
)

// Header describes whose tree it is and which part of a directory it covers. It is part of the ID.
type Header struct {
	Owner string `json:"owner"`
	Kind  Kind   `json:"kind"`
	// Lineage is shared by all versions of a dataset or environment, such as its name or path.
	Lineage string `json:"lineage,omitempty"`
	// Include limits the tree to these relative paths and everything below them. If it is empty,
	// the tree covers the whole directory.
	Include []string `json:"include,omitempty"`
	// Exclude lists relative paths to leave out, with everything below them that Include does not
	// name.
	Exclude []string `json:"exclude,omitempty"`
}

// selects reports whether the tree covers a relative path.
func (h *Header) selects(path string) bool {
	// closest returns the length of the longest of dirs that contains path, or -1.
	closest := func(dirs []string) int {
		n := -1
		for _, dir := range dirs {
			if within(path, dir) {
				n = max(n, len(dir))
			}
		}
		return n
	}
	excluded := closest(h.Exclude)
	return closest(h.Include) > excluded || (len(h.Include) == 0 && excluded < 0)
}

// includedIn returns the sorted names in dir that lead to included paths.
func (h *Header) includedIn(dir string) []string {
	var names []string
	for _, path := range h.Include {
		if rest, ok := subpath.Rel(path, dir); ok && rest != "" {
			name, _, _ := strings.Cut(rest, "/")
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// isDirectory reports whether the tree is a directory of unregistered data, whose lineage is its
// path. Its included paths need not exist.
func (h *Header) isDirectory() bool { return h.Kind == Dataset && strings.HasPrefix(h.Lineage, "/") }

// normalized returns h with sorted paths, so that their order does not affect the ID.
func (h Header) normalized() Header {
	h.Include = slices.Compact(slices.Sorted(slices.Values(h.Include)))
	h.Exclude = slices.Compact(slices.Sorted(slices.Values(h.Exclude)))
	return h
}

func (h *Header) validate() error {
	if h.Kind != Dataset && h.Kind != Environment {
		return invalid("unknown kind %.40q", h.Kind)
	}
	if len(h.Owner) > maxPath || len(h.Lineage) > maxPath || len(h.Include) > maxSelected || len(h.Exclude) > maxSelected {
		return invalid("the header is too long")
	}
	for _, path := range slices.Concat(h.Include, h.Exclude) {
		if !validPath(path) {
			return invalid("%.200q is not a clean relative path", path)
		}
	}
	return nil
}

// Summary describes a tree, independently of any machine.
type Summary struct {
	ID ID `json:"id"`
	Header
	Files int64 `json:"files"` // regular files
	Bytes int64 `json:"bytes"` // their total size
}

// Info describes what this machine holds of a tree.
type Info struct {
	Summary
	Original string    // the user's directory, if it matched when it was last checked
	Added    int       // entries beside the version in Original at that check, without locks and caches
	Copy     bool      // a complete copy exists
	Partial  bool      // an incomplete copy exists
	InUse    bool      // a Lease is held
	LastUsed time.Time // of the last Lease, or when the tree arrived
}

// Complete reports whether runs on this machine can use the tree.
func (i Info) Complete() bool { return i.Copy || i.Original != "" }

// Progress is the state of a scan or copy. The totals are zero until they are known.
type Progress struct {
	Files, TotalFiles int64
	Bytes, TotalBytes int64
	Copying           bool // Snapshot has finished scanning
}

// Result is the outcome of Scan or Snapshot.
type Result struct {
	Summary
	// Omitted lists the first paths whose content is not in the tree; OmittedCount counts them all.
	Omitted      []Omission
	OmittedCount int
	// NewBytes is the content that Snapshot stored, without what it shares with other copies.
	NewBytes int64
}

// Omission is a path of the source whose content does not travel.
type Omission struct {
	Path   string // relative to the source
	Reason Reason
}

// Reason is the cause of an Omission.
type Reason string

// The reasons for omissions.
const (
	Credential   Reason = "credential"    // a credential file or hub token
	Special      Reason = "special"       // a pipe, socket, device or kernel file
	NodeData     Reason = "node_data"     // the node's data directory, or a link into it
	LinkLoop     Reason = "link_loop"     // a link to a directory that contains the source or the link
	BrokenLink   Reason = "broken_link"   // kept as a link; its target does not exist
	ExternalLink Reason = "external_link" // kept as a link to an interpreter or system file
)
