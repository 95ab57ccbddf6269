package api

import (
	"encoding/hex"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// CodeSnapshot is a working tree as it is shipped with an experiment.
type CodeSnapshot struct {
	// Commit and Branch are git's, empty without a repository or on no branch.
	Commit string `json:"commit"`
	Branch string `json:"branch"`
	// Changed is how many files differ from the commit, new ones included; Diff is how the tracked ones do, as git writes it.
	Changed int        `json:"changed"`
	Diff    string     `json:"diff"`
	Files   []CodeFile `json:"files"` // sorted by path
	// Owner is the user who has shipped it. The server sets it.
	Owner string `json:"owner,omitempty"`
}

// CodeFile is one file of a snapshot.
type CodeFile struct {
	Path       string `json:"path"`   // with slashes
	Size       int64  `json:"size"`   // bytes
	SHA256     string `json:"sha256"` // hex; empty of a link
	Executable bool   `json:"executable,omitempty"`
	// Modified is the time that runs see, in seconds since 1970. Without it they see a fixed one.
	Modified int64 `json:"modified,omitempty"`
	// Link is where a symbolic link points. One that leads out of the tree leads to the same place on the machine that runs it.
	Link string `json:"link,omitempty"`
}

// CodeShipped is the answer to a CodeSnapshot: the name to submit, or what must be sent before.
type CodeShipped struct {
	Digest  string    `json:"digest"`
	Missing []CodeGap `json:"missing"`
}

// CodeGap is content that a server lacks.
type CodeGap struct {
	SHA256 string `json:"sha256"`
	Have   int64  `json:"have"` // bytes that are there already
}

// CodeOwnFiles is where a snapshot has what cvlab adds to a working tree, such as what git needs.
const CodeOwnFiles = ".cvlab/"

// Limits of a snapshot.
const (
	MaxCode      = 1 << 30 // bytes of all files
	MaxCodeFiles = 100_000
	MaxCodeDiff  = 1 << 20 // bytes
)

// Summary says in a few words what a snapshot is.
func (s CodeSnapshot) Summary() string { return s.Message().String() }

// Message says in a few words what a snapshot is.
func (s CodeSnapshot) Message() message.Message {
	total, files := int64(0), 0
	for _, f := range s.Files {
		if !strings.HasPrefix(f.Path, CodeOwnFiles) {
			files++
		}
		total += f.Size
	}
	m := message.New("api.snapshot_mib", "files", files, "size", fmt.Sprintf("%.1f", float64(total)/(1<<20)))
	if total < 1<<20 {
		m = message.New("api.snapshot_kib", "files", files, "size", (total+1023)>>10)
	}
	if s.Commit != "" {
		m = message.New("api.snapshot_commit", "code", m, "commit", s.Commit[:min(7, len(s.Commit))])
	}
	if s.Branch != "" {
		m = message.New("api.snapshot_branch", "code", m, "branch", s.Branch)
	}
	if s.Changed > 0 {
		m = message.New("api.snapshot_modified", "code", m, "files", s.Changed)
	}
	return m
}

// Check refuses a snapshot that could not be unpacked, or not only into its own directory.
func (s CodeSnapshot) Check() error {
	bad := func(why message.Message) error {
		return NewError(http.StatusUnprocessableEntity, message.New("api.snapshot_invalid", "reason", why))
	}
	if len(s.Files) == 0 || len(s.Files) > MaxCodeFiles {
		return bad(message.New("api.snapshot_file_count", "files", len(s.Files), "limit", MaxCodeFiles))
	}
	if len(s.Diff) > MaxCodeDiff+100 || len(s.Commit) > 64 || len(s.Branch) > MaxName {
		return bad(message.New("api.snapshot_commit_too_long"))
	}
	total, last := int64(0), ""
	links := map[string]bool{}
	for _, f := range s.Files {
		sum, err := hex.DecodeString(f.SHA256)
		switch {
		case !fs.ValidPath(f.Path) || f.Path == "." || len(f.Path) > MaxFilePath || strings.ContainsRune(f.Path, 0):
			return bad(message.New("api.snapshot_path_outside", "file", message.Clip(f.Path, 100)))
		case f.Path <= last:
			return bad(message.New("api.snapshot_unsorted", "file", message.Clip(f.Path, 100)))
		case f.Link == "" && (err != nil || len(sum) != 32 || f.Size < 0 || f.Size > MaxCode):
			return bad(message.New("api.snapshot_checksum_missing", "file", message.Clip(f.Path, 100)))
		case f.Link != "" && (len(f.Link) > MaxFilePath || strings.ContainsRune(f.Link, 0) || f.SHA256 != "" || f.Size != 0):
			return bad(message.New("api.snapshot_link_invalid", "file", message.Clip(f.Path, 100)))
		}
		for dir := path.Dir(f.Path); dir != "."; dir = path.Dir(dir) {
			if links[dir] {
				return bad(message.New("api.snapshot_below_link", "file", message.Clip(f.Path, 100)))
			}
		}
		links[f.Path] = true // nothing lies below a file either
		last = f.Path
		if total += f.Size; total > MaxCode {
			return NewError(http.StatusRequestEntityTooLarge, message.New("api.code_too_large"), message.New("api.data_in_place"))
		}
	}
	return nil
}
