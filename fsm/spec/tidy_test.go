package spec_test

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// TestTextsAsPeopleSaveThem uses configs as editors, web pages and chat programs leave them. The
// run gets the text that the author sees, and a note reports each replacement and its location.
func TestTextsAsPeopleSaveThem(t *testing.T) {
	for _, c := range []struct{ name, text, want, note string }{
		{"tab before a comment", "epochs: 3\t# three\nlr:\t0.1\t\n", "epochs: 3 # three\nlr: 0.1 \n", ""},
		{"tabs between quotes and in comments stay", "a: \"x\ty\"\t# b\tc\nd: 'e\tf'\n", "a: \"x\ty\" # b\tc\nd: 'e\tf'\n", ""},
		{"tabs in block texts stay", "a:\t|\n  x\ty\nb:\t1\n", "a: |\n  x\ty\nb: 1\n", ""},
		{"tabs between brackets", "a: {b:\t1,\tc: 2}\n", "a: {b: 1, c: 2}\n", ""},
		{"tabs as indentation", "a:\n\tb:\n\t\tc: 1\n", "a:\n  b:\n    c: 1\n", "line 2, column 1: tabs"},
		{"no-break space after a colon", "agent:\u00a0x\nlr: 1\n", "agent: x\nlr: 1\n", "line 1, column 6: a no-break"},
		{"no-break space below a key", "data:\n  train:\u00a0x\n", "data:\n  train: x\n", "line 2, column 8: a no-break"},
		{"no-break space at the end", "lr: 0.1\u00a0\nb: 1\n", "lr: 0.1\nb: 1\n", "line 1, column 8"},
		{"no-break space inside of a sentence", "notes: 기본\u00a0값\n", "notes: 기본\u00a0값\n", ""},
		{"invisible characters", "\u200blr: 0.1\u200b\n", "lr: 0.1\n", "line 1, column 1: ignored an invisible"},
		{"a byte-order mark", "\ufefflr: 0.1\n", "lr: 0.1\n", ""},
		{"full-width colon", "lr：0.1\nb: 1\n", "lr: 0.1\nb: 1\n", "line 1, column 3: ： is read as :"},
		{"full-width comma", "a: 1\nlr: [0.1，0.2]\n", "a: 1\nlr: 0.1\n", "line 2, column 9: ， is read as ,"},
		{"full-width colon in a sentence", "notes: 주의：높음\n", "notes: 주의：높음\n", ""},
		{"typographic quotes", "run_name: “a: b”\n", "run_name: \"a: b\"\n", "line 1, column 11: typographic"},
		{"typographic quotes in a call", "data: mstar(split=“TRAIN”)\n", "data: mstar(split=\"TRAIN\")\n", "line 1, column 19: typographic"},
		{"typographic quotes in a sentence", "notes: he said “hi” twice\n", "notes: he said “hi” twice\n", ""},
		{"minus sign", "lr: 1.0e−4\n", "lr: 1.0e-4\n", "− is read as -"},
		{"a code fence", "```yaml\nlr: 1\n```\n", "# ```yaml\nlr: 1\n# ```\n", "line 1, column 1: only the text between"},
		{"an answer with a code fence", "Here it is:\n```\nlr: 1\n```\nGood luck: bye\n", "# Here it is:\n# ```\nlr: 1\n# ```\n# Good luck: bye\n", "line 2, column 1: only the text between"},
		{"a code fence in a text", "a: |\n  ```\n  x\n  ```\n", "a: |\n  ```\n  x\n  ```\n", ""},
		{"a comma for a point", "lr: 0,001\n", "lr: 0,001\n", "0,001 is parsed as a string, not a number (use 0.001)"},
		{"a comma for thousands", "steps_total: 1\nsamples: 1,000\n", "steps_total: 1\nsamples: 1,000\n", "use 1.000 for a decimal, or 1000 for an integer"},
		{"a list without brackets", "lr: 0.1, 0.01\n", "lr: 0.1, 0.01\n", "use [0.1, 0.01]"},
		{"cards as their programs want them", "gpu_ids: 0,1\n", "gpu_ids: 0,1\n", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			made, err := parse(c.text, spec.Request{})
			if err != nil {
				t.Fatal(err)
			}
			got, err := spec.Render(&made.Spec, 0, spec.Handed{})
			if err != nil || got != c.want {
				t.Errorf("handed on: %q, %v\nwant       %q", got, err, c.want)
			}
			var notes []string
			for _, w := range made.Warnings {
				if w.Key != "agent" && w.Key != "logger" {
					notes = append(notes, w.String())
				}
			}
			if all := strings.Join(notes, "\n"); !strings.Contains(all, c.note) || (c.note == "" && all != "") {
				t.Errorf("notes %q, want %q", all, c.note)
			}
		})
	}
}

// TestTabsAreRefusedWhereTheirWidthMatters checks that ambiguous nesting is never guessed.
func TestTabsAreRefusedWhereTheirWidthMatters(t *testing.T) {
	if made, err := parse("a:\n    b: 1\n\tc: 2\n", spec.Request{}); err == nil {
		t.Errorf("read as %q", made.Spec.Config)
	}
}

// TestQuotesKeepTheirText checks that text in quotes or in a block scalar is passed through
// unchanged.
func TestQuotesKeepTheirText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := rapid.StringOfN(rapid.RuneFrom([]rune("ab :,#\t'\"“”：，\u00a0\u200b[]{}`-값")), 1, 12, -1).Draw(t, "value")
		text := "cvlab: {command: x}\na: " + yamlQuote(v) + "\t# x\nb: '" + strings.ReplaceAll(v, "'", "''") + "'\nc: |2\n  " + v + "\nlr：1\n"
		made, err := parse(text, spec.Request{})
		if err != nil {
			t.Fatal(err)
		}
		argv, err := spec.Argv(commandOf(made, "{a}", "{b}", "{c}", "{lr}"), 0, "")
		if err != nil {
			t.Fatal(err)
		}
		if argv[0] != v || argv[1] != v || argv[2] != v+"\n" || argv[3] != "1" {
			t.Fatalf("%q became %q in\n%s", v, argv, made.Spec.Config)
		}
	})
}

// commandOf returns a spec with its command replaced by words.
func commandOf(made *spec.Result, words ...string) *fsm.Spec {
	s := made.Spec
	s.Shell = ""
	s.Command = words
	return &s
}
