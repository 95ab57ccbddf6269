// Package saves recognizes checkpoints. It knows how training scripts name and write their files,
// and the formats that they use. It has no clock and opens no files.
package saves

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

func hasExt(name string, exts ...string) bool {
	return slices.Contains(exts, strings.ToLower(path.Ext(name)))
}

// IsMedia reports whether a file is an image, video or sound. No checkpoint depends on such files.
func IsMedia(name string) bool {
	return hasExt(name, ".png", ".jpg", ".jpeg", ".gif", ".webp", ".bmp", ".svg", ".pdf", ".tif", ".tiff", ".mp4", ".webm", ".avi", ".wav", ".mp3", ".flac")
}

// IsText reports whether a file is likely to consist of lines.
func IsText(name string) bool {
	return hasExt(name, ".log", ".out", ".err", ".txt", ".csv", ".tsv", ".jsonl", ".json")
}

// IsStream reports whether a file is of a kind that jobs write continuously and never save as a
// whole: a log, an event file or a database.
func IsStream(name string) bool {
	base := path.Base(name)
	return hasExt(base, ".log", ".out", ".err", ".wandb", ".lock") || strings.Contains(base, ".tfevents.") || Database(name) != ""
}

// Database returns the SQLite database of which a file is a part, or "".
func Database(name string) string {
	for _, suffix := range []string{"-wal", "-shm", "-journal"} {
		name = strings.TrimSuffix(name, suffix)
	}
	if hasExt(name, ".db", ".sqlite", ".sqlite3") {
		return name
	}
	return ""
}

// IsCheckpoint reports whether a file is named like a checkpoint or a part of one.
func IsCheckpoint(name string) bool {
	if hasExt(name, ".pt", ".pth", ".ckpt", ".bin", ".pkl", ".pickle", ".safetensors", ".npz", ".tar", ".keras", ".msgpack", ".distcp", ".joblib", ".pdparams") {
		return true
	}
	base := strings.ToLower(path.Base(name))
	named := func(word string) bool { return strings.Contains(base, word) }
	return !IsText(name) && !IsMedia(name) && slices.ContainsFunc([]string{"checkpoint", "ckpt", "model", "weights", "state"}, named)
}

// pattern replaces the numbers in a path, so that successive saves have the same result.
func pattern(name string) string {
	out := make([]byte, 0, len(name))
	for i := range len(name) {
		switch c := name[i]; {
		case c < '0' || c > '9':
			out = append(out, c)
		case len(out) == 0 || out[len(out)-1] != '#':
			out = append(out, '#')
		}
	}
	return string(out)
}

// numberedDir matches a path up to a directory that holds one save, such as checkpoint-500,
// global_step500 or checkpoints/500. Other numbered directories, such as version_1, hold whole runs.
var numberedDir = regexp.MustCompile(`(?i)^(.*(?:(?:checkpoint|ckpt|snapshot|step|epoch|iter)[-_=]?|(?:checkpoint|ckpt)s?/)\d+)/`)

// saveDir returns the directory of the save that contains a file, or "".
func saveDir(name string) string {
	if !strings.ContainsAny(path.Dir(name), "0123456789") {
		return ""
	}
	if m := numberedDir.FindStringSubmatch(name); m != nil {
		return m[1]
	}
	return ""
}
