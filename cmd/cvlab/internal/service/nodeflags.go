//go:build linux

package service

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
)

// commandWords returns the flags that were set as command-line arguments.
func commandWords(flags *pflag.FlagSet) []string {
	var words []string
	flags.VisitAll(func(f *pflag.Flag) {
		switch list, isList := f.Value.(pflag.SliceValue); {
		case !f.Changed || f.Name == config.WithParentFlag:
		case isList:
			for _, v := range list.GetSlice() {
				words = append(words, "--"+f.Name, v)
			}
		case f.Value.Type() == "bool" && f.Value.String() == "true":
			words = append(words, "--"+f.Name)
		case f.Value.Type() == "bool":
			words = append(words, "--"+f.Name+"=false")
		default:
			words = append(words, "--"+f.Name, f.Value.String())
		}
	})
	return words
}

// carryOver copies the options that a running node was started with, except those that are already
// set in flags.
func carryOver(flags *pflag.FlagSet, words []string, cwd string) error {
	was := pflag.NewFlagSet("up", pflag.ContinueOnError)
	was.ParseErrorsAllowlist.UnknownFlags = true // global flags, or those of another version
	(&config.NodeFlags{}).Define(was, false)
	if err := was.Parse(words); err != nil {
		return fmt.Errorf("read the running cvlab process's options: %w", err)
	}
	if err := config.AbsolutePaths(was, cwd); err != nil {
		return err
	}
	return each(was, func(f *pflag.Flag, values []string) error {
		if now := flags.Lookup(f.Name); now == nil || now.Changed {
			return nil
		}
		for _, v := range values {
			if err := flags.Set(f.Name, v); err != nil {
				return fmt.Errorf("carry over --%s: %w", f.Name, err)
			}
		}
		return nil
	})
}

// each calls visit for every flag that was set, with its values.
func each(flags *pflag.FlagSet, visit func(f *pflag.Flag, values []string) error) error {
	var err error
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Changed || err != nil {
			return
		}
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		err = visit(f, values)
	})
	return err
}
