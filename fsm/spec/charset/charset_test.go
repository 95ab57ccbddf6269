package charset_test

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/korean"

	"github.com/deveronica/cvlab/fsm/spec/charset"
)

func asUTF16(text string, order binary.AppendByteOrder, mark bool) []byte {
	var out []byte
	if mark {
		out = order.AppendUint16(out, 0xfeff)
	}
	for _, u := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, u)
	}
	return out
}

func TestDecode(t *testing.T) {
	const korean1, western, ascii = "# 학습 설정\nproject: 얼굴인식\nnotes: 똠방각하, 기본 값\n", "# Änderung für Zoë: 25 °C – naïve, déjà créé\nname: Übung\n", "lr: 0.1\nagent: supervised\n"
	cp949, err := korean.EUCKR.NewEncoder().Bytes([]byte(korean1))
	if err != nil {
		t.Fatal(err)
	}
	cp1252, err := charmap.Windows1252.NewEncoder().Bytes([]byte(western))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name           string
		data           []byte
		text, encoding string
	}{
		{"UTF-8", []byte(korean1), korean1, charset.UTF8},
		{"UTF-8 with a mark", []byte("\ufeff" + ascii), "\ufeff" + ascii, charset.UTF8},
		{"PowerShell", asUTF16(korean1, binary.LittleEndian, true), korean1, charset.UTF16},
		{"UTF-16, the other order", asUTF16(western, binary.BigEndian, true), western, charset.UTF16},
		{"UTF-16 without a mark", asUTF16(ascii, binary.LittleEndian, false), ascii, charset.UTF16},
		{"an older Korean editor", cp949, korean1, charset.CP949},
		{"an older Western editor", cp1252, western, charset.Windows1252},
		{"one accented capital", []byte("name: \xc4nderung\n"), "name: Änderung\n", charset.Windows1252},
		{"typographic quotes of Windows", []byte("a: mstar(split=\x93TRAIN\x94)\n"), "a: mstar(split=“TRAIN”)\n", charset.Windows1252},
		{"a stray byte", []byte("name: 얼굴인식\xff\n"), "name: 얼굴인식\ufffd\n", charset.UTF8},
		{"empty", nil, "", charset.UTF8},
		{"no text", []byte("\x80\x02}\x00q\x01"), "\x80\x02}\x00q\x01", charset.UTF8},
	} {
		if text, encoding := charset.Decode(c.data); text != c.text || encoding != c.encoding {
			t.Errorf("%s: %s %q, want %s %q", c.name, encoding, text, c.encoding, c.text)
		}
	}
}

// FuzzDecode checks that only invalid bytes change in what is read as UTF-8.
func FuzzDecode(f *testing.F) {
	f.Add("lr: 1\n")
	f.Add("\xff\xfea\x00")
	f.Add("\xb0\xa1\xb0\xa1")
	f.Add("얼굴인식\xff")
	f.Fuzz(func(t *testing.T, data string) {
		text, encoding := charset.Decode([]byte(data))
		repaired := strings.ToValidUTF8(data, "\ufffd")
		if encoding == charset.UTF8 && text != data && text != repaired {
			t.Errorf("%q became %q", data, text)
		}
	})
}
