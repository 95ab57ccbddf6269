package spec

import (
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

var (
	// commaNumber matches a number with commas, used as thousands separators or, in much of Europe,
	// as the decimal mark.
	commaNumber = pattern(`^[-+]?[0-9]+(?:,[0-9]+)+$`)
	// bareList matches several numbers without enclosing brackets. The caller also requires a
	// fraction or an exponent.
	bareList = pattern(`^[-+0-9.eE]+(?:\s*,\s*[-+0-9.eE]+)+$`)
	// listKey matches keys whose values are lists of GPUs, sizes or the like, for which programs
	// expect "0,1".
	listKey = pattern(`(?i)gpu|device|cuda|id|size|shape|layer|class|index|split|step|mile`)
)

// warnCommas warns about numbers that are parsed as strings because of a comma, and about curly
// quotes in a call, which Python does not accept.
func warnCommas(root *value, r *report) {
	flatten(root, "", func(key string, v *value) {
		all := append([]*value{v}, v.items...)
		for _, v := range all {
			if !v.isScalar() || v.text == "" || len(v.text) > 200 {
				continue
			}
			say := func(what, hint message.Message) { r.warn(at(v.place(), Problem{Key: key, Message: what, Hint: hint})) }
			switch {
			case v.plain && strings.Contains(v.text, ",") && bareList().MatchString(v.text) && strings.ContainsAny(v.text, ".eE"):
				say(message.New("config.list_is_text", "value", message.Clip(v.text, 40)), message.New("config.hint_write", "value", "["+message.Clip(v.text, 40)+"]"))
			case v.plain && commaNumber().MatchString(v.text) && !listKey().MatchString(key):
				say(message.New("config.comma_is_text", "value", message.Clip(v.text, 40)), commaHint(v.text))
			case strings.ContainsFunc(v.text, isCurly) && call().MatchString(v.text):
				say(message.New("config.quotes_in_call", "value", quote(v.text)), message.New("config.hint_write", "value", "'"+message.Clip(withStraight(v.text), 60)+"'"))
			}
		}
	})
}

// commaHint suggests what a number with commas may have meant: 0,001 is a fraction, and 1,000 is
// ambiguous.
func commaHint(s string) message.Message {
	fraction := message.New("config.hint_write", "value", message.Clip(strings.Replace(s, ",", ".", 1), 40))
	switch whole := strings.ReplaceAll(s, ",", ""); {
	case strings.Count(s, ",") > 1:
		return message.New("config.hint_write", "value", message.Clip(whole, 40))
	case strings.HasPrefix(strings.TrimLeft(s, "+-"), "0") || len(s)-strings.IndexByte(s, ',') != 4:
		return fraction
	default:
		return message.New("config.hint_number_comma", "fraction", message.Clip(strings.Replace(s, ",", ".", 1), 40), "whole", message.Clip(whole, 40))
	}
}

func withStraight(s string) string {
	return strings.Map(func(r rune) rune {
		if isCurly(r) {
			return '"'
		}
		return r
	}, s)
}
