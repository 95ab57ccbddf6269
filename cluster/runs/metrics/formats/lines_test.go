package formats

import (
	"fmt"
	"slices"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// Values survive any encoding that keeps ASCII, and UTF-16, wherever a read ends.
func TestEncodingsKeepValues(t *testing.T) {
	wide := func(order unicode.Endianness, text string) string {
		out, _ := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(text)
		return out
	}
	const table, object = "step,손실😀\r\n1,0.5", `{"step":1,"손실😀":0.5}` + "\n"
	for text, want := range map[string]string{
		"\ufeff" + table:                   "[손실😀=0.5]",
		"\ufeff" + object:                  "[손실😀=0.5]",
		wide(unicode.LittleEndian, table):  "[손실😀=0.5]",
		wide(unicode.LittleEndian, object): "[손실😀=0.5]",
		wide(unicode.BigEndian, object):    "[손실😀=0.5]",

		"step,\xb0\xa1,\xb0\xa2\n1,2,3\n":           "[%B0%A1=2 %B0%A2=3]",
		"{\"step\":1,\"a\xe8\":2,\"a\xe9\":3}\n":    "[a%E8=2 a%E9=3]",
		"step,loss,note\n1,2,caf\xe9\n2,1,\xb0\xa1": "[loss=2 loss=1]",
	} {
		for size := 1; size <= len(text); size++ {
			var got []string
			sink := func(key string, p Point) { got = append(got, fmt.Sprint(key, "=", p.Value)) }
			r := &textReader{file: "metrics.txt"}
			for piece := range slices.Chunk([]byte(text), size) {
				r.Feed(piece, sink)
			}
			r.Flush(sink)
			if fmt.Sprint(got) != want {
				t.Errorf("%q in pieces of %d: got %v, want %s", text, size, got, want)
			}
		}
	}
}
