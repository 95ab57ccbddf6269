package hydra

import (
	"cmp"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
)

var (
	callText      = lazyregexp.New(`(?s)^([a-z_]+)\s*\((.*)\)$`)
	namedArgument = lazyregexp.New(`(?s)^([a-z]+)\s*=\s*(.*)$`)
)

// valuesOf returns the values that an override sweeps over, in Hydra's syntax, or nil if it has
// a single value. ok is false if only Hydra can list them, as for glob() and interval().
func valuesOf(text string, depth, limit int) (values []string, ok bool) {
	items := splitItems(text)
	if len(items) > 1 {
		return items, !slices.Contains(items, "")
	}
	call := callText().FindStringSubmatch(items[0])
	if call == nil {
		return nil, true
	}
	if depth > 8 {
		return nil, false
	}
	var args []string
	named := map[string]string{}
	for _, arg := range splitItems(call[2]) {
		if m := namedArgument().FindStringSubmatch(arg); m == nil {
			args = append(args, arg)
		} else if m[1] == "sweep" || m[1] == "list" || m[1] == "value" {
			args = append(args, m[2])
		} else {
			named[m[1]] = m[2]
		}
	}
	if call[1] == "range" {
		return rangeValues(args, named, limit)
	}
	if len(args) == 0 || args[0] == "" {
		return nil, false
	}
	switch call[1] {
	case "choice":
		if len(args) == 1 {
			return args, true
		}
	case "tag":
		args = args[len(args)-1:]
	case "glob", "interval":
		return nil, false
	}
	values, ok = valuesOf(strings.Join(args, ","), depth+1, limit)
	switch call[1] {
	case "choice", "tag", "shuffle": // the queue decides the order anyway
	case "sort":
		slices.SortStableFunc(values, compareValues)
		if strings.EqualFold(named["reverse"], "true") {
			slices.Reverse(values)
		}
	case "int", "float", "str", "bool", "json_str":
		for i, v := range values {
			values[i] = call[1] + "(" + v + ")"
		}
	default:
		return nil, true
	}
	return values, ok
}

func compareValues(a, b string) int {
	x, errA := strconv.ParseFloat(a, 64)
	y, errB := strconv.ParseFloat(b, 64)
	if errA != nil || errB != nil {
		return cmp.Compare(a, b)
	}
	return cmp.Compare(x, y)
}

// splitItems splits text at the commas that are not quoted, escaped or inside brackets.
func splitItems(text string) []string {
	var items []string
	depth := 0
	from := 0
	open := byte(0)
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case open != 0:
			if c == open {
				open = 0
			}
		case c == '"' || c == '\'':
			open = c
		case strings.IndexByte("([{", c) >= 0:
			depth++
		case strings.IndexByte(")]}", c) >= 0:
			depth--
		case c == ',' && depth == 0:
			items = append(items, strings.TrimSpace(text[from:i]))
			from = i + 1
		}
	}
	return append(items, strings.TrimSpace(text[from:]))
}

// rangeValues lists range(start, stop, step). Like Hydra, it counts in decimal, and yields floats
// if any argument is one.
func rangeValues(args []string, named map[string]string, limit int) ([]string, bool) {
	if len(args) == 1 && named["stop"] == "" {
		args = []string{"0", args[0]}
	}
	if len(args) > 3 {
		return nil, false
	}
	texts := []string{cmp.Or(named["start"], "0"), named["stop"], cmp.Or(named["step"], "1")}
	copy(texts, args)
	var numbers [3]*big.Rat
	floats := false
	for i, text := range texts {
		text = strings.ReplaceAll(text, "_", "")
		x, err := strconv.ParseFloat(text, 64)
		if strings.ContainsAny(text, ".eE") {
			floats = true
			text = strconv.FormatFloat(x, 'g', -1, 64) // bounds the exponent
		}
		if err != nil {
			return nil, false
		}
		var ok bool
		numbers[i], ok = new(big.Rat).SetString(text)
		if !ok {
			return nil, false
		}
	}
	var values []string
	for at, stop, step := numbers[0], numbers[1], numbers[2]; step.Sign() != 0 && stop.Cmp(at) == step.Sign(); at.Add(at, step) {
		if len(values) == limit {
			return nil, false
		}
		text := at.RatString()
		if x, _ := at.Float64(); floats {
			text = strconv.FormatFloat(x, 'f', -1, 64)
			if !strings.Contains(text, ".") {
				text += ".0"
			}
		}
		values = append(values, text)
	}
	return values, len(values) > 0
}
