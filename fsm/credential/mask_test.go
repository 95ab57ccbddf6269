package credential

import (
	"encoding/base64"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestMask(t *testing.T) {
	const key = "-----BEGIN PRIVATE KEY-----\nMIIEvQIBADANBg\nkqhkiG9w0BAQE\n-----END PRIVATE KEY-----\n"
	m := NewMask([]string{"s3cret/value", "a", key})
	for text, want := range map[string]string{
		"key=s3cret/value lr=0.1": "key=*** lr=0.1",
		"Authorization: " + base64.StdEncoding.EncodeToString([]byte("s3cret/value")): "Authorization: ***",
		"https://lab/?key=s3cret%2Fvalue":                                             "https://lab/?key=***",
		"a short line":                                                                "a short line",
		"  MIIEvQIBADANBg\n  kqhkiG9w0BAQE\n":                                         "  ***\n  ***\n",
		"s3cret / value":                                                              "s3cret / value",
	} {
		if got := m.Text(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
		in := []byte(text)
		if m.InPlace(in); len(in) != len(text) || strings.Contains(string(in), "***") != strings.Contains(want, "***") {
			t.Errorf("%q became %q", text, in)
		}
	}
	if none := NewMask([]string{"256", ""}); none.Reach() != 0 || none.Text("256") != "256" {
		t.Errorf("%+v", none)
	}
}

// However an output is split into parts, no part reveals a value if it is masked with Reach bytes
// of context.
func TestPartsOfAnOutputShowNothing(t *testing.T) {
	const secret = "s3cret-value-0123456789"
	m := NewMask([]string{secret})
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOf(rapid.SampledFrom([]string{"a", "s3cret", "\n", secret, "epoch 1/3 "})).Draw(t, "text"), "")
		whole := []byte(text)
		m.InPlace(whole)
		var shown []byte
		for from := 0; from < len(text); {
			to := min(len(text), from+rapid.IntRange(1, 40).Draw(t, "size"))
			begin := max(0, from-m.Reach())
			part := []byte(text[begin:min(len(text), to+m.Reach())])
			m.InPlace(part)
			shown = append(shown, part[from-begin:to-begin]...)
			from = to
		}
		if strings.Contains(string(shown), secret) || len(shown) != len(text) || strings.Count(string(shown), "epoch 1/3 ") != strings.Count(text, "epoch 1/3 ") {
			t.Fatalf("%q became %q", text, shown)
		}
	})
}

// BenchmarkMask hides five secrets in a chunk of output the size of one read.
func BenchmarkMask(b *testing.B) {
	m := NewMask([]string{"0f1e2d3c4b5a69788796a5b4c3d2e1f00f1e2d3c", "hf_abcdefghijklmnopqrstuvwxyz", "s3cret/value", "another-secret-1", "another-secret-2"})
	text := []byte(strings.Repeat("epoch 12/300 step 512 loss=0.1234 lr=1e-4 it/s=12.3\n", 128<<10/53))
	b.SetBytes(int64(len(text)))
	for b.Loop() {
		m.InPlace(text)
	}
}
