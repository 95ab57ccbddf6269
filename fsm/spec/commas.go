package spec

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// maxCommaText is the length of the longest value that is examined, and repeated in a hint.
const maxCommaText = 200

var (
	// bareList matches several numbers without enclosing brackets.
	bareList = lazyregexp.New(`^[-+]?\.?[0-9][-+0-9.eE]*(?:\s*,\s*[-+]?\.?[0-9][-+0-9.eE]*)+$`)
	// decimalComma matches a number with the decimal mark of much of Europe.
	decimalComma = lazyregexp.New(`^[-+]?[0-9]+,[0-9]+$`)
	// thousands matches an integer with thousands separators.
	thousands = lazyregexp.New(`^[-+]?[1-9][0-9]{0,2}(?:,[0-9]{3})+$`)
	// paddedGroup matches digits after a comma that nobody would write as an item of a list.
	paddedGroup = lazyregexp.New(`,0[0-9]`)
	// listKey matches keys whose values are lists of GPUs, sizes or the like, for which programs
	// expect "0,1".
	listKey = lazyregexp.New(`(?i)gpu|device|cuda|id|size|shape|layer|class|index|split|step|mile`)
	// scalarKey matches the exceptions to listKey.
	scalarKey = lazyregexp.New(`(?i)batch|seed`)
)

// warnCommas warns about numbers that are parsed as strings because of a comma, and about curly
// quotes in a call, which Python does not accept.
func warnCommas(root *yamldoc.Value, r *report) {
	flatten(root, "", func(key string, v *yamldoc.Value) {
		all := append([]*yamldoc.Value{v}, v.Items...)
		for _, v := range all {
			if !v.IsScalar() || v.Text == "" || len(v.Text) > maxCommaText {
				continue
			}
			say := func(what, hint message.Message) { r.warn(at(v.Place(), Problem{Key: key, Message: what, Hint: hint})) }
			switch {
			case v.Plain && hasStrayCommas(key, v.Text):
				say(commaProblem(v.Text, "["+v.Text+"]"))
			case strings.ContainsFunc(v.Text, yamldoc.IsCurly) && yamldoc.Call().MatchString(v.Text):
				say(message.New("config.quotes_in_call", "value", usertext.Quote(v.Text)), message.New("config.hint_write", "value", "'"+message.Clip(withStraight(v.Text), 60)+"'"))
			}
		}
	})
}

// hasStrayCommas reports whether text consists of numbers and commas, although the program
// probably expects one number for the key.
func hasStrayCommas(key, text string) bool {
	if len(text) > maxCommaText || !strings.Contains(text, ",") || !bareList().MatchString(text) {
		return false
	}
	takesIntegers := listKey().MatchString(key) && !scalarKey().MatchString(key)
	return !takesIntegers || strings.ContainsAny(text, ".eE")
}

// commaProblem describes numbers with commas, and suggests each thing that they may have meant:
// 1,2,3 is a list, 0,001 is a fraction, and 1,2 may be either. list is what the user types for a
// list.
func commaProblem(text, list string) (what, hint message.Message) {
	var numbers []string
	if decimalComma().MatchString(text) {
		numbers = append(numbers, strings.Replace(text, ",", ".", 1))
	}
	if thousands().MatchString(text) {
		numbers = append(numbers, strings.ReplaceAll(text, ",", ""))
	}
	notList := message.New("config.list_is_text", "value", message.Clip(text, 40))
	notNumber := message.New("config.comma_is_text", "value", message.Clip(text, 40))
	switch {
	case len(numbers) == 0:
		return notList, message.New("config.hint_write", "value", list)
	case !paddedGroup().MatchString(text):
		return notList, message.New("advice.list_or_number", "list", list, "number", numbers[len(numbers)-1])
	case len(numbers) == 1:
		return notNumber, message.New("config.hint_write", "value", numbers[0])
	}
	return notNumber, message.New("config.hint_number_comma", "fraction", numbers[0], "whole", numbers[1])
}

// warnCommasInSettings returns warnings in which those about the commas of a setting show the flag
// to type, rather than a line of a config that the user has not written.
func warnCommasInSettings(warnings []Problem, sets []string) []Problem {
	for _, set := range sets {
		name, text, _ := strings.Cut(set, "=")
		key := strings.Trim(name, "+ ")
		text = strings.TrimSpace(text)
		if strings.HasPrefix(key, blockKey+".") || !hasStrayCommas(key, text) {
			continue
		}
		what, hint := commaProblem(text, "--set "+cmdline.ShellWord(name+"=["+text+"]"))
		warnings = slices.DeleteFunc(warnings, func(w Problem) bool { return w.Key == key && w.Message == what })
		warnings = append(warnings, Problem{Key: key, Message: what, Hint: hint})
	}
	return warnings
}

func withStraight(s string) string {
	return strings.Map(func(r rune) rune {
		if yamldoc.IsCurly(r) {
			return '"'
		}
		return r
	}, s)
}
