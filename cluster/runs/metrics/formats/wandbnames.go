package formats

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// journalName matches the journals of cvlab_hooks/wandb.py: the rank, a time, and W&B's run
// directory.
var journalName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^wandb/cvlab-(\d{1,9})-\d+-([^/]+)\.jsonl$`) })

// wandbOwn matches the logs, media and metadata that W&B keeps in a run's directory or beside it.
var wandbOwn = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:^|/)wandb/(?:debug[^/]*\.log$|(?:offline-)?run-[^/]+/(?:logs|tmp|files/(?:media|code|output\.log|wandb-[^/]*))(?:/|$))`)
})

// newWandb returns the reader for a .wandb file or a journal, and nil for other files.
func newWandb(file string) Reader {
	switch {
	case path.Ext(file) == ".wandb":
		return newWandbReader(file)
	case IsWandb(file):
		return newWandbJournal(file)
	}
	return nil
}

func IsWandb(file string) bool {
	_, dir := WandbSource(file)
	return dir != ""
}

// WandbSource returns the rank and the name of W&B's run directory for a .wandb file or a journal.
func WandbSource(file string) (rank int, dir string) {
	if path.Ext(file) == ".wandb" {
		return 0, path.Base(path.Dir(file))
	}
	if !strings.HasPrefix(file, "wandb/cvlab-") {
		return 0, ""
	}
	m := journalName().FindStringSubmatch(file)
	if m == nil {
		return 0, ""
	}
	rank, _ = strconv.Atoi(m[1]) // validated by the pattern
	return rank, m[2]
}

// OwnedByWandb reports whether a file or directory is W&B's own and has no curves.
func OwnedByWandb(name string) bool {
	return strings.Contains(name, "wandb/") && wandbOwn().MatchString(name)
}

// withoutJournaled removes the .wandb files whose runs have a journal.
func withoutJournaled(files []string) []string {
	journaled := map[string]bool{}
	for _, file := range files {
		if _, dir := WandbSource(file); dir != "" && path.Ext(file) != ".wandb" {
			journaled[dir] = true
		}
	}
	return slices.DeleteFunc(files, func(file string) bool {
		_, dir := WandbSource(file)
		return path.Ext(file) == ".wandb" && journaled[dir]
	})
}

// IsRetractedJournal reports whether file is a journal that has given way to a .wandb file among
// found, the result of MostLikely. The hook removes a journal that it cannot continue.
func IsRetractedJournal(file string, found []string) bool {
	_, dir := WandbSource(file)
	if dir == "" || path.Ext(file) == ".wandb" {
		return false
	}
	return slices.ContainsFunc(found, func(other string) bool {
		return path.Ext(other) == ".wandb" && path.Base(path.Dir(other)) == dir
	})
}

// WandbRunOf returns one name for all files of an online run, which gets a new directory
// run-TIME-ID each time it resumes. An offline run cannot resume. Other files keep their own name.
func WandbRunOf(file string) string {
	rank, dir := WandbSource(file)
	if parts := strings.SplitN(dir, "-", 3); len(parts) == 3 && parts[0] == "run" {
		return fmt.Sprintf("wandb/%d-%s", rank, parts[2])
	}
	return file
}
