// Package charset detects the encoding of a text file and decodes it.
package charset

import (
	"bytes"
	"encoding/binary"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/korean"
)

// The encodings that Decode recognizes, by their common names.
const (
	UTF8        = "UTF-8"
	UTF16       = "UTF-16"
	CP949       = "CP949"
	Windows1252 = "Windows-1252"
)

// Decode returns the text and the encoding of a file saved by an editor, a shell or a program.
// UTF-8 and UTF-16 are detected reliably. Legacy code pages must be guessed: data that reads as
// Korean is CP949, and anything else is Windows-1252. Callers should tell the user about a guess.
// Data that is not text in any of them is returned unchanged. Stray bytes in UTF-8 become U+FFFD,
// which spec.Make warns about.
func Decode(data []byte) (text, encoding string) {
	if order := utf16Order(data); order != nil {
		return decodeUTF16(data, order), UTF16
	}
	if utf8.Valid(data) || bytes.IndexByte(data, 0) >= 0 {
		return string(data), UTF8
	}
	if mostlyUTF8(data) {
		return string(bytes.ToValidUTF8(data, []byte("\ufffd"))), UTF8
	}
	if text, ok := decodeKorean(data); ok {
		return text, CP949
	}
	western, err := charmap.Windows1252.NewDecoder().Bytes(data)
	if err != nil {
		return string(data), UTF8
	}
	return string(western), Windows1252
}

// mostlyUTF8 reports whether data is UTF-8 with a few invalid bytes. Other encodings form valid
// sequences only occasionally, by chance.
func mostlyUTF8(data []byte) bool {
	good, bad := 0, 0
	for i := 0; i < len(data); {
		r, n := utf8.DecodeRune(data[i:])
		switch {
		case r == utf8.RuneError && n == 1:
			bad++
		case n > 1:
			good++
		}
		i += n
	}
	return good > 3*bad
}

// utf16Order detects UTF-16 by its byte order mark, or by zeros in every other byte at the start.
// It returns nil for anything else.
func utf16Order(data []byte) binary.ByteOrder {
	switch {
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}):
		return binary.LittleEndian
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}):
		return binary.BigEndian
	case len(data) < 4 || len(data)%2 != 0:
		return nil
	}
	zeros := [2]int{}
	head := data[:min(len(data), 200)]
	for i, b := range head {
		if b == 0 {
			zeros[i%2]++
		}
	}
	switch half := len(head) / 2; {
	case zeros[0] == 0 && zeros[1]*3 > half*2:
		return binary.LittleEndian
	case zeros[1] == 0 && zeros[0]*3 > half*2:
		return binary.BigEndian
	}
	return nil
}

func decodeUTF16(data []byte, order binary.ByteOrder) string {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	if len(units) > 0 && units[0] == 0xfeff {
		units = units[1:]
	}
	return string(utf16.Decode(units))
}

// decodeKorean decodes CP949. An accented Western letter followed by another letter also decodes,
// but to a rare character. Therefore at least two thirds of the non-ASCII characters must be common
// Hangul, in which both bytes are above 0xa0.
func decodeKorean(data []byte) (string, bool) {
	text, err := korean.EUCKR.NewDecoder().Bytes(data)
	if err != nil || bytes.ContainsRune(text, utf8.RuneError) {
		return "", false
	}
	usual, other := 0, 0
	for i := 0; i < len(data); i++ {
		if data[i] < 0x80 {
			continue
		}
		if i+1 < len(data) && data[i] >= 0xb0 && data[i] <= 0xc8 && data[i+1] >= 0xa1 {
			usual++
		} else {
			other++
		}
		i++
	}
	if !bytes.ContainsFunc(text, func(r rune) bool { return unicode.Is(unicode.Hangul, r) }) {
		return "", false
	}
	return string(text), usual >= 2*other
}
