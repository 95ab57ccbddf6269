package credential

import "bytes"

// state is a node of an automaton's trie; 0 is the root.
type state int32

// automaton finds many patterns in one pass (Aho-Corasick). Its nodes are numbered breadth first,
// so the children of a node are adjacent and a node takes 11 bytes.
type automaton struct {
	label    []byte  // the byte that leads to a node
	children []state // node n has children[n] to children[n+1]-1
	fail     []state // the longest proper suffix that is also in the trie
	depth    []uint8
	match    []uint8 // the length of the longest pattern that ends at a node, or 0
	// dense holds all transitions of the root and its children, where a scan spends most of its
	// time.
	dense [][256]state
	// opens[a][b] is false if no pattern can start at an a that is followed by b, however the text
	// is decoded.
	opens [256]*charset
}

// newAutomaton builds an automaton from sorted, distinct patterns of 1 to 255 bytes.
func newAutomaton(patterns []string) *automaton {
	a := &automaton{label: []byte{0}, depth: []uint8{0}, match: []uint8{0}}
	// The queue holds, for each node not yet expanded, the patterns that pass through it.
	for n, queue := state(0), [][]string{patterns}; len(queue) > 0; n, queue = n+1, queue[1:] {
		rest := queue[0]
		depth := a.depth[n]
		if len(rest[0]) == int(depth) {
			a.match[n] = depth
			rest = rest[1:]
		}
		a.children = append(a.children, state(len(a.label)))
		for len(rest) > 0 {
			b := rest[0][depth]
			same := 1
			for same < len(rest) && rest[same][depth] == b {
				same++
			}
			a.label = append(a.label, b)
			a.depth = append(a.depth, depth+1)
			a.match = append(a.match, 0)
			queue = append(queue, rest[:same])
			rest = rest[same:]
		}
	}
	a.children = append(a.children, state(len(a.label)))
	a.fail = make([]state, len(a.label))
	for n := range state(len(a.label)) {
		a.link(n)
	}
	for b := range a.opens {
		a.opens[b] = a.followers(byte(b))
	}
	return a
}

var noBytes, allBytes = setOf(""), allBut("")

// followers returns opens[first].
func (a *automaton) followers(first byte) *charset {
	s := a.dense[0][first]
	switch {
	case affectsNext[first], !isPlain(first) && (s != 0 || a.dense[0][foldHigh(first)] != 0):
		return allBytes
	case s == 0:
		return noBytes
	}
	set := new(charset)
	for b := range set {
		set[b] = !isPlain(byte(b)) || a.depth[a.dense[s][b]] == 2
	}
	return set
}

// skip returns the first offset, from at on, where a pattern may start, or that of the last byte.
func (a *automaton) skip(text []byte, at int) int {
	opens := a.opens[text[at]]
	for i, b := range text[at+1:] {
		if opens[b] {
			return at + i
		}
		opens = a.opens[b]
	}
	return len(text) - 1
}

// link completes node n and sets the failure links of its children. Earlier nodes must be linked.
func (a *automaton) link(n state) {
	a.match[n] = max(a.match[n], a.match[a.fail[n]])
	var row [256]state
	if a.depth[n] == 1 {
		row = a.dense[0]
	}
	for child := a.children[n]; child < a.children[n+1]; child++ {
		row[a.label[child]] = child
		if n > 0 {
			a.fail[child] = a.next(a.fail[n], a.label[child])
		}
	}
	if a.depth[n] <= 1 {
		a.dense = append(a.dense, row)
	}
}

func (a *automaton) next(s state, b byte) state {
	for ; int(s) >= len(a.dense); s = a.fail[s] {
		first := a.children[s]
		if i := bytes.IndexByte(a.label[first:a.children[s+1]], b); i >= 0 {
			return first + state(i)
		}
	}
	return a.dense[s][b]
}

func (a *automaton) size() int { return 11*len(a.label) + 5*256*len(a.dense) + 8*len(a.opens) }
