package formats

import (
	"bytes"
	"math"
)

// splitRow splits a row at its separators. A quoted cell may contain separators and doubled quotes.
// Parentheses may also contain separators, as in tensor(0.9, device='cuda:0'). Multi-line cells are
// not supported.
func splitRow(cells [][]byte, line []byte, sep byte) [][]byte {
	if sep == ' ' {
		return append(cells, bytes.Fields(line)...)
	}
	for {
		var cell []byte
		if start := bytes.TrimLeft(line, " "); len(start) > 0 && start[0] == '"' {
			cell, line = quotedCell(start[1:], sep)
		} else if i := bytes.IndexByte(line, sep); i >= 0 {
			if open := bytes.IndexByte(line[:i], '('); open >= 0 && bytes.IndexByte(line[open:i], ')') < 0 {
				if end := bytes.IndexByte(line, ')'); end >= 0 {
					i = end + 1
					if more := bytes.IndexByte(line[i:], sep); more >= 0 {
						i += more
					} else {
						i = len(line)
					}
				}
			}
			cell, line = line[:i], line[i:]
		} else {
			cell = line
			line = nil
		}
		cells = append(cells, cell)
		if len(line) == 0 {
			return cells
		}
		line = line[1:] // the separator
	}
}

// quotedCell parses a cell after its opening quote. It returns the cell and the rest of the line,
// starting at the separator.
func quotedCell(s []byte, sep byte) (cell, rest []byte) {
	var out []byte
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] != '"':
			out = append(out, s[i])
		case i+1 < len(s) && s[i+1] == '"':
			out = append(out, '"')
			i++
		default:
			j := bytes.IndexByte(s[i:], sep)
			if j < 0 {
				return out, nil
			}
			return out, s[i+j:]
		}
	}
	return out, nil
}

// gap detects a column that had a value in every row and then stays empty while the others
// continue: pandas, and therefore cvlab-kit, writes NaN as an empty cell. One empty cell is
// inconclusive, since cells are filled in later. A column with holes or with a single value was not
// measured in every row. If another column starts where this one ends, the run has moved to another
// phase.
type gap struct {
	first, last int // rows with a value; 0 for none
	holes       bool
	missed      Point // the first row without a value
}

func (g *gap) meet(row int) {
	if g.first == 0 {
		g.first = row
		g.holes = row > 1
	}
	g.holes = g.holes || (row > g.last+1 && g.last > 0)
	g.last = row
}

// miss records a row without a value and passes any resulting NaN points to give. begun is the
// latest row in which a column started.
func (g *gap) miss(p Point, row, begun int, give func(Point)) {
	if g.last < g.first+1 || g.holes { // also true before the first value
		return
	}
	p.Value = math.NaN()
	if row == g.last+1 {
		g.missed = p
		return
	}
	if begun > g.last {
		return
	}
	if row == g.last+2 {
		give(g.missed)
	}
	give(p)
}
