package credential

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"math/rand/v2"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// each returns an encoder that replaces every rune.
func each(replace func(rune) string) func(string) string {
	return func(s string) string {
		var b strings.Builder
		for _, r := range s {
			b.WriteString(replace(r))
		}
		return b.String()
	}
}

func goJSON(s string) string {
	text, _ := json.Marshal(s) // cannot fail for a string
	return string(text)
}

func asciiJSON(s string) string {
	return each(func(r rune) (text string) {
		if r < 0x80 {
			return string(r)
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			text += fmt.Sprintf(`\u%04x`, unit)
		}
		return text
	})(goJSON(s))
}

// pythonEscapes returns an encoder like Python's ascii() of a str or, if bytewise is set, like its
// repr of the encoded bytes.
func pythonEscapes(bytewise bool) func(string) string {
	return each(func(r rune) (text string) {
		switch i := strings.IndexRune("\\'\n\r\t", r); {
		case i >= 0:
			return `\` + `\'nrt`[i:i+1]
		case r >= ' ' && r < 0x7f:
			return string(r)
		case bytewise:
			for _, b := range []byte(string(r)) {
				text += fmt.Sprintf(`\x%02x`, b)
			}
			return text
		case r < 0x100:
			return fmt.Sprintf(`\x%02x`, r)
		case r < 0x10000:
			return fmt.Sprintf(`\u%04x`, r)
		}
		return fmt.Sprintf(`\U%08x`, r)
	})
}

func ansiC(s string) string {
	return "$'" + each(func(r rune) (text string) {
		if r >= ' ' && r < 0x7f {
			return pythonEscapes(true)(string(r))
		}
		for _, b := range []byte(string(r)) {
			text += fmt.Sprintf(`\%03o`, b)
		}
		return text
	})(s) + "'"
}

type encoder struct {
	name   string
	encode func(string) string
}

func encoders() []encoder {
	percent, special := regexp.MustCompile(`%[0-9A-F]{2}`), regexp.MustCompile("[ !\"$&'()*;<>?\\\\`|]")
	return []encoder{
		{"literal", func(s string) string { return s }},
		{"Go JSON", goJSON},
		{"ASCII JSON", asciiJSON},
		{"JSON with escaped slashes", func(s string) string { return strings.ReplaceAll(goJSON(s), "/", `\/`) }},
		{"Go %q", strconv.Quote},
		{"Python ascii", pythonEscapes(false)},
		{"Python bytes", pythonEscapes(true)},
		{"bash -x", func(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }},
		{"shlex.quote", func(s string) string { return "'" + strings.ReplaceAll(s, "'", `'"'"'`) + "'" }},
		{"printf %q", func(s string) string { return special.ReplaceAllString(s, `\$0`) }},
		{"ANSI-C", ansiC},
		{"quote_plus", url.QueryEscape},
		{"path escape", url.PathEscape},
		{"quote", func(s string) string { return strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(s)) }},
		{"lower-case hex", func(s string) string { return percent.ReplaceAllStringFunc(url.QueryEscape(s), strings.ToLower) }},
	}
}

// randomSecret returns a value that mixes the letters G to T with characters that need escaping. No
// escape or surrounding text contains these letters, so any that remains after masking is a leak.
func randomSecret(r *rand.Rand) string {
	awkward := []string{
		`\`, `"`, `'`, " ", "/", "+", "%", "%41", "$", "&", "<", "\n", "\r\n", "\t", "\n  ", `\n`, `\u0041`,
		"é", "Ã", "\u00a0", "한", "😀", "\x01", "=", "-", "_",
	}
	letter := func() string { return string(rune('G' + r.IntN('T'-'G'+1))) }
	secret := letter()
	for n := 7 + r.IntN(1+r.IntN(150)); n > 0; n-- {
		for r.IntN(3) == 0 {
			secret += awkward[r.IntN(len(awkward))]
		}
		secret += letter()
	}
	return secret
}

func secretLetters(text []byte) (n int) {
	for _, b := range text {
		if b >= 'G' && b <= 'T' {
			n++
		}
	}
	return n
}

// inParts masks text in random ranges, as for ranged reads.
func inParts(r *rand.Rand, m Mask, text []byte) (shown []byte) {
	for from := 0; from < len(text); {
		to := min(len(text), from+1+r.IntN(700))
		begin := max(0, from-m.Reach())
		part := bytes.Clone(text[begin:min(len(text), to+m.Reach())])
		m.InPlace(part)
		shown = append(shown, part[from-begin:to-begin]...)
		from = to
	}
	return shown
}

func wrap(text string, width int, end string) string {
	var b strings.Builder
	for line := range slices.Chunk([]byte(text), width) {
		b.WriteString(string(line) + end)
	}
	return b.String()
}

func checkForms(t *testing.T, seed uint64, all []encoder) {
	r := rand.New(rand.NewPCG(seed, 0))
	secret := randomSecret(r)
	m := NewMask([]string{randomSecret(r), secret, randomSecret(r)})
	before := strings.Repeat("step 1: loss=0.5\n", r.IntN(200)) + "key="
	after := ", done\n" + strings.Repeat("lr 0.1\n", r.IntN(400))

	inner, outer := all[r.IntN(len(all))], all[r.IntN(len(all))]
	form := outer.encode(inner.encode(secret))
	text := []byte(before + form + after)
	shown := inParts(r, m, text)
	if secretLetters(shown) > 0 || !bytes.HasPrefix(shown, []byte(before)) || !bytes.HasSuffix(shown, []byte(after)) {
		t.Fatalf("seed %d: %q as %s in %s: %q became %q", seed, secret, inner.name, outer.name, form, shown[len(before):len(before)+len(form)])
	}

	// A live reader sees the text grow byte by byte and retains everything it has seen.
	form = inner.encode(secret)
	var live []byte
	for n := 1; n <= min(len(form), 200); n++ {
		part := []byte(form[:n])
		m.InPlace(part)
		live = append(live, part[n-1])
	}
	if secretLetters(live) >= leastCut {
		t.Fatalf("seed %d: %q as %s was streamed as %q", seed, secret, inner.name, live)
	}

	encoding := []*base64.Encoding{base64.StdEncoding, base64.URLEncoding}[r.IntN(2)]
	head := "user:"[:r.IntN(6)]
	tail := "\n.."[:r.IntN(4)]
	form = wrap(encoding.EncodeToString([]byte(head+secret+tail)), 1+r.IntN(80), []string{"\n", "\r\n", "\n    "}[r.IntN(3)])
	shown = inParts(r, m, []byte(before+form+after))[len(before) : len(before)+len(form)]
	joined := strings.Join(strings.Fields(string(shown)), "")
	// Only the characters that also encode neighboring bytes may remain.
	if left := len(strings.ReplaceAll(strings.TrimRight(joined, "="), "*", "")); left > (len(head)*8+5)/6+(len(tail)*8+5)/6+min(len(tail), 1) {
		t.Fatalf("seed %d: %q in base64: %q became %q", seed, secret, form, shown)
	}
}

func TestEncodedFormsAreMasked(t *testing.T) {
	all := encoders()
	for seed := range uint64(needs.Rounds(1500)) {
		checkForms(t, seed, all)
	}
}

func FuzzEncodedFormsAreMasked(f *testing.F) {
	all := encoders()
	f.Add(uint64(0))
	f.Fuzz(func(t *testing.T, seed uint64) { checkForms(t, seed, all) })
}

// FuzzMask checks that a literal value is hidden in any context, and that only asterisks are
// written.
func FuzzMask(f *testing.F) {
	f.Add(`C:\`, "new-secret-1", "\n")
	f.Add("100%", "41abcdefgh%", "41")
	f.Add("\x1b[", `\\\\""''`, `\ud83d\u`)
	f.Fuzz(func(t *testing.T, before, secret, after string) {
		secret = strings.TrimSpace(secret)
		text := before + secret + after
		shown := []byte(text)
		NewMask([]string{secret}).InPlace(shown)
		for i, b := range shown {
			inside := len(secret) >= LeastMasked && i >= len(before) && i < len(before)+len(secret)
			isLineEnd := b == '\n' || b == '\r'
			if b != '*' && (b != text[i] || (inside && !isLineEnd)) {
				t.Fatalf("%q became %q", text, shown)
			}
		}
	})
}

func TestMaskHidesPartsOfDocuments(t *testing.T) {
	const document = "{\n  \"kind\": \"example\",\n  \"private_key\": \"made-up-AAAA1111\\nmade-up-BBBB2222\"\n}\n"
	m := NewMask([]string{document, `a<b>&"c'd-1234`, "token-98765-xyz"})
	for text, want := range map[string]string{
		`{'kind': 'example', 'private_key': 'made-up-AAAA1111\nmade-up-BBBB2222'}`: `{'*** '***'}`,
		"made-up-BBBB2222 is the second line":                                      "*** is the second line",
		"<td>" + html.EscapeString(`a<b>&"c'd-1234`) + "</td>":                     "<td>***</td>",
		"<td>a&lt;b&gt;&amp;&quot;c&#x27;d-1234</td>":                              "<td>***</td>",
		"token-\x1b[1;36m98765\x1b[0m-xyz!":                                        "***!",
		"an example of its kind, token-98765":                                      "an example of its kind, token-98765",
	} {
		if got := m.Text(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

func TestFinalTextKeepsWhatIsNoValue(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	m := NewMask([]string{"s3cret-value", randomSecret(r), randomSecret(r)})
	data := make([]byte, 1<<20)
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	data = append(data, "s3cret-val"...)
	shown := bytes.Clone(data)
	if m.InPlaceFinal(shown); !bytes.Equal(shown, data) {
		t.Error("binary data without a value was changed")
	}
}

// BenchmarkMaskKeys shows that the cost per byte does not depend on the number of secrets or lines.
func BenchmarkMaskKeys(b *testing.B) {
	text := []byte(strings.Repeat("epoch 12/300 step 512 loss=0.1234 lr=1e-4 it/s=12.3\n", 1<<20/53))
	for _, count := range []int{1, 10, 100} {
		source := rand.NewChaCha8([32]byte{})
		keys := make([]string, count)
		for i := range keys {
			key := make([]byte, 1200)
			_, _ = source.Read(key) // never fails
			keys[i] = wrap(base64.StdEncoding.EncodeToString(key), 64, "\n")
		}
		m := NewMask(keys)
		b.Run(fmt.Sprint("keys=", count), func(b *testing.B) {
			b.SetBytes(int64(len(text)))
			for b.Loop() {
				m.InPlace(text)
			}
		})
	}
}
