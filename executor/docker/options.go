package docker

import (
	"slices"
	"strings"
)

// option is one option of Docker's command line.
type option struct {
	name, value string // the name includes its dashes
	// separate is set if the value is the next word, and joined if it is in the same word.
	separate, joined bool
}

func newOption(name, value string) option { return option{name: name, value: value, separate: true} }

func (o option) is(names ...string) bool { return slices.Contains(names, o.name) }

// enables reports whether o is one of some switches, and is not turned off as in --detach=false.
func (o option) enables(names ...string) bool { return o.is(names...) && o.value != "false" }

// The options that take no value, by command.
var (
	globalSwitches = strings.Fields("-D --debug --tls --tlsverify -v --version -h --help")
	runSwitches    = strings.Fields(`-d --detach -i --interactive -t --tty -P --publish-all -q --quiet --rm --init --help
		--privileged --read-only --sig-proxy --no-healthcheck --oom-kill-disable --disable-content-trust --use-api-socket`)
	startSwitches = append(strings.Fields("-a --attach"), runSwitches...)
)

// parseOptions splits args into the leading options and the rest.
func parseOptions(args, switches []string) (options []option, rest []string) {
	for len(args) > 0 && len(args[0]) > 1 && args[0][0] == '-' && args[0] != "--" {
		word := args[0]
		args = args[1:]
		// Short switches may share a word with the next option, as in -itv.
		for word[1] != '-' && len(word) > 2 && word[2] != '=' && slices.Contains(switches, word[:2]) {
			options = append(options, option{name: word[:2]})
			word = "-" + word[2:]
		}
		var o option
		if word[1] == '-' {
			o.name, o.value, o.joined = strings.Cut(word, "=")
		} else {
			o.name = word[:2]
			o.value = strings.TrimPrefix(word[2:], "=")
			o.joined = len(word) > 2
		}
		if !o.joined && !slices.Contains(switches, o.name) && len(args) > 0 {
			o.value = args[0]
			o.separate = true
			args = args[1:]
		}
		options = append(options, o)
	}
	return options, args
}

// words reverses parseOptions.
func words(options []option) (args []string) {
	for _, o := range options {
		switch {
		case o.separate:
			args = append(args, o.name, o.value)
		case o.joined:
			args = append(args, o.name+"="+o.value)
		default:
			args = append(args, o.name)
		}
	}
	return args
}

// enabled reports whether options turn on one of some switches.
func enabled(options []option, names ...string) bool {
	return slices.ContainsFunc(options, func(o option) bool { return o.enables(names...) })
}
