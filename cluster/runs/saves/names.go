// Package saves recognizes checkpoints. It knows how training scripts name and write their files,
// and the formats that they use. It has no clock and opens no files.
package saves

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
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

// isSource reports whether a file is code, configuration or documentation.
func isSource(name string) bool {
	return hasExt(name, ".py", ".pyc", ".ipynb", ".sh", ".yaml", ".yml", ".toml", ".md", ".html")
}

// mentions reports whether a word of name starts with one of the prefixes.
func mentions(name string, prefixes ...string) bool {
	for word := range strings.FieldsFuncSeq(strings.ToLower(name), func(r rune) bool { return !unicode.IsLetter(r) }) {
		if slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(word, p) }) {
			return true
		}
	}
	return false
}

// isCached reports whether a directory holds downloads or prepared data.
func isCached(dir string) bool {
	return slices.ContainsFunc(strings.Split(strings.ToLower(dir), "/"), func(part string) bool {
		return part == "data" || part == "datasets" || part == "hub" || strings.Contains(part, "cache")
	})
}

// IsData reports whether a file is named like predictions, features or a dataset, which programs
// save in the same formats as checkpoints.
func IsData(name string) bool {
	words := []string{"pred", "feat", "embed", "logit", "sample", "metric", "score", "label", "stats", "vocab", "token", "pretrained"}
	dir, base := path.Split(name)
	isDataName := mentions(base, words...) || mentions(base, "result", "output", "data", "cache")
	return isDataName || mentions(path.Base(dir), words...) || isCached(dir)
}

// IsNamedSave reports whether the name of a file says that it is a part of a checkpoint. Unlike
// IsCheckpoint, it is not satisfied by an extension such as .pt, so it may decide a deletion.
func IsNamedSave(name string) bool {
	_, holds := splitExt(name)
	return holds != anything && !IsData(name) && IsCheckpoint(name) && namesSave(name)
}

func namesSave(name string) bool {
	dir, base := path.Split(name)
	isSaveDir := saveDir(name) != "" || mentions(path.Base(dir), "checkpoint", "ckpt", "weights")
	isSaveName := mentions(base, "checkpoint", "ckpt", "model", "weights", "snapshot", "optim", "last", "latest", "final", "epoch", "step", "iter")
	return isSaveDir || isSaveName
}

// AmongData judges a file in a place that also has datasets and downloads, such as ./data or a home.
// mayBe is set if a training may have saved it as a checkpoint, and isNamed if its name says so.
func AmongData(name string) (mayBe, isNamed bool) {
	dir, base := path.Split(strings.ToLower(name))
	parent := path.Base(dir)
	isFetched := slices.ContainsFunc(strings.Split(dir, "/"), func(part string) bool {
		return part == "hub" || part == "site-packages" || strings.HasSuffix(part, "cache") || strings.HasPrefix(part, "models--")
	})
	isPrepared := parent == "raw" || mentions(parent, "processed", "preprocessed", "pretrained", "cache", "feat", "embed")
	_, holds := splitExt(base)
	isExplicit := mentions(base, "checkpoint", "ckpt") || (holds != anything && mentions(base, "best", "last", "latest"))
	isModel := isExplicit || (holds != anything && !IsData(base))
	mayBe = isModel && !isFetched && !isPrepared && IsCheckpoint(path.Join(parent, base))
	return mayBe, mayBe && (isExplicit || namesSave(name))
}

// Pattern replaces the numbers in a path, so that successive saves have the same result.
func Pattern(name string) string {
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

// numberedSave matches the name of a directory that holds one save.
const numberedSave = `(?:checkpoint|ckpt|snapshot|(?:global_)?step|epoch|iter)[-_=]?\d+`

var modelDir = regexp.MustCompile(`(?i)^(?:` + numberedSave + `|best(?:[-_]?(?:model|checkpoint|ckpt))?|(?:model|checkpoint|ckpt)[-_]best)$`)

// IsModelDir reports whether a directory is named like one checkpoint, such as checkpoint-500 or
// best_model.
func IsModelDir(dir string) bool { return modelDir.MatchString(path.Base(dir)) }

// numberedDir matches a path up to a directory that holds one save, such as checkpoint-500,
// global_step500 or checkpoints/500. Other numbered directories, such as version_1, hold whole
// runs.
var numberedDir = regexp.MustCompile(`(?i)^(.*(?:` + numberedSave + `|(?:checkpoint|ckpt)s?/\d+))/`)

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
