package submit

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
)

// optionFlags defines a flag for each submission option. The flags write into r.
func optionFlags(env *cli.Env, flags *pflag.FlagSet, r *spec.Request) {
	for _, o := range spec.Options() {
		if o.Flag == "" {
			continue
		}
		help := o.Meaning().In(message.English)
		switch field := o.Of(r).(type) {
		case *string:
			flags.StringVar(field, o.Flag, "", help)
		case *bool:
			flags.BoolVar(field, o.Flag, false, help)
		case **bool:
			flags.VarPF(optionalBool{field}, o.Flag, "", help).NoOptDefVal = "true"
		case *int:
			flags.IntVar(field, o.Flag, 0, help)
		case **int:
			flags.Var(textFlag{"int", func(text string) error {
				n, err := strconv.Atoi(text)
				*field = &n
				return err
			}}, o.Flag, help)
		case *spec.Duration:
			flags.Var(field, o.Flag, help)
		case **spec.Duration:
			flags.Var(textFlag{"duration", func(text string) error {
				*field = new(spec.Duration)
				return (*field).Set(text)
			}}, o.Flag, help)
		case *[]string:
			if absolute := pathsIn(o.Key); absolute != nil {
				flags.Var(textFlag{"stringArray", func(text string) error {
					*field = append(*field, absolute(text))
					return nil
				}}, o.Flag, help+" (repeatable)")
			} else {
				flags.StringArrayVar(field, o.Flag, nil, help+" (repeatable)")
			}
		case *[]uint64:
			flags.Var(env.ExperimentsFlag(field), o.Flag, help)
		case *map[string]string:
			set := func(text string) error {
				more, err := cli.ParsePairs(o.Flag, []string{text})
				if *field == nil {
					*field = more
				}
				maps.Copy(*field, more)
				return err
			}
			if field == &r.Files {
				flags.Var(fileFlag(env, set), o.Flag, help+" (repeatable)")
			} else {
				flags.Var(textFlag{"KEY=VALUE", set}, o.Flag, help+" (repeatable)")
			}
		}
	}
}

// fileFlag returns the flag --file. It replaces the name of an experiment or a sweep in the source
// by its ID, and passes the value to set.
func fileFlag(env *cli.Env, set func(text string) error) *cli.NameFlag {
	hasName := func(text string) bool {
		_, source, _ := strings.Cut(text, "=")
		return cli.SourceHasName(source)
	}
	return &cli.NameFlag{Kind: "KEY=VALUE", HasName: hasName, Store: func(ctx context.Context, text string) error {
		if !hasName(text) {
			return set(text)
		}
		file, source, _ := strings.Cut(text, "=")
		source, err := env.ResolveSource(ctx, source)
		if err != nil {
			return err
		}
		return set(file + "=" + source)
	}}
}

// textFlag is a flag that is parsed by a function.
type textFlag struct {
	kind string
	set  func(text string) error
}

// Set parses the value.
func (f textFlag) Set(text string) error { return f.set(text) }

// String returns the default, which is empty.
func (f textFlag) String() string { return "" }

// Type returns the value's name in the help text.
func (f textFlag) Type() string { return f.kind }

// optionalBool is a boolean flag that distinguishes false from unset.
type optionalBool struct{ field **bool }

// Set parses the value, in Go's or YAML's spelling.
func (f optionalBool) Set(text string) error {
	switch strings.ToLower(text) {
	case "true", "yes", "on", "1":
		*f.field = new(true)
	case "false", "no", "off", "0":
		*f.field = new(false)
	default:
		return errors.New("use true or false")
	}
	return nil
}

// String returns the default, which is empty.
func (optionalBool) String() string { return "" }

// Type returns the value's name in the help text.
func (optionalBool) Type() string { return "bool" }
