package cli

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/fsm/spec"
)

// maxSuggestions is the number of commands that an error offers.
const maxSuggestions = 3

// UnknownCommand returns the error for arguments of which the first is not a subcommand of cmd.
func UnknownCommand(cmd *cobra.Command, args []string) error {
	word := args[0]
	if advice := taskAdvice(strings.ToLower(word)); advice != "" && !cmd.HasParent() {
		return exitcode.Usagef("Unknown command %q. %s", word, advice)
	}
	advice := "See " + cmd.CommandPath() + " --help"
	meant := suggestions(cmd, strings.ToLower(word))
	if cmd.HasParent() {
		if elsewhere := search(cmd.Root(), named(word)); len(meant) == 0 && len(elsewhere) == 1 {
			meant = []string{"cvlab " + elsewhere[0]}
		}
	} else if len(args) > 1 && len(search(cmd, named(word))) == 0 {
		if verb := search(cmd, named(args[1])); len(verb) == 1 { // the first word may be a wrong noun
			meant = verb
		}
	}
	for i, path := range meant {
		if !cmd.HasParent() && strings.Contains(path, " ") {
			meant[i] = "cvlab " + path
		}
	}
	if len(meant) > 0 {
		advice = "Did you mean " + strings.Join(meant, " or ") + "?"
	}
	wantsNewReport := cmd.Name() == "report" && (len(meant) == 0 || meant[0] == "save")
	if wantsNewReport {
		advice += "\nTo make a report of some runs:\n  cvlab table 17-20 -o report.md\n  cvlab report save report.md"
	}
	return exitcode.Usagef("Unknown command %q. %s", word, advice)
}

// taskAdvice returns the way to do the task that a guessed command stands for, if naming a
// command is not enough.
func taskAdvice(word string) string {
	switch word {
	case "list", "history", "find", "filter":
		return "Did you mean queue?\nList finished runs too: cvlab queue --all\nFind a run by a word or a value: cvlab queue 'lr=0.1'"
	case "continue", "extend":
		return "To train a run for more epochs: cvlab rerun ID --continue --set epochs=N"
	case "clean", "cleanup", "prune", "gc":
		return "Did you mean delete?\nSee what uses the space: cvlab storage\n" +
			"Keep only the best checkpoint of each run: cvlab delete --mine --checkpoints"
	case "tensorboard", "tb":
		return "Download the runs, and start TensorBoard on your own computer:\n" +
			"  cvlab get 17-19 DIR -o tb   # DIR is where the program writes its events\n" +
			"  tensorboard --logdir tb\nLearn more: cvlab help recipes"
	case "note", "notes", "annotate", "comment":
		return "Label a run with: cvlab tag ID TAG\nWrite longer notes on its page in the web UI: cvlab open ID"
	}
	return ""
}

// lengthFlag matches the options with which programs set how long they train.
var lengthFlag = regexp.MustCompile(`epoch|step|iter`)

// flagAdvice returns the command for the task that an unknown flag of cmd suggests, or "".
func flagAdvice(cmd *cobra.Command, flag string) string {
	run := "ID"
	if args := cmd.Flags().Args(); len(args) > 0 {
		run = args[0]
	}
	repeats := slices.Contains([]string{"resume", "retry", "rerun"}, cmd.Name())
	switch {
	case repeats && lengthFlag.MatchString(flag):
		return "To train a run for longer: " + ContinueCommand(run, flag+"=N")
	case cmd.Name() == "resume":
		return "This command resumes machines. To go on from a run's checkpoint: " + ContinueCommand(run)
	case cmd.Name() == "rerun" && slices.Contains([]string{"sweep", "status", "failed"}, flag):
		return RetrySweepAdvice("ID")
	}
	return ""
}

// suggestions returns the commands below cmd that word may stand for. It tries, in order, the
// names that other tools use, commands further down, abbreviations and typos.
func suggestions(cmd *cobra.Command, word string) []string {
	for _, matches := range []func(c *cobra.Command) bool{
		func(c *cobra.Command) bool { return c.Parent() == cmd && slices.Contains(c.SuggestFor, word) },
		func(c *cobra.Command) bool { return c.Parent() == cmd && isSynonym(c.Name(), word) },
		func(c *cobra.Command) bool { return c.Name() == word || slices.Contains(c.SuggestFor, word) },
		func(c *cobra.Command) bool {
			return c.Parent() == cmd && len(word) > 1 && strings.HasPrefix(c.Name(), word)
		},
		func(c *cobra.Command) bool { return c.Parent() == cmd && isTypo(word, c.Name()) },
		func(c *cobra.Command) bool { return isTypo(word, c.Name()) },
	} {
		if found := search(cmd, matches); len(found) > 0 {
			return found[:min(len(found), maxSuggestions)]
		}
	}
	return nil
}

// search returns the paths, relative to parent, of the visible commands below it that match.
func search(parent *cobra.Command, matches func(*cobra.Command) bool) (paths []string) {
	for _, c := range parent.Commands() {
		if c.Hidden {
			continue
		}
		if matches(c) {
			paths = append(paths, c.Name())
		}
		for _, path := range search(c, matches) {
			paths = append(paths, c.Name()+" "+path)
		}
	}
	return paths
}

func named(name string) func(*cobra.Command) bool {
	return func(c *cobra.Command) bool { return c.Name() == name }
}

// isSynonym reports whether two verbs mean the same under any noun.
func isSynonym(a, b string) bool {
	return slices.ContainsFunc([][]string{
		{"list", "ls"}, {"rm", "remove", "delete", "del", "revoke"}, {"add", "create", "new", "invite", "save", "set"},
	}, func(verbs []string) bool { return slices.Contains(verbs, a) && slices.Contains(verbs, b) })
}

// isTypo reports whether word is a plausible misspelling of name. Two edits turn short words into
// unrelated ones, such as list into limit or restart into restore, so those may have only one.
func isTypo(word, name string) bool {
	if len(word) > 7 {
		return spec.Nearest(word, []string{name}) != ""
	}
	for word != "" && name != "" && word[0] == name[0] {
		word = word[1:]
		name = name[1:]
	}
	for word != "" && name != "" && word[len(word)-1] == name[len(name)-1] {
		word = word[:len(word)-1]
		name = name[:len(name)-1]
	}
	swapped := len(word) == 2 && len(name) == 2 && word[0] == name[1] && word[1] == name[0]
	return swapped || (len(word) <= 1 && len(name) <= 1)
}

// FlagError converts an error in the flags of cmd to a usage error, with the flag that was probably
// meant.
func FlagError(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return exitcode.Usagef("%w. See %s --help", err, cmd.CommandPath())
	}
	// The flag probably belongs to a misspelled command.
	if args := cmd.Flags().Args(); len(args) > 0 && cmd.HasSubCommands() && (!cmd.HasParent() || cmd.ValidateArgs(args[:1]) != nil) {
		return UnknownCommand(cmd, args)
	}
	word := strings.ToLower(unknown.GetSpecifiedName())
	if instead := kitFlags[word]; instead != "" && (!cmd.HasParent() || cmd.Flags().Lookup("client-only") != nil) {
		return exitcode.Usagef("--%s is a flag of cvlab-kit's app.py. %s\nLearn more: cvlab help migration#from-cvlab-kit", word, instead)
	}
	if (word == "all" || word == "a") && cmd.Flag("mine") != nil {
		return exitcode.Usagef("%w. %s", err, selectAllHint)
	}
	if advice := flagAdvice(cmd, word); advice != "" {
		return exitcode.Usagef("%w. %s", err, advice)
	}
	if (word == "machine" || word == "node") && cmd.Flag("device") != nil {
		return exitcode.Usagef("%w. Choose a machine with --device MACHINE, or their number with --machines", err)
	}
	for _, o := range spec.Options() { // a config key may differ from its flag
		if o.Key == word && o.Flag != word && cmd.Flag(o.Flag) != nil {
			return exitcode.Usagef("%w. Did you mean --%s? See %s --help", err, o.Flag, cmd.CommandPath())
		}
	}
	var typos, longer []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		switch {
		case f.Hidden || len(word) < 2:
		case isTypo(word, f.Name):
			typos = append(typos, "--"+f.Name)
		case strings.HasPrefix(f.Name, word):
			longer = append(longer, "--"+f.Name)
		}
	})
	if meant := append(typos, longer...); len(meant) > 0 {
		return exitcode.Usagef("%w. Did you mean %s? See %s --help", err, strings.Join(meant[:min(len(meant), maxSuggestions)], " or "), cmd.CommandPath())
	}
	return exitcode.Usagef("%w. See %s --help", err, cmd.CommandPath())
}

// kitFlags holds what replaces each flag of cvlab-kit's tutorial that cvlab does not have.
var kitFlags = map[string]string{
	"url":  "To add this machine to a cluster, run: cvlab join SERVER --token TOKEN. Create TOKEN on SERVER with: cvlab token create --join",
	"host": "Give the address together with the port: cvlab up --server-only --http 0.0.0.0:8000",
	"port": "Give the port together with the address: cvlab up --server-only --http 0.0.0.0:8000",
	"full": "Leave it out: every machine accepts runs and shares its logs. For one that accepts none: cvlab up --server-only",
}
