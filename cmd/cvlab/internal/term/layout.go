package term

import "slices"

// Widths of table columns.
const (
	gap = 2
	// rigidWidth is the width up to which a column never wraps. It covers a timestamp and
	// "16.8 GiB of 24.0 GiB".
	rigidWidth = 20
	// minWidth is the narrowest that text is wrapped or truncated to.
	minWidth = 14
	// Optional columns are dropped before text gets narrower than these.
	wrappedWidth, truncatedWidth = 28, 18
	// longWord is the widest word, such as a path, that is worth dropping columns to keep whole.
	longWord = 44
	// Text that Table.Keep protects wraps between these widths.
	minKeptWidth, maxKeptWidth = 24, 60
)

// column is the layout of one column of a table.
type column struct {
	index     int
	name      string
	truncated bool
	empty     bool
	// full is the width of the widest cell. The column is readable at preferred, and still usable
	// at least.
	full, preferred, least int
	width                  int
	// reserved is the width that no optional column may take from this one.
	reserved int
}

// layout returns the columns to print with their widths, as one part if they fit side by side.
func (t *Table) layout() [][]column {
	columns := t.measure()
	columns = slices.DeleteFunc(columns, func(c column) bool {
		keepsHeader := c.name != "" && !IsTerminal(t.To)
		return c.empty && slices.Contains(t.optional, c.name) && !keepsHeader
	})
	if t.Width <= 0 || len(columns) == 0 {
		return [][]column{columns}
	}
	parts := t.split(t.dropOptional(columns))
	if t.OneLine {
		parts = parts[:1]
	}
	for _, part := range parts {
		distribute(part, t.Width)
	}
	return parts
}

func (t *Table) measure() (columns []column) {
	var longest []int // word of each column
	for r, row := range t.rows {
		for i, x := range row {
			if i == len(columns) {
				columns, longest = append(columns, column{index: i, name: t.name(i), empty: true}), append(longest, 0)
			}
			c := &columns[i]
			c.full = max(c.full, Columns(x.text))
			c.empty = c.empty && (r == 0 || x.text == "" || x.text == "-")
			for _, word := range words(x.text) {
				longest[i] = max(longest[i], Columns(word))
			}
		}
	}
	for i := range columns {
		c := &columns[i]
		c.width = c.full
		c.preferred = c.full
		c.least = c.full
		c.truncated = slices.Contains(t.truncated, c.name)
		switch {
		case c.truncated && i == len(columns)-1: // the last column holds sentences
			c.preferred, c.least = min(c.full, wrappedWidth), min(c.full, minWidth)
		case c.truncated:
			c.preferred, c.least = min(c.full, truncatedWidth), min(c.full, minWidth)
		case c.full == longest[i] && c.full <= longWord && slices.Contains(t.optional, c.name):
			// An identifier is shown whole or not at all.
		case c.full > rigidWidth:
			c.preferred = min(c.full, max(wrappedWidth, min(longest[i], longWord)))
			c.least = minWidth
		}
		switch kept := min(c.full, t.keptWidth); {
		case c.name != t.kept:
		case t.OneLine:
			c.reserved = kept
			c.preferred = max(c.preferred, kept)
		default:
			c.reserved = min(kept, minKeptWidth)
			c.preferred = max(c.preferred, min(kept, maxKeptWidth))
		}
		c.truncated = c.truncated || t.OneLine
	}
	return columns
}

// dropOptional keeps the most important optional columns that fit beside the required ones. A
// narrow column is kept in preference to none.
func (t *Table) dropOptional(columns []column) []column {
	room := t.Width + gap
	for _, c := range columns {
		if !slices.Contains(t.optional, c.name) {
			room -= c.preferred + gap
		} else if c.reserved > 0 {
			room -= c.reserved + gap
		}
	}
	for _, name := range slices.Backward(t.optional) {
		columns = slices.DeleteFunc(columns, func(c column) bool {
			if c.name != name {
				return false
			}
			if c.reserved > 0 {
				room -= c.preferred - c.reserved
				return false
			}
			if c.least+gap > room {
				return true
			}
			room -= c.preferred + gap
			return false
		})
	}
	return columns
}

// split divides columns into parts that each fit the width and begin with the key columns.
func (t *Table) split(columns []column) (parts [][]column) {
	needs := func(list []column) (width int) {
		for _, c := range list {
			width += c.least + gap
		}
		return width - gap
	}
	keys := columns[:min(t.Keys, len(columns))]
	widest := slices.MaxFunc(columns, func(a, b column) int { return a.least - b.least }).least
	for len(keys) > 0 && needs(columns) > t.Width && needs(keys)+gap+widest > t.Width {
		keys = keys[:len(keys)-1] // too wide to repeat
	}
	part := slices.Clone(keys)
	for _, c := range columns[len(keys):] {
		if len(part) > len(keys) && needs(part)+gap+c.least > t.Width {
			parts = append(parts, part)
			part = slices.Clone(keys)
		}
		part = append(part, c)
	}
	return append(parts, part)
}

// distribute sets the widths of columns so that they fill at most width.
func distribute(columns []column, width int) {
	room := width + gap
	for i, c := range columns {
		columns[i].width = c.least
		room -= c.least + gap
	}
	if last := &columns[len(columns)-1]; room < 0 { // the terminal is narrower than this column
		last.width = max(last.width+room, 1)
	}
	for _, limit := range []func(column) int{
		func(c column) int { return c.reserved },
		func(c column) int { return c.preferred },
		func(c column) int { return c.full },
	} {
		for grew := true; grew; {
			grew = false
			for i := range columns {
				if c := &columns[i]; room > 0 && c.width < limit(*c) {
					c.width++
					room--
					grew = true
				}
			}
		}
	}
}
