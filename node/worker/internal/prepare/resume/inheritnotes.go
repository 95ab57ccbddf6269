package resume

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
)

// The maximum number of paths that a message names in the state, and in the job's output.
const (
	pathsInState  = 5
	pathsInOutput = 50
)

// omission describes the files of an earlier attempt that a new one does not get.
type omission struct {
	run  runs.Ref
	rank int
	got  archive.Restored
	lost message.Message // set if nothing could be restored
}

// describe returns one message for each reason why files were omitted, with up to limit paths.
func describe(omissions []omission, limit int) (list []message.Message) {
	for _, o := range omissions {
		if !o.lost.IsZero() {
			list = append(list, o.lost)
		}
		if len(o.got.Missing) > 0 {
			list = append(list, message.New("resume.files_missing", "paths", namePaths(o.got.Missing, limit), "attempt", o.run.Attempt, "experiment", o.run.Experiment))
		}
		if len(o.got.Skipped) > 0 {
			list = append(list, message.New("resume.files_skipped", "path", printable(o.got.Skipped[0]), "attempt", o.run.Attempt, "experiment", o.run.Experiment))
		}
		if len(o.got.Environments) > 0 && limit == pathsInOutput { // no progress is missing
			list = append(list, message.New("resume.environments_left_out", "paths", namePaths(o.got.Environments, limit), "attempt", o.run.Attempt))
		}
		if len(o.got.HeldBack) > 0 {
			list = append(list, o.heldBack(limit))
		}
	}
	return list[:min(len(list), pathsInState)]
}

func (o omission) heldBack(limit int) message.Message {
	example := "PATH"
	if held := o.got.HeldBack; len(held) == 1 && held[0] == printable(held[0]) {
		example = cmdline.ShellWord(held[0])
	}
	command := fmt.Sprintf("cvlab get %d %s --attempt %d", o.run.Experiment, example, o.run.Attempt)
	if o.rank > 0 {
		command += fmt.Sprintf(" --rank %d", o.rank)
	}
	return runs.HeldBack(o.got.Complete, o.run.Attempt, describeEvidence(o.got.Evidence), namePaths(o.got.HeldBack, limit), command)
}

func describeEvidence(e runs.Evidence) message.Message {
	switch e.Cause {
	case runs.CauseOpen:
		return message.New("resume.evidence_open", "path", printable(e.Path))
	case runs.CauseTruncated:
		return message.New("resume.evidence_truncated", "path", printable(e.Path))
	case runs.CauseBurst:
		return message.New("resume.evidence_burst", "path", printable(e.Path))
	}
	return message.New("resume.evidence_unreachable")
}

// namePaths lists up to limit paths, and counts the rest.
func namePaths(paths []string, limit int) message.Message {
	var names []string
	for _, name := range paths[:min(len(paths), limit)] {
		names = append(names, printable(name))
	}
	if len(paths) > limit {
		return message.New("resume.more_paths", "paths", strings.Join(names, ", "), "count", len(paths)-limit)
	}
	return message.Plain(strings.Join(names, ", "))
}

// printable shortens a path that a job chose, and quotes it if it has control characters.
func printable(name string) string {
	if strings.ContainsFunc(name, unicode.IsControl) {
		name = strconv.Quote(name)
	}
	return message.Clip(name, 200)
}
