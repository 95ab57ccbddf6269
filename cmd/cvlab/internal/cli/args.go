package cli

import (
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/fsm"
)

// maxRange is how many experiments one range may name; larger selections are made by --project and --status.
const maxRange = 10_000

// ParseIDs reads experiment numbers and ranges such as 3 5-9 or 3,5-9.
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
				return nil, exitcode.Usagef("%q: want a range of at most %d experiments, such as 3-9", word, maxRange)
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
		return 0, exitcode.Usagef("%q is not the number of an experiment; cvlab queue lists them", word)
	}
	return id, nil
}

// ParseStatuses reads status words, comma-separated.
func ParseStatuses(list []string) ([]fsm.Status, error) {
	var found []fsm.Status
	for _, arg := range list {
		for word := range strings.SplitSeq(arg, ",") {
			if !slices.Contains(fsm.Statuses(), fsm.Status(word)) {
				return nil, exitcode.Usagef("status %q is not one of pending, running, completed, failed, cancelled, held", word)
			}
			found = append(found, fsm.Status(word))
		}
	}
	return found, nil
}

// ExactArgs is cobra's ExactArgs with our exit code and a sentence about what is missing.
func ExactArgs(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return ArgError(cmd, what)
		}
		return nil
	}
}

// AtMostOneArg accepts zero or one argument.
func AtMostOneArg(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 {
			return ArgError(cmd, what)
		}
		return nil
	}
}

// AtLeastOneArg accepts one or more arguments.
func AtLeastOneArg(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return ArgError(cmd, what)
		}
		return nil
	}
}

// ArgError says what a command must be given.
func ArgError(cmd *cobra.Command, what string) error {
	return exitcode.Usagef("%s wants %s", strings.TrimPrefix(cmd.CommandPath(), "cvlab "), what)
}

// ParsePairs reads key=value flags.
func ParsePairs(flag string, list []string) (map[string]string, error) {
	if len(list) == 0 {
		return nil, nil
	}
	m := map[string]string{}
	for _, kv := range list {
		k, v, ok := strings.Cut(kv, "=")
		if !ok || k == "" {
			return nil, exitcode.Usagef("--%s %q: want KEY=VALUE", flag, kv)
		}
		m[k] = v
	}
	return m, nil
}
