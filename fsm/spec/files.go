package spec

import (
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// maxFiles is the maximum number of files from earlier runs that one experiment may name.
const maxFiles = 100

// The prefix and suffixes of a run's ID that select the best run of its sweep and a checkpoint, as
// in sweep:17:best. They are not part of the path: 17/best is a file with that name.
const (
	BestRun        = "sweep:"
	bestCheckpoint = ":best"
	lastCheckpoint = ":last"
)

// readFiles parses a map such as {init.pt: 17/checkpoints/latest.pt}. An entry replaces an earlier
// one with the same destination.
func readFiles(b *block, v *yamldoc.Value) error {
	said, err := texts(v)
	if err != nil {
		return err
	}
	if len(v.Pairs) > maxFiles {
		return message.Err("config.too_many_files", "count", len(v.Pairs), "limit", maxFiles)
	}
	files := slices.Clone(b.spec.Files)
	for _, p := range v.Pairs {
		f, err := earlierFile(p.Key.Value, said[p.Key.Value])
		if err != nil {
			return err
		}
		files = slices.DeleteFunc(files, func(o fsm.EarlierFile) bool { return o.Name == f.Name })
		files = append(files, f)
	}
	b.spec.Files = files
	return nil
}

func earlierFile(name, from string) (fsm.EarlierFile, error) {
	name = strings.TrimSuffix(strings.TrimPrefix(name, "./"), "/")
	if !fs.ValidPath(name) || name == "." || usertext.HasControl(name) || slices.Contains([]string{ConfigFile, JSONFile}, name) {
		return fsm.EarlierFile{}, message.Err("config.invalid_file_name", "value", usertext.Quote(name))
	}
	f, err := ParseSource(from)
	f.Name = name
	return f, err
}

// ParseSource parses [sweep:]ID followed by :best, :last, /PATH or :PATH. Before :best and :last,
// ID.N selects one of the run's trainings.
func ParseSource(source string) (fsm.EarlierFile, error) {
	var f fsm.EarlierFile
	run := strings.TrimLeft(source, " ")
	rest := ""
	run, f.BestRun = strings.CutPrefix(run, BestRun)
	if i := strings.IndexAny(run, ":/"); i >= 0 {
		run, rest = run[:i], run[i:]
		f.Path = strings.TrimSuffix(strings.TrimPrefix(rest[1:], "./"), "/")
	}
	valid := fs.ValidPath(f.Path) && f.Path != "." && !usertext.HasControl(f.Path)
	if word, _, _ := strings.Cut(strings.TrimSpace(rest), "/"); word == bestCheckpoint || word == lastCheckpoint {
		f.BestCheckpoint = word == bestCheckpoint
		f.LastCheckpoint = word == lastCheckpoint
		valid = strings.TrimRight(rest, "/ ") == word
		f.Path = ""
		id, number, _ := strings.Cut(run, ".")
		if n, err := strconv.Atoi(number); err == nil && n > 0 {
			run = id
			f.Training = n
		}
	}
	var err error
	f.Experiment, err = strconv.ParseUint(strings.TrimPrefix(strings.TrimSpace(run), "#"), 10, 63)
	if err != nil || f.Experiment == 0 || !valid {
		return fsm.EarlierFile{}, message.Err("config.not_earlier_file", "value", usertext.Quote(source))
	}
	return f, nil
}

// SourceOf returns the source of a file from an earlier run as a user writes it.
func SourceOf(f fsm.EarlierFile) string {
	run := strconv.FormatUint(f.Experiment, 10)
	if f.BestRun {
		run = BestRun + run
	}
	if f.Training > 0 && (f.BestCheckpoint || f.LastCheckpoint) {
		run += "." + strconv.Itoa(f.Training)
	}
	if f.BestCheckpoint {
		return run + bestCheckpoint
	}
	if f.LastCheckpoint {
		return run + lastCheckpoint
	}
	return run + "/" + f.Path
}

// FilesOf maps the destination of each file from an earlier run to its RUN/PATH.
func FilesOf(s *fsm.Spec) map[string]string {
	files := map[string]string{}
	for _, f := range s.Files {
		files[f.Name] = SourceOf(f)
	}
	return files
}
