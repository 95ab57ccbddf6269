package credential

import (
	"bytes"
	"encoding/binary"
	"sync"
)

// A form sees this much text around its mark. Since nothing else affects a match, a part of a text
// with keyReach bytes of context has the same matches as the whole.
const (
	maxBefore = 256
	maxAfter  = 8 << 10 // a private key of 8192 bits
	keyReach  = maxBefore + maxAfter
)

// site is an occurrence of a mark, with the text around it.
type site struct {
	text    []byte
	at, end int  // of the mark
	growing bool // the text may continue
}

// isCut reports whether something that reaches an offset may continue in text that is still to come.
func (s site) isCut(offset int) bool { return s.growing && offset == len(s.text) }

// markIndex finds the marks of all forms in one pass. Logs are large and marks are rare, so it
// first tests two adjacent pairs of bytes, at even offsets only.
type markIndex struct {
	// pairs has a bit for each group of marks in which a pair can be the first or the second.
	pairs     [foldPair + 1]struct{ first, second uint32 }
	byInitial [foldByte + 1][]mark
}

type mark struct {
	text string
	form *form
}

// These masks make the cases of a letter equal. They also merge other bytes, which is harmless in
// a filter.
const (
	foldByte = 0x5f
	foldPair = 0x5f5f
)

var marks = sync.OnceValue(func() *markIndex {
	x := new(markIndex)
	all := forms()
	for i := range all {
		for _, text := range all[i].marks {
			x.byInitial[text[0]&foldByte] = append(x.byInitial[text[0]&foldByte], mark{text, &all[i]})
			odd := "?" + text // what the pairs hold if the mark is at an odd offset
			if len(text) > 4 {
				odd = text[1:]
			}
			x.add(text+"?", 1<<(i%16))
			x.add(odd, 1<<(i%16+16))
		}
	}
	return x
})

// add lets the first four bytes of a pattern pass the filter. A question mark is any byte.
func (x *markIndex) add(pattern string, group uint32) {
	for b := range byte(foldByte + 1) {
		four := bytes.ReplaceAll([]byte(pattern[:4]), []byte("?"), []byte{b})
		x.pairs[binary.LittleEndian.Uint16(four)&foldPair].first |= group
		x.pairs[binary.LittleEndian.Uint16(four[2:])&foldPair].second |= group
	}
}

// skip returns the first offset, in steps of 8 from at, from which one of four pairs passes the
// filter or fewer than 10 bytes remain.
func (x *markIndex) skip(text []byte, at int) int {
	p := &x.pairs
	for ; at+10 <= len(text); at += 8 {
		t := text[at : at+10]
		a := binary.LittleEndian.Uint16(t) & foldPair
		b := binary.LittleEndian.Uint16(t[2:]) & foldPair
		c := binary.LittleEndian.Uint16(t[4:]) & foldPair
		d := binary.LittleEndian.Uint16(t[6:]) & foldPair
		e := binary.LittleEndian.Uint16(t[8:]) & foldPair
		if p[a].first&p[b].second|p[b].first&p[c].second|p[c].first&p[d].second|p[d].first&p[e].second != 0 {
			break
		}
	}
	return at
}

// passes reports whether a mark may start at an even offset or next to it.
func (x *markIndex) passes(text []byte, at int) bool {
	if at+4 > len(text) {
		return true
	}
	four := binary.LittleEndian.Uint32(text[at:])
	return x.pairs[four&foldPair].first&x.pairs[four>>16&foldPair].second != 0
}

// each calls visit for every mark in text, with the offset of the site's text.
func (x *markIndex) each(text []byte, growing bool, visit func(f *form, s site, offset int)) {
	next := 0 // the first offset that has not been tried
	for block := x.skip(text, 0); block < len(text); block = x.skip(text, block+8) {
		for pair := block; pair < block+8; pair += 2 {
			if !x.passes(text, pair) {
				continue
			}
			for next = max(next, pair-1); next < min(pair+2, len(text)); next++ {
				for _, m := range x.byInitial[text[next]&foldByte] {
					if m.isAt(text[next:]) {
						from := max(0, next-maxBefore)
						to := min(len(text), next+maxAfter)
						visit(m.form, site{text[from:to], next - from, next - from + len(m.text), growing && to < next+maxAfter}, from)
					}
				}
			}
		}
	}
}

func (m mark) isAt(text []byte) bool {
	if len(text) < len(m.text) {
		return false
	}
	for i := range len(m.text) {
		if b := text[i]; b != m.text[i] && (!m.form.anyCase || !upper[b] || b|0x20 != m.text[i]) {
			return false
		}
	}
	return true
}
