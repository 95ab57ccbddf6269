package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/help"
	"github.com/deveronica/cvlab/fsm"
)

// maxRange is the maximum number of experiments in one range. Larger selections use --project and
// --status.
const maxRange = 10_000

// ParseIDs parses experiment IDs and ranges, such as 3 5-9 or 3,5-9.
func ParseIDs(args []string) ([]uint64, error) {
	var list []uint64
	for _, arg := range args {
		for word := range strings.SplitSeq(arg, ",") {
			from, to, isRange := strings.Cut(word, "-")
			a, err := ParseID(from)
			if err != nil {
				return nil, err
			}
			b := a
			if isRange {
				if b, err = ParseID(to); err != nil {
					return nil, err
				}
			}
			if b < a || b-a >= maxRange {
				return nil, exitcode.Usagef("Invalid range %q: expected an ascending range of at most %d runs, such as 3-9", word, maxRange)
			}
			for i := range b - a + 1 {
				list = append(list, a+i)
			}
		}
	}
	return list, nil
}

// ParseID parses an experiment ID, with or without a leading "#".
func ParseID(word string) (uint64, error) {
	id, err := strconv.ParseUint(strings.TrimPrefix(word, "#"), 10, 64)
	if err != nil || id == 0 {
		return 0, exitcode.Usagef("Invalid run ID %q. List runs with: cvlab queue", word)
	}
	return id, nil
}

// ParseStatuses parses comma-separated status names.
func ParseStatuses(list []string) ([]fsm.Status, error) {
	var found []fsm.Status
	for _, arg := range list {
		for word := range strings.SplitSeq(arg, ",") {
			if word == "paused" {
				return nil, exitcode.Usagef("Paused runs have the status pending. To list only them: cvlab queue --status paused")
			}
			if !slices.Contains(fsm.Statuses(), fsm.Status(word)) {
				return nil, exitcode.Usagef("Invalid status %q: expected pending, running, completed, failed, cancelled or held", word)
			}
			found = append(found, fsm.Status(word))
		}
	}
	return found, nil
}

// ExactArgs accepts exactly n arguments. See RangeArgs for what.
func ExactArgs(n int, what string) cobra.PositionalArgs { return RangeArgs(n, n, what) }

// MaxArgs accepts up to n arguments.
func MaxArgs(n int) cobra.PositionalArgs { return RangeArgs(0, n, "") }

// NoArgs accepts no arguments.
func NoArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 && cmd.HasSubCommands() {
		return UnknownCommand(cmd, args)
	}
	return MaxArgs(0)(cmd, args)
}

// RangeArgs accepts least to most arguments. The first line of what names the required arguments,
// such as "experiment ID". Any further lines are a hint that is printed after the usage.
func RangeArgs(least, most int, what string) cobra.PositionalArgs {
	name, _, _ := strings.Cut(what, "\n")
	hint := what[len(name):]
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return fmt.Errorf("%w%s", UsageError(cmd, "Missing "+name), hint)
		case len(args) > most:
			return fmt.Errorf("%w%s", UsageError(cmd, fmt.Sprintf("Unexpected argument %q", args[most])), hint)
		}
		return nil
	}
}

// UsageError returns a usage error that states a problem, followed by the command's synopsis.
func UsageError(cmd *cobra.Command, problem string) error {
	return exitcode.Usagef("%s. Usage: %s", problem, strings.Join(help.Synopsis(cmd), " | "))
}

// ParsePairs parses key=value flags.
func ParsePairs(flag string, list []string) (map[string]string, error) {
	if len(list) == 0 {
		return nil, nil
	}
	m := map[string]string{}
	for _, kv := range list {
		k, v, ok := strings.Cut(kv, "=")
		if !ok || k == "" {
			return nil, exitcode.Usagef("Invalid --%s %q: expected KEY=VALUE", flag, kv)
		}
		m[k] = v
	}
	return m, nil
}
