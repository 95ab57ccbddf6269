package stall

import (
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/node/internal/stack"
)

// activity is a sample of what an attempt has written on one machine.
type activity struct {
	Output stamp  `json:"output"`
	Redraw redraw `json:"redraw,omitzero"`
	// Files is a hash of the names, sizes and times of the files in the run directory.
	Files uint64 `json:"files"`
	// Writes holds the counters of its processes, which also cover files elsewhere.
	Writes map[int]writes `json:"writes,omitempty"`
	// Frozen reports that it cannot execute.
	Frozen bool `json:"frozen,omitempty"`
	// Blocked reports that one of its processes is blocked on a file.
	Blocked bool `json:"blocked,omitempty"`
}

// stamp changes whenever a file is written.
type stamp struct {
	Size     int64 `json:"size"`
	Modified int64 `json:"modified"` // Unix time in nanoseconds
}

func stampOf(info fs.FileInfo) stamp { return stamp{info.Size(), info.ModTime().UnixNano()} }

// writes counts the bytes that a process and its exited children have written.
type writes struct {
	Stored uint64 `json:"stored"` // to storage; tmpfs, FUSE and ZFS may not count
	All    uint64 `json:"all"`    // to any descriptor
}

// bulkWrite is the amount of unclassified writes between two samples that counts as progress. The
// timers of event loops and drivers write a few bytes to pipes even in a deadlock.
const bulkWrite = 64 << 10

// printedSince reports whether the output has something new after an earlier sample.
func (a activity) printedSince(old activity) bool {
	return a.Output != old.Output && !a.Redraw.repeats(old.Redraw)
}

// progressedSince reports whether anything new was written after an earlier sample.
func (a activity) progressedSince(old activity) bool {
	if a.printedSince(old) || a.Files != old.Files {
		return true
	}
	// Redraws are writes too, and storage counts them in pages of an unknown size.
	redrawn := uint64(max(0, a.Output.Size-old.Output.Size))
	for pid, now := range a.Writes {
		if was := old.Writes[pid]; (redrawn == 0 && now.Stored > was.Stored) || now.All >= was.All+redrawn+bulkWrite {
			return true
		}
	}
	return false
}

func readWrites(processes []stack.Process) map[int]writes {
	all := map[int]writes{}
	for _, p := range processes {
		io := p.Dir().Numbers("io")
		if stored, ok := io["write_bytes"]; ok {
			all[p.PID] = writes{Stored: uint64(stored), All: uint64(io["wchar"])}
		}
	}
	return all
}

// Limits of hashFiles. Writes beyond them still show in the counters of the processes.
const (
	maxEntries             = 10_000
	maxEntriesPerDirectory = 1_000
)

// hashFiles hashes the metadata of the files below dir, breadth first, so that it reaches metrics
// and checkpoints before large trees. Unreadable entries are skipped, and links are not followed.
func hashFiles(root *os.Root, dir string) (sum uint64) {
	budget := maxEntries
	for queue := []string{dir}; len(queue) > 0 && budget > 0; queue = queue[1:] {
		d, err := root.OpenFile(queue[0], os.O_RDONLY|unix.O_DIRECTORY, 0)
		if err != nil {
			continue
		}
		entries, _ := d.Readdir(maxEntriesPerDirectory) // a partial listing is useful too
		budget -= len(entries)
		if info, err := d.Stat(); err == nil && len(entries) == maxEntriesPerDirectory {
			sum += hashOf(queue[0], info) // covers the creation of the other entries
		}
		_ = d.Close()
		for _, info := range entries {
			switch name := path.Join(queue[0], info.Name()); {
			case isBackground(strings.TrimPrefix(name, dir+"/")):
			case info.IsDir():
				queue = append(queue, name)
			default:
				sum += hashOf(name, info)
			}
		}
	}
	return sum
}

func hashOf(name string, info fs.FileInfo) uint64 {
	h := fnv.New64a()
	_, _ = fmt.Fprint(h, name, stampOf(info)) // a hash does not fail
	return h.Sum64()
}

// isBackground reports whether a file of the run directory changes regardless of the program's
// progress: the node's system metrics, and the files of the W&B service. The calls to wandb.log
// are in cvlab's journal beside them.
func isBackground(name string) bool {
	return name == metrics.SystemFile ||
		(path.Base(path.Dir(name)) == "wandb" && !strings.HasPrefix(path.Base(name), "cvlab-"))
}
