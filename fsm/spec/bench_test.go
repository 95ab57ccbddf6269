package spec_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm/spec"
)

func BenchmarkParseMebibyte(b *testing.B) {
	var text strings.Builder
	text.WriteString("agent: supervised\nlr: [0.1, 0.2]\n")
	for i := 0; text.Len() < spec.MaxText-100; i++ {
		fmt.Fprintf(&text, "key%d: some text that is about as long as a value is  # %d\n", i, i)
	}
	b.SetBytes(int64(text.Len()))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := parse(text.String(), spec.Request{}); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkParseSweep10000(b *testing.B) {
	list := "[" + strings.TrimSuffix(strings.Repeat("0.1, ", 100), ", ") + "]"
	text := "agent: supervised\na: " + list + "\nb: " + list + "\n"
	b.ReportAllocs()
	for b.Loop() {
		if made, err := parse(text, spec.Request{}); err != nil || made.Count != 10_000 {
			b.Fatal(err)
		}
	}
}

// BenchmarkLines reads configs of 1,000 and 10,000 lines from a file and renders one experiment: the time of a line must stay the same.
func BenchmarkLines(b *testing.B) {
	for _, lines := range []int{1000, 10_000} {
		var text strings.Builder
		text.WriteString("agent: supervised\nlr: [0.1, 0.2]\n")
		for i := range lines / 5 {
			fmt.Fprintf(&text, "layer%d:  # 층\n  name: conv\n  size: 3\n  dropout: 0.%d\n  note: \"some text\"\n", i, i)
		}
		data := []byte(text.String())
		b.Run(fmt.Sprint(lines), func(b *testing.B) {
			b.SetBytes(int64(len(data)))
			b.ReportAllocs()
			for b.Loop() {
				made, err := parse(spec.Decode(data), spec.Request{})
				if err != nil {
					b.Fatal(err)
				}
				if _, err := spec.Render(&made.Spec, 1, spec.Handed{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkParseBomb(b *testing.B) {
	for name, text := range map[string]string{
		"aliases": bomb(), "merges": mergeBomb(), "nesting": "a: " + strings.Repeat("[", 10_000) + strings.Repeat("]", 10_000),
		"brackets": strings.Repeat("[", 1_000_000), "axis": "a: [" + strings.Repeat("1,", 500_000) + "]",
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := parse(text, spec.Request{}); err == nil {
					b.Fatal("accepted")
				}
			}
		})
	}
}

func BenchmarkRender(b *testing.B) {
	made, err := parse("agent: supervised\nlr: [0.1, 0.2]\noptimizer:\n  name: [a, b]\ndevice: 0\ncvlab: {priority: high}\n", spec.Request{})
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if _, err := spec.Render(&made.Spec, 3, spec.Handed{}); err != nil {
			b.Fatal(err)
		}
	}
}
