package cli

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// NameFlag is a flag whose value may refer to experiments by name. Names cannot be resolved while
// flags are parsed, because --server may follow, so the root command calls ResolveFlags.
type NameFlag struct {
	// Kind names the value in the help text.
	Kind string
	// HasName reports whether a value needs a lookup.
	HasName func(text string) bool
	// Store parses a value, resolves its names and stores the result.
	Store func(ctx context.Context, text string) error

	deferred []string
}

// Set stores a value without names at once, so that a syntax error is a flag error. Values are
// always stored in the order given.
func (f *NameFlag) Set(text string) error {
	if len(f.deferred) == 0 && !f.HasName(text) {
		return f.Store(context.Background(), text)
	}
	f.deferred = append(f.deferred, text)
	return nil
}

// String returns the default, which is empty.
func (*NameFlag) String() string { return "" }

// Type returns the value's name in the help text.
func (f *NameFlag) Type() string { return f.Kind }

// ResolveFlags resolves the names in a command's parsed flags.
func ResolveFlags(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		f, ok := flag.Value.(*NameFlag)
		for ok && err == nil && len(f.deferred) > 0 {
			if err = f.Store(cmd.Context(), f.deferred[0]); err != nil {
				err = fmt.Errorf("--%s: %w", flag.Name, err)
			}
			f.deferred = f.deferred[1:]
		}
	})
	return err
}

// ExperimentsFlag returns a flag that appends IDs, ranges and names of experiments to ids.
func (env *Env) ExperimentsFlag(ids *[]uint64) *NameFlag {
	return &NameFlag{Kind: "IDs", HasName: IsName, Store: func(ctx context.Context, text string) error {
		more, err := env.ExperimentIDs(ctx, []string{text})
		*ids = append(*ids, more...)
		return err
	}}
}

// SweepFlag returns a flag for the ID or name of a sweep. The ID 0 means no sweep.
func (env *Env) SweepFlag(id *uint64) *NameFlag {
	return &NameFlag{Kind: "ID", HasName: IsName, Store: func(ctx context.Context, text string) (err error) {
		if *id, err = strconv.ParseUint(text, 10, 64); err != nil {
			*id, err = env.SweepID(ctx, text)
		}
		return err
	}}
}
